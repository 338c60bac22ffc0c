"""The README's three commands in the networks that teams have, and the life of such a cluster.

install_hosts.py has the open network, and the tutorial the network with only port 22."""

import json
import re
import struct

from booted import Host, connect
from cluster import until
from packages_lab import LIMIT_S
from shipped_units import wait
from ssh_hosts import PREPARE_SERVER, SshCase, firewall

STORE_PORTS = "tcp dport { 2379, 2380 }"
EM_AARCH64 = 183


class Networks(SshCase):
    def begin(self, count):
        self.boot(count)
        self.type("mkdir new; tar -xf decree-*.tar.gz -C new --strip-components=1; echo StrictHostKeyChecking accept-new >.ssh/config")
        return self.hosts

    def install(self, words, code=0):
        return self.type(f"new/install-hosts --yes {words}", code)

    def expect_site(self, greeting="hello", hosts=None):
        for host in hosts or self.hosts:
            wait(host, f"curl -s localhost:8080 | grep '^{greeting} from'")

    def three_commands(self, words="web1 web2 web3", hosts=None):
        said = self.install(f"--group web {words}")
        self.type("decree init && decree apply --yes --strict && decree status")
        self.expect_site(hosts=hosts)
        self.expect_no_leftovers()
        return said

    def expect_no_leftovers(self):
        self.assertEqual(json.loads(self.type("decree token list -o json")).get("tokens", []), [])
        wait(self.laptop, "! pgrep -x ssh")

    def add_network(self, prefix, hosts):
        for host in hosts:
            host.run(f"ip address add {prefix}.{host.number}/24 dev eth0")

    def name_by(self, prefix):
        self.laptop.write("/etc/hosts", "".join(f"{prefix}.{h.number} {h.name}\n" for h in self.hosts))

    def test_a_private_network_beside_a_public_side_that_rejects(self):
        self.add_network("10.20.0", self.begin(3))
        self.laptop.run("ip route add unreachable 10.20.0.0/24")
        for host in self.hosts:
            firewall(host, f"iif != lo ip daddr {host.address} {STORE_PORTS} reject with tcp reset")
        self.assertRegex(self.three_commands(), r"(?s)for the store: web1 \(10\.20\.0\..*through SSH: web1,web2,web3")

    def test_the_nat_of_a_cloud(self):
        for host in self.begin(3):
            self.laptop.run(f"ip route add 203.0.113.{host.number} via {host.address}")
            firewall(host, f"ip daddr 203.0.113.{host.number} tcp dport 22 dnat to {host.address}", "nat hook prerouting priority -100")
        self.admit_only_ssh()
        self.name_by("203.0.113")
        self.assertRegex(self.three_commands(), r"for the store: web1 \(10\.99\.0\.")

    def test_the_layout_of_vagrant(self):
        """Each host has the same address towards its default route, and ssh arrives there."""
        for host in self.begin(3):
            host.run("ip link add nat up type veth peer name other; ip link set other up; ip address add 10.0.2.15/24 dev nat; ip route replace default dev nat")
            firewall(host, "tcp dport 22 dnat to 10.0.2.15", "nat hook prerouting priority -100")
        self.assertNotRegex(self.three_commands(), "10.0.2.15")

    def test_members_listen_only_in_the_given_network(self):
        self.add_network("10.20.0", self.begin(3))
        self.add_network("203.0.113", self.hosts)
        self.assertIn("will listen on a public address", self.type("new/install-hosts web1 web2 web3", 1))
        self.assertNotIn("warning", self.three_commands("--network 10.20.0.0/24 web1 web2 web3"))
        for host in self.hosts:
            self.assertEqual(set(re.findall(r"\S+:23(?:79|80)", host.run("ss -Hltn").stdout)),
                             {"127.0.0.1:2379", f"10.20.0.{host.number}:2379", f"10.20.0.{host.number}:2380"})

    def test_an_apply_outlasts_the_host_of_its_tunnel(self):
        *members, bastion = self.begin(4)
        self.admit_only_ssh()
        self.three_commands(hosts=members)
        self.type("sed -i s/hello/again/ site/values.yaml; (decree apply --yes --bake 5s --ssh web4,web2; echo exit $?) >said 2>&1 &")
        wait(self.laptop, "grep ^bake /home/ann/said")
        bastion.run("ip link set eth0 down")
        until(2 * LIMIT_S, "the apply ends", lambda: "exit" in self.type("cat said"), 0.5)
        self.assertIn("exit 0", self.type("cat said"))
        self.expect_site("again", members)

    def test_a_hardened_sshd_needs_no_change(self):
        web1, = self.begin(1)
        self.admit_only_ssh()
        web1.run("printf 'DisableForwarding yes\\nMaxSessions 2\\n' >/etc/ssh/sshd_config.d/closed.conf; systemctl restart ssh")
        self.three_commands("web1")

    def test_new_hosts_find_the_cluster_of_the_login(self):
        *ours, _ = self.begin(4)
        self.admit_only_ssh()
        self.three_commands("web1", ours[:1])
        self.assertIn("join your cluster (web1)?", self.type("printf 'y\\ny\\n' | script -qec 'new/install-hosts web2' /dev/null"))
        self.assertIn("store: web2 web3", self.install("--to web1 web2 web3"))
        self.expect_no_leftovers()
        self.type(re.search(r"default cluster has changed.*\n.*run: (.*)\n$", self.install("--name lab web4"))[1])
        self.type("decree hosts | grep '3 hosts'; decree hosts --to lab | grep '1 host'")
        self.type("sed -i s/hello/again/ site/values.yaml; decree apply --to web1 --yes --strict")
        self.expect_site("again", ours)

    def test_a_member_that_answers_is_not_replaced(self):
        web1, web2 = self.begin(2)
        self.install("web1")
        web1.run("systemctl stop decreed-agent")
        web2.run("mkdir /etc/decree; echo 'name = web1' >/etc/decree/decree.conf")
        self.assertRegex(self.install("--to web1 web2", 1), "^install-hosts: web2 is called web1, like a running host")

    def test_ssh_hosts_are_kept_although_nothing_is_installed(self):
        self.begin(1)
        self.install("--ssh none web1")
        self.admit_only_ssh()
        self.assertIn("Nothing to do", self.three_commands("--ssh web1 web1"))

    def rebuild(self, position):
        """The new machine has another address."""
        old = self.hosts[position]
        old.run("systemctl stop decreed-agent decreed; ip link set eth0 down")
        new = self.hosts[position] = self.enterContext(Host(old.name))
        connect(self.laptop, new)
        new.run(PREPARE_SERVER, input=self.type("cat .ssh/id_ed25519.pub"))
        self.name_by("10.99.0")

    def test_rebuilt_hosts_keep_their_groups_and_values(self):
        self.begin(4)
        self.three_commands("web1 web2 web3 web4")
        self.type("mkdir site/hosts; for h in web1 web4; do echo 'web: {greeting: mine}' >site/hosts/$h.yaml; decree group add edge $h; done; decree apply --yes")
        self.rebuild(0)
        self.rebuild(3)
        self.assertRegex(self.install("--to web2 web1 web4"), "(?s)rebuilt members.*: web1\n.*rebuilt hosts.*: web4\n.*group web,edge")
        self.expect_site("mine", self.hosts[::3])
        self.assertRegex(self.type("decree group show edge && decree status"), "(?s)web1.*web4")
        self.expect_no_leftovers()

    def test_a_tarball_serves_hosts_of_its_machine(self):
        """No such machine is here. So the header of a daemon names it, and the tarball's script swaps the real daemon in."""
        _, web2 = self.begin(2)
        web2.run("install /dev/stdin /usr/local/bin/uname", input='#!/bin/sh\n[ "$1" = -m ] && echo aarch64 || /bin/uname "$@"\n')
        self.assertIn("--tarball FILE", self.install("web1 web2", 1))
        self.assertIn("not a tarball of this release", self.type("tar -cf wrong.tar .ssh; new/install-hosts --tarball wrong.tar web2", 1))
        self.type("cp -a new arm; mv arm/sbin/decreed arm/share/daemon; touch arm/share/decree/arm; "
                  """sed -i '/^glibc=/i mv $here/share/daemon $here/sbin/decreed' arm/install""")
        self.laptop.run("cat >/home/ann/arm/sbin/decreed", input=struct.pack("<18sH44x", b"\x7fELF\2\1", EM_AARCH64), text=False)
        self.type("tar -cf arm.tar arm")
        self.three_commands("--tarball arm.tar web1 web2")
        self.assertEqual([h.run("test -e /usr/local/share/decree/arm", check=False).returncode for h in self.hosts], [1, 0])
