"""The RPM and the .deb of packaging/build-portable, the Ansible role, and the example for cloud-init."""

import contextlib
import json
import pathlib
import re
import unittest

import packages_lab
import tarball_lab
from booted import Host, connect
from cluster import TOP, until
from outputs import must, run
from packages_lab import APT, LIMIT_S, UNITS, await_app, join_command
from shipped_units import wait
from tarball_lab import APPLY, INSTALL, REMOVE, SITE

# Debian's rpm has an empty database, which lacks even /bin/sh.
RPM = "rpm --nodeps --force-debian"
LEFTOVERS = "find /usr/bin /usr/sbin /usr/lib /usr/share /etc/systemd -maxdepth 4 -name '*decree*'"


def hold_package_lock(host):
    """As unattended-upgrades does, until the unit `upgrades` is stopped."""
    host.write("/tmp/hold", "import fcntl, signal\nlock = open('/var/lib/dpkg/lock-frontend', 'w')\n"
                            "fcntl.lockf(lock, fcntl.LOCK_EX)\nopen('/tmp/held', 'w')\nsignal.pause()\n")
    host.run("systemd-run --unit=upgrades /usr/bin/python3 /tmp/hold")
    wait(host, "test -e /tmp/held")


class Portable(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        tarball_lab.build(cls)
        cls.rpm, cls.deb = cls.build("1")
        cls.next_rpm, cls.next_deb = cls.build("2")

    @classmethod
    def build(cls, release, folder=None):
        return must(f"{TOP}/packaging/build-portable", "--release", release, cls.tarball,
                    cls.folder / (folder or release)).split()[-2:]

    @contextlib.contextmanager
    def check_life(self, first, second, install, remove):
        with Host("a") as a, Host("b") as b:
            connect(a, b)
            for host in a, b:
                host.run("rm -f /var/lib/man-db/auto-update")
                host.copy(first, "/tmp/1/")
                host.copy(second, "/tmp/2/")
                host.run(install % 1)
            a.run("test -s /etc/decree/store-started; /usr/lib/decree/setup decree-dns;"
                  "test -e /etc/decree/decree-dns.conf; systemctl is-active decree-backup.timer; decree backup save")
            self.assertIn("also after a reboot", b.run(join_command(a, "--agent --group web")).stdout)
            a.run(SITE + APPLY % "hello")
            await_app(b, "hello")

            pids = a.show(UNITS, "MainPID").split()
            a.run("echo '# mine' >>/etc/decree/decree.conf; systemctl disable --now decree-backup.timer")
            for host in a, b:
                host.run(install % 2)
            self.assertFalse({"0", *pids} & set(a.show(UNITS, "MainPID").split()))
            self.assertEqual([b.show("decreed", "ActiveState"), a.show("decree-backup.timer", "ActiveState")], 2 * ["inactive"])
            a.run(APPLY % "again")
            await_app(b, "again")

            a.run(f"{remove}; grep mine /etc/decree/decree.conf; test ! -e /usr/lib/decree")
            self.assertEqual(a.run("systemctl list-units --no-legend --state=active 'decree*'").stdout, "")
            a.copy(self.tarball, "/tmp/")
            a.run(f"{install % 2}; decree get /web/greeting | grep again; systemctl is-enabled {UNITS}")
            self.assertIn("Upgrade the package", a.run(INSTALL, check=False).stderr)
            yield a

    def test_the_rpm_installs_upgrades_and_removes(self):
        install = f"{RPM} -U /tmp/%d/*.rpm"
        with self.check_life(self.rpm, self.next_rpm, install, f"{RPM} -e decreed") as host:
            host.run(f"rpm -V --nodeps decreed; {RPM} -e decreed")
            self.assertEqual(host.run(LEFTOVERS).stdout, "")
            self.assertIn(REMOVE, host.run(f"{INSTALL}; ! {install % 1}").stderr)

    def test_the_deb_installs_upgrades_and_removes(self):
        with self.check_life(self.deb, self.next_deb, f"{APT} install /tmp/%d/*.deb", f"{APT} remove decreed") as host:
            host.run(f"test -z \"$(dpkg -V decreed)\"; {APT} purge decreed; test ! -e /etc/decree -a -d /var/lib/decree/wal")
            self.assertEqual(host.run(LEFTOVERS).stdout, "")
            host.run(f"{APT} install /tmp/1/*.deb; echo decreed decreed/purge-data boolean true | debconf-set-selections;"
                     f"{APT} purge decreed; test ! -e /var/lib/decree")

    def test_the_deb_takes_the_place_of_debians_packages(self):
        with Host() as host:
            packages_lab.bring(host, pathlib.Path(self.debs).glob("*_*.deb"))
            host.copy(self.deb, "/tmp/1/")
            host.run(f"{APT} install {packages_lab.BOTH}; decree put /a kept; {APT} install /tmp/1/*.deb;"
                     f"decree get /a | grep kept; systemctl is-enabled {UNITS};"
                     "grep /usr/lib/decree/libuv /proc/$(systemctl show --value -p MainPID decreed)/maps")

    def test_the_same_tarball_gives_the_same_packages(self):
        for first, second in zip((self.rpm, self.deb), self.build("1", "again")):
            must("cmp", first, second)

    def play(self, host, token, check=True, flags="", **variables):
        """Returns the output of Ansible."""
        host.write("/tmp/play.yml", json.dumps([{"hosts": "localhost", "roles": ["decree"], "vars": {
            "decree_packages": [f"/tmp/{pathlib.Path(self.deb).name}"], "decree_token": token,
            "decree_flags": ["--labels", "zone=a"], "ansible_python_interpreter": "/usr/bin/python3", **variables}}]))
        return host.run(f"umask 077; ANSIBLE_ROLES_PATH=/tmp/roles ansible-playbook {flags} /tmp/play.yml", check=check).stdout

    def test_the_role_turns_a_bare_host_into_an_agent_and_then_into_a_member(self):
        with Host("a") as a, Host("b") as b, Host("c") as c:
            connect(a, b, c)
            for host in a, b, c:
                host.run("rm -rf /etc/apt/sources.list* /var/lib/man-db/auto-update")
                host.copy(self.deb, "/tmp/")
            a.run(f"{APT} install /tmp/*.deb")
            roles = a.run("tar -c -C /usr/share/decree/ansible roles", text=False, input=b"").stdout
            for host in b, c:
                host.run("tar -x -C /tmp", text=False, input=roles)
            token = join_command(a, "--agent --group web").split()[-1]
            a.run(SITE + APPLY % "hello")

            self.assertIn("Set decree_packages", self.play(b, "", check=False))
            self.assertIn("failed=0", self.play(b, token, flags="--check"))
            a.run("systemctl stop decreed")
            hold_package_lock(b)
            self.assertIn("RETRYING: [localhost]: Install", self.play(b, token, check=False, decree_retries=1))
            b.run("systemctl stop upgrades")
            self.assertRegex(self.play(b, token, check=False, decree_retries=1), "(?s)RETRYING.*Join.*cannot reach the store")
            a.run("systemctl start decreed")
            self.assertNotIn(token, self.play(b, token, flags="-v") + b.journal())
            await_app(b, "hello")
            self.assertEqual(b.run("find /var/lib/decree -name wal").stdout, "")
            a.run(f"decree token revoke {token}")
            pid = b.show("decreed-agent", "MainPID")
            self.assertIn("changed=0", self.play(b, token))
            self.assertEqual(b.show("decreed-agent", "MainPID"), pid)
            self.assertIn("were not saved", self.play(b, token, decree_services_from_store=False))
            self.play(b, join_command(a, "--agent").split()[-1], decree_services_from_store=False)
            b.run("grep -x 'services-from-store = no' /etc/decree/decree.conf")

            self.assertIn("has not joined", self.play(c, token, check=False))
            member = join_command(a, "--group web").split()[-1]
            self.play(c, member)
            await_app(c, "hello")
            self.assertEqual(c.run("find /var/lib/decree -path '*replaced*'").stdout, "")
            self.assertIn("changed=0", self.play(c, member))
            until(LIMIT_S, "two members", lambda: len(a.run("decree member list").stdout.splitlines()) == 2, 0.1)

    def test_the_commands_of_the_example_for_cloud_init_join_a_host(self):
        example = json.loads(must("/usr/bin/python3", "-c", "import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)",
                                  input=pathlib.Path(TOP, "packaging/cloud-init.yaml").read_text()))
        with Host("a") as a, Host("b") as b:
            connect(a, b)
            for host in a, b:
                host.run("rm -rf /etc/apt/sources.list* /var/lib/man-db/auto-update")
                host.copy(self.deb, "/tmp/decree.deb")
            a.run(f"{APT} install /tmp/decree.deb")
            token = join_command(a, "--agent --group web").split()[-1]
            a.run(SITE + APPLY % "hello")
            for file in example["write_files"]:
                b.write(file["path"], file["content"].replace("decree-agent-TOKEN", token))
            b.write("/tmp/runcmd", re.sub(r"https://\S+", "file:///tmp/late.deb", "\n".join(example["runcmd"])))
            a.run("systemctl stop decreed")
            hold_package_lock(b)
            b.run("sh /tmp/runcmd >/tmp/log 2>&1 &")
            for obstacle, host, remedy in (("curl:", b, "mv /tmp/decree.deb /tmp/late.deb"),
                                           ("Could not get lock", b, "systemctl stop upgrades"),
                                           ("has not joined: .*Connection refused", a, "systemctl start decreed")):
                wait(b, f"grep '{obstacle}' /tmp/log")
                host.run(remedy)
            await_app(b, "hello")
            self.assertEqual(b.run("find /var/lib/decree -name wal").stdout, "")

    def test_cloud_init_accepts_the_example(self):
        """Only its check of a file runs, without a network."""
        if run("apt-get", "download", "cloud-init", cwd=self.folder).returncode != 0:
            self.skipTest("needs Debian's package cloud-init: run apt-get update")
        top, example = self.folder / "cloud-init", pathlib.Path(TOP, "packaging/cloud-init.yaml")
        must("dpkg-deb", "-x", *self.folder.glob("cloud-init_*.deb"), top)
        (top / "wrong.yaml").write_text(example.read_text().replace("permissions:", "permission:"))
        codes = [run("unshare", "--net", "/usr/bin/python3", top / "usr/bin/cloud-init", "schema", "--config-file", file,
                     env={"PYTHONPATH": f"{top}/usr/lib/python3/dist-packages", "PATH": "/usr/bin"}).returncode
                 for file in (example, top / "wrong.yaml")]
        self.assertEqual(codes, [0, 1])
