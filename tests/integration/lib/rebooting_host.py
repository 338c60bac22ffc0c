"""A booted host that keeps its files across a reboot."""

import shutil
import tempfile

from booted import BOOT, Host

FIRST_BOOT_BEGINS, FIRST_BOOT_ENDS = "rm -rf /etc/systemd/system/*", "ip link add eth0"


class RebootingHost(Host):
    """Its changes lie in /dev/shm, since an overlay cannot keep them within its own lower directory."""

    def __enter__(self):
        self.disk, self.has_booted = tempfile.mkdtemp(prefix="decree-disk-", dir="/dev/shm"), False
        try:
            return super().__enter__()
        except BaseException:
            shutil.rmtree(self.disk)
            raise

    def __exit__(self, *failure):
        try:
            super().__exit__(*failure)
        finally:
            shutil.rmtree(self.disk)

    def boot_script(self):
        script = BOOT.replace("mount -t tmpfs tmpfs /tmp\nmkdir ", f"mount --bind {self.disk} /tmp\nmkdir -p ")
        script = script.replace("/system-generators", "/system-generators/systemd-*")  # packages start instances by theirs
        if self.has_booted:
            script = script[:script.index(FIRST_BOOT_BEGINS)] + script[script.index(FIRST_BOOT_ENDS):]
        return script

    def reboot(self, switch):
        """switch: the host into which this host is plugged. Connect both again afterwards."""
        self.run("systemctl stop decreed-agent")
        switch.run(f"ip link del plug{self.number}; ip neigh flush all")
        self.remove()
        self.has_booted, self.process, self.pid = True, None, None
        super().__enter__()
