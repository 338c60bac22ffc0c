"""Throw-away hosts with a real systemd as their first process.

    with Host("a") as a, Host("b") as b:
        connect(a, b)                       # a.address and b.address reach each other
        a.copy("decreed.deb", "/root/")
        a.run("dpkg -i /root/decreed.deb")
        print(a.run("systemctl status decreed", check=False).stdout)

The files of a host are an overlay over the root file system, with all changes in memory. It has its
own processes, mounts, name, network, /dev, /run, /tmp and control groups. It cannot write /sys and
/proc/sys, and sees no disk. It boots nothing but the journal, and D-Bus if that is installed.
Where such a host is not possible, entering it raises unittest.SkipTest.
"""

import contextlib
import itertools
import os
import signal
import subprocess
import tempfile
import unittest

import machine
from cluster import until

SYSTEMD = "/lib/systemd/systemd"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
NAMESPACES = ["--pid", "--mount", "--uts", "--net", "--ipc", "--cgroup"]
# Namespaces do not confine these capabilities.
CONFINED = ["setpriv", "--bounding-set=-sys_boot,-sys_time,-sys_module,-sys_rawio,-syslog,-wake_alarm,"
            "-audit_control,-audit_read,-audit_write,-mac_admin"]
NUMBERS = itertools.cycle(range(1, 250))
ROOT = os.environ.get("DECREE_HOST_ROOT", "/")  # such as another release of Debian
PREPARED = "the host is prepared"

# Arguments: name, address, and the command of the first process.
BOOT = f"""
umask 022
mount -t tmpfs tmpfs /tmp
mkdir /tmp/upper /tmp/work /tmp/root
mount -t overlay overlay -o lowerdir={ROOT},upperdir=/tmp/upper,workdir=/tmp/work /tmp/root
cd /tmp/root
echo "$1" >/proc/sys/kernel/hostname
echo 512 >/proc/sys/net/unix/max_dgram_qlen
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts run/old run/haproxy
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . run/old
cd /
umount -l /run/old
mount --make-rshared /

# The unit of Redis runs only code in /usr/lib, but a newer GCC may replace libraries from elsewhere.
mkdir -p /run/systemd/system/redis-server.service.d
printf '[Service]\\nNoExecPaths=\\n' >/run/systemd/system/redis-server.service.d/libraries.conf

rm -rf /etc/systemd/system/* /lib/systemd/system/*.target.wants /lib/systemd/system-generators \\
    /etc/fstab /etc/machine-id /var/log/journal /usr/sbin/policy-rc.d /etc/decree /var/lib/decree*
mkdir /lib/systemd/system/sysinit.target.wants
ln -s ../systemd-journald.service ../dbus.socket /lib/systemd/system/sysinit.target.wants
for unit in journald-audit.socket remount-fs.service tmpfiles-setup.service udevd.service; do
    ln -s /dev/null /etc/systemd/system/systemd-$unit
done
printf '[Journal]\\nReadKMsg=no\\nRateLimitBurst=0\\nRuntimeMaxUse=32M\\n' >/etc/systemd/journald.conf
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
echo "$1" >/etc/hostname
printf '127.0.0.1 localhost\\n%s %s\\n' "$2" "$1" >/etc/hosts

ip link add eth0 type veth peer name "plug${{2##*.}}"
ip address add "$2/24" dev eth0
for link in lo eth0 "plug${{2##*.}}"; do ip link set "$link" up; done
ip route add default dev eth0
echo {PREPARED}
shift 2
exec env container=decree-test "$@"
"""


def own_cgroup():
    """The directory of this process in the hierarchy of version 2."""
    with open("/proc/mounts", encoding="utf-8") as f:
        tops = [line.split()[1] for line in f if line.split()[2] == "cgroup2"]
    with open("/proc/self/cgroup", encoding="utf-8") as f:
        paths = [line[3:].strip() for line in f if line.startswith("0::")]
    if not tops or not paths or not os.access(tops[0] + paths[0], os.W_OK):
        raise unittest.SkipTest("needs a writable cgroup2 file system")
    return tops[0] + paths[0]


