"""A workstation beside a running fleet. The ordinary user ann has SSH and sudo on the hosts, and a login through SSH."""

import re

from booted import Host, connect
from shipped_units import copy_programs
from ssh_hosts import ADD_USER, PREPARE_SERVER, as_ann

OWN_HOST_KEY = "rm /etc/ssh/ssh_host_*; ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key\n"


class Workstation:
    def __init__(self, case, hosts):
        """The first host is a member."""
        if hosts[0].run("which sshd sudo nginx", check=False).returncode != 0:
            case.skipTest("needs sshd, sudo and nginx")
        self.host = case.enterContext(Host("laptop"))
        connect(hosts[0], self.host)
        copy_programs(self.host)
        self.host.run(ADD_USER + "cat >>/etc/hosts", input="".join(f"{h.address} {h.name}\n" for h in hosts))
        key = self.type("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub")
        for host in hosts:
            host.run(OWN_HOST_KEY + PREPARE_SERVER, input=key)
        self.type(f"ssh-keyscan -T 60 -t ed25519 {' '.join(h.name for h in hosts)} >.ssh/known_hosts")
        login = re.search(r"decree login \S+", hosts[0].run("decree token create --for ann --role root").stdout)[0]
        self.type(f"{login} --ssh {hosts[0].name}")

    def type(self, script, code=0, **more):
        done = self.host.run(as_ann(f"exec 2>&1; set -e; {script}"), check=False, timeout=600, **more)
        assert done.returncode == code, f"{script}: exit code {done.returncode}\n{done.stdout}"
        return done.stdout
