"""Runs a command in a root file system, with the default rights of a Docker or Podman container.

    container.py ROOT ALLOWED COMMAND...

ALLOWED lists system calls, separated by commas, that a container would refuse but the command may make. The
container has its own mounts and processes, which end with the command, and shares the machine's network."""

import errno
import os
import subprocess
import sys

import seccomp

CAPABILITIES = """audit_write chown dac_override fowner fsetid kill mknod net_bind_service net_raw setfcap
    setgid setpcap setuid sys_chroot""".split()
REFUSED_CALLS = """add_key bpf io_uring_setup keyctl mount perf_event_open personality pivot_root setns
    umount2 unshare userfaultfd""".split()
MOUNTS = """
mount --bind "$0" "$0"; cd "$0"
mount -t proc proc proc; mount --bind -o ro proc/sys proc/sys; mount --bind -o ro /sys sys
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/fd /dev/std* dev
mount --mkdir -t tmpfs -o size=64M tmpfs dev/shm
mount --mkdir -t devpts -o ptmxmode=666 devpts dev/pts; ln -s pts/ptmx dev/ptmx
"""


def main():
    if os.getpid() != 1:
        os.execvp("unshare", ["unshare", "--mount", "--pid", "--kill-child", sys.executable, *sys.argv])
    root, allowed, *command = sys.argv[1:]
    subprocess.run(["sh", "-ec", MOUNTS, root], check=True)
    calls = seccomp.SyscallFilter(seccomp.ALLOW)
    calls.set_attr(seccomp.Attr.CTL_NNP, 0)  # or sudo would not work
    for call in set(REFUSED_CALLS) - set(allowed.split(",")):
        calls.add_rule(seccomp.ERRNO(errno.EPERM), call)
    calls.load()
    rights = ["--inh-caps=-all", f"--bounding-set=-all,+{',+'.join(CAPABILITIES)}"]
    # This process reaps no orphans, like the first process of many containers.
    sys.exit(subprocess.run(["setpriv", *rights, "chroot", root, *command]).returncode)


if __name__ == "__main__":
    main()
