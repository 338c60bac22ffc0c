"""Disks with real faults: ext4 on a loop image. The file system's shutdown ioctl is the power cut,
a filler file makes the disk full, and fsfreeze makes it hang."""

import contextlib
import ctypes
import errno
import fcntl
import os
import shutil
import signal
import struct
import subprocess
import tempfile

EXT4_IOC_SHUTDOWN = (2 << 30) | (4 << 16) | (ord("X") << 8) | 125  # _IOR('X', 125, u32)
FLUSH, SYNC_LOG, NO_SYNC = 0, 1, 2
CUTS = {FLUSH: "all flushed", SYNC_LOG: "metadata without data", NO_SYNC: "synced bytes only"}
CLONE_NEWNS = 0x20000
SKIPPED = 77  # ctest's SKIP_RETURN_CODE


class Skip(Exception):
    """This machine lacks something for the run."""


def run(*words, text=None):
    done = subprocess.run(words, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)
    if done.returncode != 0:
        raise OSError(f"{' '.join(words)}: {done.stdout.strip()}")
    return done.stdout


def hide_mounts():
    """A new mount namespace of any other process would copy the mounts of this run. Such a copy keeps
    a file system alive after umount, so a disk would stay dead after its power cut."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0:
        subprocess.run(["mount", "--make-rprivate", "/"], check=False)


def program(main):
    """Runs main() and returns the exit status. Signals end it after a clean-up. Skip: prints the
    reason, and returns 77."""
    def terminated(*_):
        raise KeyboardInterrupt
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, terminated)
    hide_mounts()
    try:
        return main()
    except Skip as e:
        print(f"SKIPPED: {e}", flush=True)
        return SKIPPED
    except KeyboardInterrupt:
        print("interrupted", flush=True)
        return 130


def need_root():
    if os.geteuid() != 0:
        raise Skip("this needs root, for loop mounts or network namespaces")


class Disk:
    """A file system of its own, mounted at self.path. Use it as a context, which removes it in any
    state."""

    def __init__(self, parent, megabytes=192):
        need_root()
        for tool in ("mkfs.ext4", "mount", "umount", "fsfreeze"):
            if shutil.which(tool) is None:
                raise Skip(f"{tool} is missing")
        self.folder = tempfile.mkdtemp(prefix="disk-", dir=parent)
        self.image = os.path.join(self.folder, "image")
        self.path = os.path.join(self.folder, "mounted")
        self.filler = os.path.join(self.path, "filler")
        self.frozen = self.is_cut = False
        os.mkdir(self.path)
        with open(self.image, "wb") as f:
            f.truncate(megabytes << 20)

    def __enter__(self):
        try:
            # No initialisation in the background, so that a power cut hits only writes of the test.
            run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", self.image)
            self.mount()
        except OSError as e:
            self.__exit__()
            raise Skip(f"no loop mounts here: {e}") from e
        return self

    def __exit__(self, *_):
        self.thaw()
        if os.path.ismount(self.path):
            subprocess.run(["umount", "--lazy", self.path], check=False)
        shutil.rmtree(self.folder, ignore_errors=True)

    def mount(self):
        run("mount", "-o", "loop", self.image, self.path)
        self.is_cut = False

    def cut_power(self, how):
        """Loses all writes which have not reached the disk, and all later writes."""
        fd = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", how))
        except OSError as e:
            if e.errno in (errno.ENOTTY, errno.EOPNOTSUPP):
                raise Skip("this kernel's ext4 has no shutdown ioctl") from e
            raise
        finally:
            os.close(fd)
        self.is_cut = True

    def power_on(self):
        """Mounts the disk after a power cut. No process may have open files there."""
        run("umount", self.path)
        self.mount()

    def fill(self):
        """Fills the disk."""
        fd = os.open(self.filler, os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            size = 0
            for step in (64 << 20, 1 << 20, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(fd, size, step)
                        size += step
        finally:
            os.close(fd)

    def free(self):
        """Removes the filler, durably, so that a power cut does not restore it."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.filler)
            run("sync", "--file-system", self.path)

    def freeze(self):
        self.frozen = True
        run("fsfreeze", "-f", self.path)

    def thaw(self):
        if self.frozen:
            subprocess.run(["fsfreeze", "-u", self.path], stderr=subprocess.DEVNULL, check=False)
            self.frozen = False
