"""Bare servers with sshd and nginx, and a workstation from which the ordinary user ann reaches them."""

import os
import pathlib
import shlex
import shutil
import tempfile
import unittest

import tarball_lab
from booted import ENVIRONMENT, Host, connect

ADD_USER = "useradd -m -s /bin/bash ann; install -d -o ann /home/ann/.ssh; rm -f /run/nologin\n"
PREPARE_SERVER = ADD_USER + """cat >/home/ann/.ssh/authorized_keys
echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann
echo ann:sesame | chpasswd
echo 'UsePAM no' >/etc/ssh/sshd_config.d/test.conf
systemctl start ssh nginx
"""


def as_ann(script):
    return "runuser -u ann -- env HOME=/home/ann PATH=/home/ann/.local/bin:/usr/bin:/bin sh -c " + shlex.quote(f"cd; {script}")


def firewall(host, rule, hook="filter hook input priority 0"):
    host.run("nft -f -", input=f"table ip test {{\nchain of_{hook.split()[0]} {{\ntype {hook};\n{rule}\n}}\n}}\n")


@unittest.skipUnless(all(shutil.which(p, path=ENVIRONMENT["PATH"]) for p in ("sshd", "sudo", "nginx")), "needs sshd, sudo and nginx")
class SshCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """DECREE_TARBALL saves the packing."""
        if "DECREE_TARBALL" not in os.environ:
            tarball_lab.build(cls)
            return
        cls.tarball = pathlib.Path(os.environ["DECREE_TARBALL"])
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def make_server(self, name):
        return Host(name)

    def boot(self, count):
        self.laptop = self.enterContext(Host("laptop"))
        self.hosts = [self.enterContext(self.make_server(f"web{i + 1}")) for i in range(count)]
        connect(self.laptop, *self.hosts)
        self.laptop.run(ADD_USER + "cat >>/etc/hosts", input="".join(f"{h.address} {h.name}\n" for h in self.hosts))
        self.laptop.copy(self.tarball, "/home/ann/")
        key = self.type("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub")
        for host in self.hosts:
            host.run(PREPARE_SERVER, input=key)
        self.type(f"ssh-keyscan -T 60 -t ed25519 {' '.join(h.name for h in self.hosts)} >.ssh/known_hosts")
        return self.hosts

    def admit_only_ssh(self):
        """Visitors still reach nginx."""
        for host in self.hosts:
            firewall(host, f"ip saddr {self.laptop.address} tcp dport != {{ 22, 8080 }} drop")

    def type(self, script, code=0):
        done = self.laptop.run(as_ann(f"exec 2>&1; {script}"), check=False, timeout=600)
        self.assertEqual(done.returncode, code, f"{script}\n{done.stdout}{done.stderr}")
        return done.stdout
