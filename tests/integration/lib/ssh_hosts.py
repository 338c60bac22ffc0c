"""Bare servers with sshd and nginx, and a workstation from which the ordinary user ann reaches them."""

import shlex
import shutil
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


@unittest.skipUnless(all(shutil.which(p, path=ENVIRONMENT["PATH"]) for p in ("sshd", "sudo", "nginx")), "needs sshd, sudo and nginx")
class SshCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        tarball_lab.build(cls)

    def boot(self, count):
        self.laptop = self.enterContext(Host("laptop"))
        self.hosts = [self.enterContext(Host(f"web{i + 1}")) for i in range(count)]
        connect(self.laptop, *self.hosts)
        self.laptop.run(ADD_USER + "cat >>/etc/hosts", input="".join(f"{h.address} {h.name}\n" for h in self.hosts))
        self.laptop.copy(self.tarball, "/home/ann/")
        key = self.type("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub")
        for host in self.hosts:
            host.run(PREPARE_SERVER, input=key)
        self.type(f"ssh-keyscan -T 60 -t ed25519 {' '.join(h.name for h in self.hosts)} >.ssh/known_hosts")
        return self.hosts

    def type(self, script, code=0):
        done = self.laptop.run(as_ann(f"exec 2>&1; {script}"), check=False, timeout=600)
        self.assertEqual(done.returncode, code, f"{script}\n{done.stdout}{done.stderr}")
        return done.stdout
