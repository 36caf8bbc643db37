# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154
# For tests of confinement, after sh/lib.sh, in a mount namespace of their own.
# Jobs are submitted to $jobs_mount by the user $job_uid.
need_fuse
need_own_network
[ -n "${OWN_MOUNTS:-}" ] || skip "no mount namespace of our own"
command -v perl >/dev/null || skip "no perl"
job_uid=1500 jobs_mount=$T/mnt

empty_dirs() { for dir; do mount -t tmpfs -o mode=755 empty "$dir" || fail "mount on $dir"; done; }
as_job_user() { setpriv --reuid $job_uid --regid $job_uid --clear-groups "$@"; }

# Mounts the cluster in $T/cluster once it has the new rules, and makes the input /in.
mount_for_jobs() {
    await_level cluster
    cluster_mount "$jobs_mount" || fail "mount"
    echo text >"$jobs_mount/in"
}
submit_job() { # NAME COMMAND [LINE...]
    name=$1 command=$2
    shift 2
    printf '%s\n' "input: ${job_input:-/in}" "tries: 1" "map: $command" "$@" >"$T/$name.job"
    as_job_user cp "$T/$name.job" "$jobs_mount/jobs/" || fail "submit $name: $(as_job_user cat "$jobs_mount/jobs/last-error")"
}
job_ends() { timeout 60 cat "$jobs_mount/jobs/$1/wait" | grep -q "^$2"; } # NAME STATE
job_prints() { # EXPECTED NAME COMMAND [LINE...]
    expected=$1
    shift
    submit_job "$@"
    job_ends "$1" "done" || fail "$1 is not done: $(cat "$jobs_mount/jobs/$1/error")"
    same "$(cat "$jobs_mount/jobs/$1"/out/part-* | paste -sd ' ')" "$expected" "the result of $1"
}
job_fails_with() { # TEXT NAME COMMAND [LINE...]
    expected=$1
    shift
    submit_job "$@"
    job_ends "$1" failed || fail "$1 has not failed"
    grep -qF -- "$expected" "$jobs_mount/jobs/$1/error" || fail "$1 does not say '$expected': $(cat "$jobs_mount/jobs/$1/error")"
}
# A command that prints r for each path that it can read, w for each that it can also write, and else -.
# It does not spell out the absolute paths, for then a hidden one would fail the job.
rights_at() {
    echo "for p in $(echo " $*" | sed 's, /, @./,g'); do case \$p in @*) p=/\${p#@} ;; esac;" \
        "if [ -w \$p ]; then echo w; elif [ -r \$p ]; then echo r; else echo -; fi; done"
}
