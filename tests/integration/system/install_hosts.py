"""install-hosts, run by an ordinary user against servers that have only sshd, sudo and nginx."""

import json
import pathlib
import re
import shutil
import subprocess
import unittest

from releases import PREVIOUS, PREVIOUS_NUMBER, programs_of
from shipped_units import wait
from ssh_hosts import SshCase

# Notes its arguments. The call with the number in ~/kill-at loses its script, and then its own connection.
# The script leads the session, and the ssh of a tunnel has a process group of its own.
SSH = """#!/bin/sh
echo "$@" >>~/calls
if grep -qs 'This will' ~/said && [ "$(echo >>~/steps; wc -l <~/steps)" -ge "$(cat ~/kill-at)" ]; then
    session=$(cut -d' ' -f6 /proc/$$/stat)
    (sleep 0.05; kill -KILL -$session 0) &
fi
exec /usr/bin/ssh "$@"
"""
STATE = "find /usr/local/bin /usr/local/sbin /etc/decree -printf '%p %C@\\n'; pgrep -x decreed; pgrep -x decreed-agent; pgrep -x nginx"


class InstallHosts(SshCase):
    def begin(self, count):
        self.boot(count)
        self.type("mkdir -p new .local/bin; tar -xf decree-*.tar.gz -C new --strip-components=1")
        self.laptop.run("install /dev/stdin /home/ann/.local/bin/ssh", input=SSH)
        self.names = " ".join(host.name for host in self.hosts)
        return self.hosts

    def install(self, words, code=0):
        return self.type(f"new/install-hosts {words}", code)

    def expect_site(self, greeting, members):
        self.assertEqual(self.type("curl -sS " + " ".join(f"{h.name}:8080" for h in self.hosts)).splitlines(),
                         [f"{greeting} from {h.name}" for h in self.hosts])
        listed = json.loads(self.type("decree member list -o json"))["members"]
        self.assertEqual(sorted(m.get("name") for m in listed if not m.get("isLearner")), members.split())

    def states(self):
        return [host.run(f"set +e; {STATE}", check=False).stdout for host in self.hosts]

    def test_three_commands_give_a_live_site(self):
        web1, *_ = self.begin(4)
        said = self.install(f"--yes --name production --group web {self.names}") + self.type("decree init && decree apply --yes --strict")
        self.assertNotRegex(said, "downgrade|warning|note:")
        self.expect_site("hello", "web1 web2 web3")
        self.assertNotRegex(self.type("cat calls") + "".join(host.journal("-t sudo") for host in self.hosts), "decree-(member|agent|user)-")
        before = self.states(), self.type("cat .config/decree/credentials/own.crt")
        self.assertIn("Nothing to do", self.install(f"--name production --group web {self.names}"))
        self.assertEqual((self.states(), self.type("cat .config/decree/credentials/own.crt")), before)
        web1.run("systemctl stop decreed.socket decreed")
        self.assertIn("web1: the unit decreed is stopped", self.install(self.names))
        self.type("sed -i s/hello/again/ site/values.yaml; decree apply --yes")
        wait(web1, "curl -s localhost:8080 | grep again")
        self.expect_site("again", "web1 web2 web3")

    def test_a_third_host_makes_three_members(self):
        for host in self.begin(3):
            host.run("sed -i s/NOPASSWD:// /etc/sudoers.d/ann")
        typed = "printf 'sesame\\ny\\n' | script -qec 'new/install-hosts %s' /dev/null"
        self.assertRegex(self.type(typed % "web1 web2"), r"store: web1\s+make agents: web2")
        self.assertRegex(self.type(typed % f"--group db {self.names}"), r"run as root: web3\s")
        self.assertNotIn("web2", self.type("decree group show db"))
        self.type("decree group add web web3 && decree init && decree apply --yes --strict")
        self.expect_site("hello", "web1 web2 web3")

    def write_signed_site(self):
        self.type("new/bin/decree init; echo 'clusters = production' >>site/site.conf; cp .ssh/id_ed25519.pub site/signers")

    def pinned_hosts(self):
        fingerprint = self.type("ssh-keygen -l -f site/signers").split()[1]
        return [host.name for host in self.hosts if fingerprint in host.run("cat /var/lib/decree-agent/pin", check=False).stdout]

    def test_hosts_join_with_the_pin_of_a_site(self):
        web1, web2, _, web4 = self.begin(4)
        self.write_signed_site()
        for words, code, cause in (("--site site", 2, "needs --name"), ("--site new", 2, "the file signers"),
                                   ("--site site --name staging", 1, "only for production")):
            self.assertIn(cause, self.install(f"--yes {words} web1", code))
        web1.run("test ! -e /etc/decree")
        words = f"--yes --name production --site site {self.names}"
        self.assertRegex(self.install(words), r"signers of site: web2 web3 web4\n  leave unpinned .*: web1\n")
        self.assertEqual(self.pinned_hosts(), ["web2", "web3", "web4"])  # the store has never seen this key
        self.assertIn("Nothing to do", self.install(words))
        self.assertIn("Pinned from now on: web1.", self.type("decree apply --yes --strict"))
        self.expect_site("hello", "web1 web2 web3")

        self.type("cp -R site unsigned; rm unsigned/signers; sed -i s/hello/forged/ unsigned/values.yaml")
        self.assertIn("no signature covers", self.type("decree apply unsigned --yes --overwrite --write-first --no-plan", 6))
        wait(web1, "/usr/local/bin/decree hosts | grep '4 held'")
        self.expect_site("hello", "web1 web2 web3")

        self.type("mkdir site/edge; echo 'edge/on: yes' >site/edge/values.yaml; decree apply --yes --base 2")
        for host in web2, web4:
            self.assertIn("sudo decree pin", self.type(f"decree group add edge {host.name}"))
            wait(web1, f"/usr/local/bin/decree status | grep 'decree pin on: {host.name}'")
            self.assertIn("web, edge   (until now: web)", self.type(f"ssh {host.name} sudo decree pin --yes"))
        wait(web1, "/usr/local/bin/decree hosts >/tmp/hosts && grep '4 ok' /tmp/hosts && ! grep 'decree pin' /tmp/hosts")
        self.type("sed -i s/hello/again/ site/values.yaml; decree apply --yes --strict")
        self.expect_site("again", "web1 web2 web3")

    def test_a_signed_cluster_grows(self):
        web1, *_ = self.begin(3)
        self.write_signed_site()
        self.install("--yes --name production --site=site web1 web2")
        self.type("decree apply --yes --strict")
        web1.run("echo 'backup-hook = /usr/bin/true' >>/etc/decree/decree.conf; systemctl restart decreed")
        wait(web1, "/usr/local/bin/decree status")
        self.assertRegex(self.install(self.names, 1), "since --site is missing: web3\n.*backup-hook `/usr/bin/true`.*: web2 web3")
        self.type("cp -R site stale; ssh-keygen -q -t ed25519 -N '' -f former; cat former.pub >>stale/signers")
        self.assertIn("git pull", self.install(f"--yes --name production --site stale {self.names}", 1))
        self.install(f"--yes --name production --site site {self.names}")
        self.assertEqual(self.pinned_hosts(), ["web1", "web2", "web3"])
        self.hosts[2].run("grep '^backup-hook = /usr/bin/true' /etc/decree/decree.conf")
        wait(web1, "/usr/local/bin/decree hosts | grep '3 ok'")
        self.type("sed -i s/hello/again/ site/values.yaml; decree apply --yes --strict")
        self.expect_site("again", "web1 web2 web3")

    def test_a_killed_run_is_finished_by_the_next(self):
        """Each run is killed one step later than the last, and begins again with the first step after any progress."""
        self.begin(4)
        at, last_plan, n_kills = 1, "", 0
        while True:
            said = self.type(f"echo {at} >kill-at; rm -f steps; setsid -w new/install-hosts --yes {self.names} >said 2>&1; cat said; rm said")
            self.assertNotIn("install-hosts:", said)
            if "have joined" in said or "now have decree" in said or "Nothing to do" in said:
                break
            plan = re.findall("^  .*", said, re.M)
            at, last_plan, n_kills = at + 1 if plan == last_plan or at == 1 else 1, plan, n_kills + 1
        self.assertGreater(n_kills, 10)
        self.assertNotIn("tokens", self.type("decree token list -o json"))
        self.type("decree init && decree apply --yes --strict")
        self.expect_site("hello", "web1 web2 web3")

    def test_each_obstacle_is_named_before_any_change(self):
        web1, web2, web3 = self.begin(3)
        self.assertIn("Add --yes", self.install(self.names, 1))
        web2.run("nft 'add table inet t; add chain inet t c { type filter hook input priority 0; tcp dport 2380 drop; }'")
        self.assertRegex(self.install(f"--yes {self.names}", 1), "web1 cannot reach port 2380 of web2.* firewall")
        web3.run("install /dev/stdin /usr/local/bin/uname", input="#!/bin/sh\necho riscv64\n")
        self.assertRegex(self.install("--yes web1 127.0.0.1 web3 ann@web1", 1), "(?s)works: ssh 127.0.0.1.*web3 is riscv64.*both called web1")
        web1.run("test ! -e /etc/decree")
        for host in web1, web2:
            host.copy(self.tarball, "/tmp/")
            host.run("cd /tmp; tar -xf decree-*.gz; decree-*/install; /usr/local/bin/decree put /mine $(hostname)")
        self.assertIn("different clusters", self.install("--yes web1 web2", 1))
        web2.run("/usr/local/bin/decree get /mine | grep web2; /usr/local/bin/decree del /mine")
        self.assertIn("web2: has joined", self.install("--yes web1 web2"))
        self.assertIn("web1", self.type("decree get /mine"))
        web3.run("rm /usr/local/bin/uname")
        self.assertIn("you have a cluster already", self.install("--yes web3", 1))
        web3.run("test ! -e /etc/decree")

    def previous_tarball(self):
        """The installer of the previous release, with its programs and units."""
        programs, tree = pathlib.Path(programs_of(PREVIOUS)), self.folder / "old"
        source = programs.parents[2]
        for directory in "bin", "sbin", "lib/decree", "lib/systemd/system", "share/decree":
            (tree / directory).mkdir(parents=True)
        for file, place in ((programs / "decree", "bin"), (programs / "decreed", "sbin"), (programs / "decreed-agent", "sbin"),
                            (source / "packaging/tarball/install", "."), (source / "packaging/tarball/setup", "lib/decree"),
                            (source / "packaging/decree.conf", "share/decree")):
            shutil.copy(file, tree / place)
        for unit in source.glob("packaging/systemd/decree*.*"):
            (tree / "lib/systemd/system" / unit.name).write_text(re.sub(r"([=-])/usr/(s?bin|lib)/", r"\1/usr/local/\2/", unit.read_text()))
        subprocess.run("sed -i s/@GLIBC@/2.34/ old/lib/decree/setup; chmod +x old/install old/lib/decree/setup; tar -cf old.tar old",
                       shell=True, cwd=self.folder, check=True)
        return self.folder / "old.tar"

    def test_an_upgrade_reloads_nothing_and_needs_a_healthy_cluster(self):
        def run(host, script):
            return host.run(f"PATH=/usr/local/bin:/usr/local/sbin:$PATH; cd; {script}").stdout

        (web1, web2, web3, web4), old = self.begin(4), self.previous_tarball()
        for host in self.hosts:
            host.copy(old, "/root/")
            run(host, "tar -xf old.tar; old/install")
        run(web1, "echo 'services-from-store = yes' >>/etc/decree/decree.conf; systemctl restart decreed-agent")
        for host, flag in (web2, ""), (web3, ""), (web4, "--agent"):
            run(host, run(web1, f"decree token create --group web {flag}"))
        wait(web1, "/usr/local/bin/decree group add web web1 && /usr/local/bin/decree hosts | grep '4 hosts, 4 ok'")
        run(web1, "decree init site; decree apply site --yes --strict")
        self.laptop.copy(old, "/home/ann/")
        self.type("tar -xf old.tar; old/bin/" + run(web1, "decree token create --for ann --role root"))
        workers = [run(host, "pgrep -x nginx") for host in self.hosts]
        run(web3, "systemctl stop decreed.socket decreed")
        self.assertIn("not healthy", self.install("--yes web1 web2", 1))
        self.assertIn(PREVIOUS_NUMBER, run(web1, "decree version"))
        run(web3, "systemctl start decreed")
        wait(web1, "/usr/local/bin/decree status")
        self.assertRegex(self.install(f"--yes {self.names}"), "one at a time: web1 web2 web3\n.*web4\n  link")
        self.type("old/bin/decree status && decree status --to web2")
        wait(web1, f"/usr/local/bin/decree hosts >/tmp/hosts && ! grep -F {PREVIOUS_NUMBER} /tmp/hosts")
        self.assertEqual([run(host, "pgrep -x nginx") for host in self.hosts], workers)
        self.expect_site("hello", "web1 web2 web3")


if __name__ == "__main__":
    unittest.main()
