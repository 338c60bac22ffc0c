"""Fixtures that disk_faults.py shares with other tests."""

import contextlib
import os
import struct
import subprocess
import unittest

from cluster import program, unb64

PAGE = 4096


def disk_files(member, kinds=(".seg", ".snap")):
    found = []
    for folder in ("wal", "snap"):
        path = os.path.join(member.data_dir, folder)
        found += [os.path.join(path, n) for n in sorted(os.listdir(path)) if n.endswith(kinds)]
    return found


def used_bytes(path):
    with open(path, "rb") as f:
        return len(f.read().rstrip(b"\0"))


def flip_bit(path, at, bit):
    with open(path, "r+b") as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ (1 << bit)]))


def begun_segments(member):
    return [p for p in disk_files(member, (".seg",)) if used_bytes(p) > PAGE]


def is_repairing(member):
    status = member.ask("/v3/maintenance/status", {})
    return status is not None and any("disk lost data" in e for e in status.get("errors", []))


def is_healthy(member):
    """It follows a leader and needs no repair."""
    status = member.ask("/v3/maintenance/status", {})
    return status is not None and not is_repairing(member) and status.get("leader", "0") != "0"


def keys(member):
    return {unb64(kv["key"]).decode() for kv in member.contents().get("kvs", [])}


# struct control of disk_shim.c
PWRITE, FDATASYNC, PREAD, FALLOCATE = 1, 2, 4, 8
NONE, ERROR, DELAY_MS, HANG, SHORT = range(5)


class Shim:
    """The disk faults of a member, by disk_shim.c. They can be changed while the member runs."""

    def __init__(self, member):
        self.member, self.path = member, member.data_dir + ".shim"
        with open(self.path, "wb") as f:
            f.write(bytes(6 * 4 + 64))

    def start(self, supervised=False):
        arguments = [a for a in self.member.arguments() if not supervised or a != "--role=store"]
        self.member.start(arguments=arguments, LD_PRELOAD=program("disk_shim.so"),
                          DECREE_SHIM_CONTROL=self.path, DECREE_SHIM_DIR=self.member.data_dir,
                          ASAN_OPTIONS="verify_asan_link_order=0:detect_leaks=0")

    def set(self, action, ops=0, argument=0, skip=0, limit=0, name=""):
        with open(self.path, "r+b", buffering=0) as f:
            f.write(struct.pack("<I", NONE))
            f.seek(4)
            f.write(struct.pack("<IIIII64s", ops, argument, skip, limit, 0, name.encode()))
            f.seek(0)
            f.write(struct.pack("<I", action))

    def hits(self):
        with open(self.path, "rb") as f:
            return struct.unpack("<IIIIII", f.read(24))[5]


def start_with_shims(cluster):
    shims = {m.name: Shim(m) for m in cluster.members}
    for shim in shims.values():
        shim.start()
    return cluster.wait_leader(), shims


MIB = 1 << 20


@contextlib.contextmanager
def small_disk(path, size):
    os.makedirs(path)
    mount = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=0700", "tmpfs", path],
                           capture_output=True, check=False)
    if mount.returncode != 0:
        raise unittest.SkipTest("no right to mount a tmpfs")
    try:
        yield
    finally:
        subprocess.run(["umount", "-l", path], check=True)


def fill(path):
    """Fills the disk with a file."""
    with open(path, "wb", buffering=0) as f:
        with contextlib.suppress(OSError):
            while True:
                f.write(bytes(65536))
        with contextlib.suppress(OSError):
            while True:
                f.write(bytes(512))
