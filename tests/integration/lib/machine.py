"""What this machine allows a test to do. Each permission is tried once: root in a container may lack it.

    @machine.needs("mounts")            skips a case or a class, with the reason
    machine.require("root", "trials")   the same, within a case
    machine.allows("trials")            for a case that expects something else without it

As a program it lists all permissions. With names, it exits with 77 unless they are all given.
"""

import functools
import os
import subprocess
import sys
import unittest

MOUNT = "mount -t tmpfs none /proc"
HAS_NO_CAPABILITY = "grep -q '^CapEff:.0*$' /proc/self/status"

# For each permission: its words in a reason, and a script that succeeds if it is given.
PROBES = {
    "root": ("root", "test $(id -u) = 0 && setpriv --reuid=65534 --regid=65534 --clear-groups true"),
    "mounts": ("the permission to mount", f"unshare --mount {MOUNT}"),
    "networks": ("the permission to make networks", "unshare --net ip link set lo up"),
    "processes": ("process namespaces", "unshare --pid --fork --mount-proc true"),
    "user_namespaces": ("user namespaces", f"unshare --map-root-user --mount --net {MOUNT}"),
    # The rule of enter_namespace in agent/files/trial.c.
    "trials": ("a mount namespace for the agent's checks",
               f"unshare --mount {MOUNT} || {{ {HAS_NO_CAPABILITY} && unshare --map-root-user --mount {MOUNT}; }}"),
}


@functools.cache
def allows(name):
    path = os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"
    return subprocess.run(["sh", "-c", PROBES[name][1]], env={"PATH": path}, capture_output=True, check=False).returncode == 0


def reason_to_skip(names):
    missing = [PROBES[name][0] for name in names if not allows(name)]
    return "needs " + " and ".join(missing) if missing else ""


def require(*names):
    if reason := reason_to_skip(names):
        raise unittest.SkipTest(reason)


def needs(*names):
    reason = reason_to_skip(names)
    return unittest.skipIf(reason, reason)


def main(names):
    if not names:
        for name, (words, _) in PROBES.items():
            print(f"{'yes' if allows(name) else 'no':4}{name:16} {words}")
    if reason := reason_to_skip(names):
        print(f"skipped: {reason}")
        sys.exit(77)


if __name__ == "__main__":
    main(sys.argv[1:])
