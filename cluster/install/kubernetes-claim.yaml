# SPDX-License-Identifier: Apache-2.0
# A claim for a dynamic volume of kubernetes-provisioner.yaml (raftfs-tasks(7)). Deleting it deletes its files.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec:
  storageClassName: raftfs
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 10Gi}}
