"""A booted host whose /etc, /srv and /var/lib lie on real file systems, and whose power can be cut."""

import fcntl
import os
import shutil
import struct
import subprocess
import unittest

from booted import BOOT, ENVIRONMENT, Host
from cluster import until

# ext4 and XFS share this request. With the flag, they write neither their data nor their journal.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, struct.pack("I", 2)
LOOP_MAJOR = 7
USE_DISKS = """
test -d /disk0/etc || cp -a /etc /disk0
mkdir -p /disk0/srv /disk{last}/lib
mount --bind /disk0/etc /etc
mount --bind /disk0/srv /srv
mount --bind /disk{last}/lib /var/lib
test ! -e /disk0/programs.tar || tar -xf /disk0/programs.tar -C /
"""


def output_of(*words):
    return subprocess.run(words, check=True, env=ENVIRONMENT, stdout=subprocess.PIPE).stdout


class DiskHost(Host):
    """kinds: one file system, such as ["ext4"], or a second for /var. Their images lie in the folder."""

    def __init__(self, name, folder, kinds):
        super().__init__(name)
        self.images = [f"{folder}/{name}-{i}" for i in range(len(kinds))]
        for image, kind in zip(self.images, kinds):
            if not shutil.which(f"mkfs.{kind}", path=ENVIRONMENT["PATH"]) or not os.access("/dev/loop-control", os.W_OK):
                raise unittest.SkipTest(f"needs mkfs.{kind} and loop devices")
            output_of("truncate", "-s", "2G", image)
            output_of(f"mkfs.{kind}", "-q", image)

    def boot_script(self):
        mounts, moves = "mount -t tmpfs tmpfs /mnt\n", ""
        for i, image in enumerate(self.images):
            mounts += f"mkdir /mnt/{i}; mount -o loop {image} /mnt/{i}\n"
            moves += f"mkdir disk{i}; mount --move /mnt/{i} disk{i}\n"
        script = BOOT.replace("pivot_root", moves + "pivot_root")
        return mounts + script.replace("ip link add", USE_DISKS.format(last=len(self.images) - 1) + "ip link add")

    def keep_programs(self):
        self.run("cd /; tar -cf disk0/programs.tar usr/*bin/decree* lib/systemd/system/decree*")
        self.sync()

    def sync(self):
        self.run("sync -f /disk?")

    def cut_power(self):
        """Loses all that is not synced, and boots again. The open directories delay the unmounts, which would sync."""
        disks = [os.open(f"/proc/{self.pid}/root/disk{i}", os.O_RDONLY) for i in range(len(self.images))]
        self.remove()
        for fd in disks:
            assert os.major(os.fstat(fd).st_dev) == LOOP_MAJOR
            fcntl.ioctl(fd, SHUTDOWN, NO_LOG_FLUSH)
            os.close(fd)
        until(60, "the disks are free", lambda: not any(output_of("losetup", "-j", image) for image in self.images), 0.1)
        self.__enter__()
