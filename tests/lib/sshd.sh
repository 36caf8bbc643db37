# SPDX-License-Identifier: Apache-2.0
# sshd.sh - puts Debian's sshd and sudo on throwaway machines. Sourced by ssh_machines.sh and systemd_machines.sh, which
# define `on`.

# shellcheck shell=sh disable=SC2154,SC2034 # sh/lib.sh sets variables, and tests use ours
three='--node n1=10.0.0.1:7001 --node n2=10.0.0.2:7001 --node n3=10.0.0.3:7001'

pack_ssh() { # DIR, which the machines see at /run/work
    unpacked=$(dirname "$bin")/sshd
    [ -x "$unpacked/usr/sbin/sshd" ] && [ -x /usr/bin/ssh ] || skip "no ssh, or no sshd in $unpacked, where run.sh unpacks it"
    mkdir -p "$1/keys" &&
        tar cf "$1/sshd.tar" -C "$unpacked" --exclude usr/share usr &&
        ssh-keygen -q -t ed25519 -N '' -f "$1/keys/host" && ssh-keygen -q -t ed25519 -N '' -f "$1/keys/user" ||
        fail "pack sshd and its keys"
}

install_ssh() { # K SECURE_PATH
    on "$1" sh -es "$2" <<'END' || fail "install sshd on machine $1"
tar xf /run/work/sshd.tar -C / --keep-directory-symlink
mkdir -p /run/sshd /etc/ssh
grep -q ^sshd: /etc/passwd || echo 'sshd:x:1001:65534::/run/sshd:/bin/false' >>/etc/passwd
printf '%s:*:20000::::::\n' root ann >/etc/shadow
printf '%s required pam_permit.so\n' auth account session >/etc/pam.d/sudo
printf '%s\n' "Defaults secure_path=\"$1\"" 'ann ALL=NOPASSWD: ALL' >/etc/sudoers
cp /run/work/keys/user.pub /etc/ssh/authorized_keys
printf '%s\n' 'HostKey /run/work/keys/host' 'AuthorizedKeysFile /etc/ssh/authorized_keys' >/etc/ssh/sshd_config
printf '%s\n' 'IdentityFile /run/work/keys/user' 'BatchMode yes' 'KexAlgorithms curve25519-sha256' >/etc/ssh/ssh_config
echo "* $(cat /run/work/keys/host.pub)" >/etc/ssh/ssh_known_hosts
END
}
