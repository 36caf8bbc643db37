# SPDX-License-Identifier: Apache-2.0
# A pod that uses the claim of kubernetes-static.yaml (raftfs-tasks(7)). It stays pending until a labelled node
# can take it. With `hostUsers: false`, raftfs must be mounted with `-o idmap`.
apiVersion: v1
kind: Pod
metadata: {name: app}
spec:
  securityContext:
    runAsUser: 1000
    # fsGroup is optional. It gives all files of the volume to that group and lets it write them, so use the
    # same one in all pods. Without OnRootMismatch, the kubelet walks the whole volume when a pod starts.
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
  containers:
  - name: app
    image: docker.io/library/debian
    command: [sh, -c, "hostname >>/data/started; sleep infinity"]
    volumeMounts: [{name: data, mountPath: /data}]
  volumes:
  - name: data
    persistentVolumeClaim: {claimName: app}