class Host:
    """Use it as a context. After a failure it prints the end of its journal."""

    def __init__(self, name="host"):
        self.name, self.number = name, next(NUMBERS)
        self.address = f"10.99.0.{self.number}"
        self.cgroup = self.process = self.pid = None

    def __enter__(self):
        machine.require("root", "mounts", "networks", "processes")
        if not os.path.exists(SYSTEMD):
            raise unittest.SkipTest("needs systemd")
        self.cgroup = tempfile.mkdtemp(prefix="decree-host-", dir=own_cgroup())
        try:
            os.chmod(self.cgroup, 0o755)
            self.boot()
        except BaseException:
            self.remove()
            raise
        return self

    def __exit__(self, failure, *_):
        try:
            if failure is not None:
                print(f"--- {self.name}\n" + self.journal("-n 80"))
        finally:
            self.remove()

    def boot_script(self):
        return BOOT

    def boot(self):
        self.process = subprocess.Popen(
            ["sh", "-ec", 'echo 0 >"$0/cgroup.procs"; exec "$@"', self.cgroup,
             "setpriv", "--pdeathsig=KILL", "unshare", *NAMESPACES, "--fork", "--mount-proc",
             "--kill-child", "sh", "-ec", self.boot_script(), "boot", self.name, self.address,
             *CONFINED, SYSTEMD, "--unit=multi-user.target", "--log-target=journal"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            env=ENVIRONMENT, start_new_session=True)
        said = ""
        while PREPARED not in said:
            line = self.process.stdout.readline()
            if not line:
                raise unittest.SkipTest(f"needs namespaces, overlays and veth: {said}")
            said += line
        self.pid = until(60, "systemd has started", self.first_process)
        until(60, f"{self.name} has booted", lambda: self.run(
            "systemctl is-active multi-user.target", check=False).returncode == 0, 0.1)

    def first_process(self):
        with contextlib.suppress(OSError), open(f"{self.cgroup}/init.scope/cgroup.procs",
                                                encoding="ascii") as procs:
            for pid in procs.read().split():
                with open(f"/proc/{pid}/status", encoding="utf-8") as status:
                    if f"PPid:\t{self.process.pid}\n" in status.read():
                        return int(pid)
        return None

    def remove(self):
        def remove_cgroups():
            for directory, _, _ in os.walk(self.cgroup, topdown=False):
                with contextlib.suppress(OSError):
                    os.rmdir(directory)
            return not os.path.exists(self.cgroup)

        if self.process is not None:
            if self.process.poll() is None:
                with contextlib.suppress(ProcessLookupError):  # the host may just have shut down
                    os.kill(self.pid or self.process.pid, signal.SIGKILL)
            self.process.communicate()
        until(60, f"all processes of {self.name} have ended", remove_cgroups)

    @property
    def prefix(self):
        """The words that run a command on the host."""
        return ["nsenter", f"--target={self.pid}", *NAMESPACES, *CONFINED]

    def run(self, script, check=True, **more):
        """Runs shell commands as root. Returns a subprocess.CompletedProcess."""
        done = subprocess.run([*self.prefix, "sh", "-ec", script], check=False,
                              **{"input": "", "capture_output": True, "text": True, "timeout": 120,
                                 "env": ENVIRONMENT, **more})
        assert not check or done.returncode == 0, \
            f"{self.name}: {script}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def write(self, path, text):
        self.run(f"umask 022; mkdir -p '{os.path.dirname(path)}'; cat >'{path}'", input=text)

    def copy(self, source, path):
        """Copies a file of this machine to the host. A path that ends in a slash is a directory."""
        path += os.path.basename(source) if path.endswith("/") else ""
        with open(source, "rb") as f:
            self.run(f"install -D -m {os.stat(source).st_mode & 0o755:o} /dev/stdin '{path}'",
                     input=f.read(), text=False)

    def show(self, unit, name):
        """A property of a unit."""
        return self.run(f"systemctl show --value -p {name} {unit}").stdout.strip()

    def journal(self, options=""):
        return self.run(f"journalctl --sync; journalctl -q {options}", check=False).stdout


def connect(first, *others):
    """Plugs the hosts into a switch, which stands in the first host."""
    first.run("ip link show switch || ip link add switch up type bridge")
    for host in others:
        subprocess.run(["nsenter", f"--target={host.pid}", "--net", "ip", "link", "set",
                        f"plug{host.number}", "netns", str(first.pid)], check=True, env=ENVIRONMENT)
    first.run("ip link set switch arp off")
    for host in (first, *others):
        first.run(f"ip link set plug{host.number} master switch up")
