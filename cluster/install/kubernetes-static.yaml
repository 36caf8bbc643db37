# SPDX-License-Identifier: Apache-2.0
# A directory of raftfs as a static volume of Kubernetes, and its claim (raftfs-tasks(7)).
# Deleting either leaves the files. To use them again after deleting the claim, delete the volume too, and
# apply this file again.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: raftfs-app}
  spec:
    capacity: {storage: 10Gi}
    accessModes: [ReadWriteMany]
    storageClassName: ""
    persistentVolumeReclaimPolicy: Retain
    # This reserves the volume for the claim below, so name your namespace in both.
    claimRef: {name: app, namespace: default}
    # Keep the path below the mount point. On a labelled node that has lost its mount the path is then
    # missing, and pods fail to start instead of writing to the local disk.
    local: {path: /mnt/kv/volumes/app}
    nodeAffinity:
      required:
        nodeSelectorTerms:
        - matchExpressions:
          - {key: raftfs/kv, operator: In, values: [mounted]}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: app, namespace: default}
  spec:
    volumeName: raftfs-app
    accessModes: [ReadWriteMany]
    storageClassName: ""
    resources: {requests: {storage: 10Gi}}
