#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/install man
# A real control plane of Kubernetes accepts the installed manifests, binds their claims and schedules their pods.
# The nodes are only API objects: no kubelet, container or provisioner runs. For the programs, add DIR/bin to PATH after
#
#     micromamba create -y -p DIR --override-channels -c conda-forge kubernetes-server kubernetes-client etcd
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
need_own_network
for tool in etcd kube-apiserver kube-controller-manager kube-scheduler kubectl openssl; do
    command -v $tool >/dev/null || skip "no $tool"
done
export HOME="$T" KUBECONFIG="$T/kubeconfig" # never the user's own cluster

daemon() { # PROGRAM ARGUMENT...
    env -i PATH="$PATH" "$@" >"$1.log" 2>&1 &
    kill_at_end $!
}
control_plane_start() {
    token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" >tokens
    openssl req -x509 -newkey rsa:2048 -nodes -keyout api.key -out api.crt -subj /CN=api \
        -addext subjectAltName=IP:127.0.0.1 2>/dev/null || fail "make a certificate"
    cat >kubeconfig <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: api.crt}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
END
    daemon etcd --data-dir "$T/etcd" --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
        --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 \
        --initial-cluster default=http://127.0.0.1:2380
    # The admission plugin and the controller that would taint nodes without a kubelet are left out.
    daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
        --endpoint-reconciler-type none --service-cluster-ip-range 192.0.2.0/24 --cert-dir "$T" \
        --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC \
        --service-account-issuer https://127.0.0.1:6443 --service-account-key-file api.key \
        --service-account-signing-key-file api.key --disable-admission-plugins TaintNodesByCondition
    wait_for 120 kubectl get --raw /readyz || fail "the API server is not ready"
    set -- --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false
    daemon kube-scheduler "$@"
    daemon kube-controller-manager "$@" --pvclaimbinder-sync-period 1s --flex-volume-plugin-dir "$T/plugins" \
        --controllers serviceaccount,deployment,replicaset,persistentvolume-binder,pv-protection,pvc-protection
    wait_for 120 kubectl get serviceaccount default || fail "the controllers do not run"
}

apply() { kubectl apply --validate=strict --warnings-as-errors -f - "$@" >>kubectl.log || fail "kubectl apply"; }
must() { kubectl "$@" >>kubectl.log || fail "kubectl $*"; }
field() { kubectl get "$1" -o "jsonpath={$2}"; }
matches() { field "$1" "$2" | grep "$3"; }
await() { # OBJECT FIELD REGEX
    wait_for 60 matches "$@" || fail "$2 of $1 is '$(field "$1" "$2")'"
}
pod_create() { # NAME CLAIM [NODE]: the scheduler may choose only that node
    {
        manifest pod | sed "/^metadata/s/app/$1/; /claimName/s/app/$2/"
        [ $# = 2 ] || echo "  nodeSelector: {kubernetes.io/hostname: $3}"
    } | apply
}
await_kept_off() { await "pod/$1" '.status.conditions[*].message' '[vV]olume.* node affinity'; }

control_plane_start
for node in web1 web2 bare; do
    apply <<END
apiVersion: v1
kind: Node
metadata: {name: $node, labels: {kubernetes.io/hostname: $node}}
status: {capacity: {cpu: 4, memory: 8Gi, pods: 20}}
END
done

say "the static volume binds to its claim, and not to one that was there first"
manifest claim | sed 's/name: data/name: rival/; s/storageClassName: raftfs/volumeName: raftfs-app/' | apply
manifest static | sed '/values:/q' | apply # only the volume
await events '.items[?(@.involvedObject.name=="rival")].message' 'bound to a different claim'
manifest static | apply
await pvc/app .status.phase Bound

say "its pod waits until a node has the label"
pod_create first app
await_kept_off first
recipe raftfs-tasks.7 kubernetes-label | cut -c 3- | sh -e >>kubectl.log || fail "label the nodes"
await pod/first .spec.nodeName '^web[12]$'

say "pods share it from each labelled node, and from no other"
for node in web1 web2 bare; do pod_create on-$node app $node; done
await pod/on-web1 .spec.nodeName web1
await pod/on-web2 .spec.nodeName web2
await_kept_off on-bare

say "it outlives its claim, and binds again once it is made anew"
must delete pods --all --force 2>>kubectl.log # no kubelet confirms their end
must delete pvc app rival --timeout 120s
await pv/raftfs-app .status.phase Released
must delete pv raftfs-app --timeout 120s
manifest static | apply
await pvc/app .status.phase Bound

say "the provisioner's pod is admitted, and its account may create the helper pod"
manifest provisioner | apply
has_provisioner() { kubectl -n raftfs get pods -l app=provisioner -o name | grep .; }
wait_for 60 has_provisioner || fail "the deployment has no pod"
wait_for 60 kubectl -n raftfs get serviceaccount default || fail "the namespace has no default account"
as_provisioner=--as=system:serviceaccount:raftfs:provisioner
wait_for 60 kubectl $as_provisioner auth can-i create pv || fail "the account has no cluster role"
wait_for 60 kubectl $as_provisioner -n raftfs auth can-i create pods || fail "the account has no role"
kubectl $as_provisioner -n raftfs get configmap provisioner -o 'jsonpath={.data.helperPod\.yaml}' |
    apply $as_provisioner -n raftfs

say "a dynamic claim asks for that provisioner, and binds to a volume like its own"
manifest claim | apply
await pvc/data '.metadata.annotations.volume\.kubernetes\.io/storage-provisioner' \
    "^$(manifest provisioner | sed -n 's/.*--provisioner-name=//p')\$"
apply $as_provisioner <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: pvc-1}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteMany]
  storageClassName: raftfs
  hostPath: {path: $T/mnt/volumes/k8s/pvc-1_default_data, type: DirectoryOrCreate}
END
await pvc/data .status.phase Bound

say "as the manual warns, nothing keeps its pod off a node without raftfs"
pod_create dynamic data bare
await pod/dynamic .spec.nodeName bare
