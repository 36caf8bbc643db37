# SPDX-License-Identifier: Apache-2.0
# The storage class `raftfs` for Kubernetes: local-path-provisioner gives each claim a directory of raftfs, with a
# quota of the claim's size (raftfs-tasks(7)). Adapt sharedFileSystemPath. The class is not the default.
#
# Use this only if every Kubernetes node has the mount. The volumes have no node affinity, and the kubelet creates
# their path if it is missing, so on a node without raftfs pods write to the local disk and see no error. No setting of
# the provisioner's shared mode changes that. While a node's mount is merely missing, the kubelet cannot create the
# path, because `raftfsctl cert add --mount` has made the mount point immutable.
#
# The scripts `setup` and `teardown` fail on a node without raftfs. The claim then stays pending, or the volume stays
# released with its files.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Namespace
  metadata:
    name: raftfs
    labels: {pod-security.kubernetes.io/enforce: privileged}
- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: provisioner, namespace: raftfs}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: provisioner, namespace: raftfs}
  rules:
  - apiGroups: [""]
    resources: [configmaps, pods, pods/log]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, delete]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: provisioner, namespace: raftfs}
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: Role
    name: provisioner
  subjects:
  - {kind: ServiceAccount, name: provisioner, namespace: raftfs}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: raftfs-provisioner}
  rules:
  - apiGroups: ["", storage.k8s.io]
    resources: [nodes, persistentvolumeclaims, persistentvolumes,
                storageclasses]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events, persistentvolumes]
    verbs: [create, delete, patch, update]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: raftfs-provisioner}
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: ClusterRole
    name: raftfs-provisioner
  subjects:
  - {kind: ServiceAccount, name: provisioner, namespace: raftfs}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: provisioner, namespace: raftfs}
  data:
    config.json: |
      {"nodePathMap": [],
       "sharedFileSystemPath": "/mnt/kv/volumes/k8s"}
    # A volume of type hostPath ignores fsGroup, so every user may write to the directory.
    setup: |
      set -eu
      mkdir -p -m 777 "$VOL_DIR"
      setfattr -n raftfs.quota.bytes -v "$VOL_SIZE_BYTES" "$VOL_DIR"
    # Keep the check. Without it, a helper pod on a node that lacks raftfs would succeed, and Kubernetes
    # would forget the volume and leave its files.
    teardown: |
      set -eu
      df -PT "${VOL_DIR%/*}" | grep -qF ' fuse.raftfs ' || {
        echo "$VOL_DIR: no working raftfs on this node; mount it" >&2
        exit 1
      }
      rm -rf "$VOL_DIR"
    # The image needs setfattr and `df -T`, which BusyBox has. Setting a quota needs CAP_SYS_ADMIN, which the
    # provisioner allows only with --allow-unsafe-helper-pod-template.
    helperPod.yaml: |
      apiVersion: v1
      kind: Pod
      metadata: {name: helper}
      spec:
        containers:
        - name: helper
          image: docker.io/library/busybox:1.37
          securityContext: {capabilities: {add: [SYS_ADMIN]}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: provisioner, namespace: raftfs}
  spec:
    selector: {matchLabels: {app: provisioner}}
    strategy: {type: Recreate}
    template:
      metadata: {labels: {app: provisioner}}
      spec:
        serviceAccountName: provisioner
        containers:
        - name: provisioner
          image: docker.io/rancher/local-path-provisioner:v0.0.37
          command:
          - local-path-provisioner
          - start
          - --provisioner-name=raftfs/volumes
          - --namespace=raftfs
          - --service-account-name=provisioner
          - --configmap-name=provisioner
          - --allow-unsafe-helper-pod-template
- apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata:
    name: raftfs
    # Keep this type. A shared volume of type `local` has no node affinity, and the API server refuses it.
    annotations: {defaultVolumeType: hostPath}
  provisioner: raftfs/volumes
  reclaimPolicy: Delete
