"""Setups with real apt and systemd: the example `shop`, and each trap of a package manager."""

import pathlib
import re
import textwrap
import unittest

from bare_fleet import LIMIT_S, BareFleet
from cluster import TOP, until
from transcripts import matches, transcript

EXAMPLE = pathlib.Path(TOP, "packaging/examples/shop")
APT = "[service]\nsetup = apt-get update\nsetup = apt-get install -y --no-upgrade "
SLOW = {"DEBIAN/postinst": "#!/bin/sh\necho begin >>/slow.log\nwhile [ -e /gate ]; do sleep 0.05; done\necho end >>/slow.log\n"}


def example(path):
    return (EXAMPLE / path).read_text("utf-8")


class Shop(BareFleet):
    def pages(self):
        return [self.operator.run(f"curl -s -m 10 -H 'Host: shop.example' {host.address}", check=False).stdout for host in self.hosts]

    def serving(self, version):
        return [f"{version} {host.name} shop" for host in self.hosts]

    def downloads(self, version):
        return self.operator.run(f"grep -c shop-{version} /srv/mirror/requests", check=False).stdout.strip()

    def test_from_bare_servers_through_releases(self):
        self.start_fleet(4)
        self.join(3)
        good, misspelt = (output for _, _, output in transcript("docs/guides/setup.md", r"\$"))
        self.write({str(path.relative_to(EXAMPLE)): path.read_text("utf-8") for path in EXAMPLE.rglob("*") if path.is_file()})
        self.write({"values.yaml": self.add_release("1.0")})
        said = self.decree("apply --yes --strict")
        self.assertTrue(matches(good, said), said)
        self.assertEqual(self.pages(), self.serving("1.0"))
        self.assertEqual(self.on_all("systemctl is-enabled nginx shop shop-cleanup.timer; stat -c %G /etc/shop/release"),
                         ["enabled\nenabled\nenabled\nshop"] * 3)
        self.hosts[0].run("decree jobs shop.shop-cleanup --run; test -e /var/lib/shop/cleaned")

        self.join(1)
        until(LIMIT_S, "the fourth host serves", lambda: self.pages() == self.serving("1.0"), 0.5)
        until(LIMIT_S, "all are well", lambda: "4 hosts, 4 ok" in self.operator.run("decree status", check=False).stdout, 0.5)

        started = self.on_all("systemctl show -p InvocationID shop")
        self.write({"values.yaml": self.add_release("2.0", status=500)})
        self.decree("apply --yes", code=6)
        self.assertEqual((self.downloads("2.0"), self.pages()), ("1", self.serving("1.0")))
        self.assertEqual(sum(a != b for a, b in zip(started, self.on_all("systemctl show -p InvocationID shop"))), 1)

        self.write({"values.yaml": self.add_release("1.0"), "conf.d/proxy.conf": example("conf.d/proxy.conf").replace("upgrade nginx", "upgrade ngnix")})
        said = self.decree("apply --yes", code=6)
        self.assertTrue(matches(misspelt + "…\n", said), said)
        self.assertEqual(sorted(self.on_all("grep -c ngnix /var/lib/decree-agent/setups/proxy.sh")), ["0", "0", "0", "1"])

        self.write({"values.yaml": self.add_release("3.0"), "conf.d/proxy.conf": example("conf.d/proxy.conf")})
        self.operator.run("touch /srv/mirror/shop-3.0.tar.gz.gate")
        self.start_apply()
        until(LIMIT_S, "the download begins", lambda: self.downloads("3.0") == "1", 0.2)
        self.assertEqual(self.pages(), self.serving("1.0"))
        self.operator.run("rm /srv/mirror/*.gate")
        self.assertIn("is live on 4 of 4 hosts", self.await_apply())
        self.assertEqual(self.pages(), self.serving("3.0"))
        self.operator.run("rm /srv/mirror/*.tar.gz")
        self.decree("rollback --yes")
        self.assertEqual(self.pages(), self.serving("1.0"))


class LateHost(BareFleet):
    def test_it_compares_files_whose_owner_and_directory_its_turn_will_create(self):
        self.start_fleet(2)
        self.join(2)
        self.write({"conf.d/app.conf": "[service]\nreload = true\n[file f]\ncopy = f\ndest = /etc/f\n", "files/f": "f"})
        self.decree("apply --yes")
        self.hosts[1].run("systemctl stop decreed-agent")
        self.write({"conf.d/users.conf": "[service]\nsetup = useradd app; useradd ann; mkdir /srv/app\n", "values.yaml": "users: {ann: x}\n",
                    "conf.d/app.conf": "[service]\nreload = true\n[file f]\ncopy = f\ndest = /etc/f\nowner = app\n"
                                       "[files each]\ncopy = f\neach = /users\ndest = /srv/app/{{.name}}\nowner = {{.name}}\n"})
        self.decree("apply --yes")
        self.hosts[1].run("systemctl start decreed-agent")
        until(LIMIT_S, "both hosts have the owners", lambda: self.on_all("stat -c %U /etc/f /srv/app/ann") == ["app\nann"] * 2, 0.2)
        self.assertRegex(self.hosts[1].journal("-u decreed-agent"), "(?s)takes a missed version.*runs its setup")


class TrapCase(BareFleet):
    def setUp(self):
        self.start_fleet(1)
        self.join(1)
        (self.host,) = self.hosts

    def read(self, path):
        return self.host.run(f"cat {path}", check=False).stdout

    def begin_slow_package(self, name):
        self.add_package(name, SLOW)
        self.host.run("touch /gate; rm -f /slow.log /successes")
        self.write({"conf.d/slow.conf": APT + name + "\nsetup = echo once >>/successes\n"})

    def finish_slow_package(self):
        self.assertEqual(self.read("/slow.log"), "begin\n")
        self.host.run("rm /gate")
        self.decree("apply --yes")
        self.assertEqual((self.read("/slow.log"), self.read("/successes")), ("begin\nend\n", "once\n"))
        self.assertEqual(self.host.run("dpkg --audit").stdout, "")


class Traps(TrapCase):
    def test_nothing_interrupts_dpkg(self):
        for n, (host, script) in enumerate((
                (self.operator, "systemctl kill -s INT apply"), (self.host, "systemctl restart decreed-agent"),
                (self.host, "systemctl kill -s KILL decreed-agent"), (self.host, "systemctl kill -s TERM decreed-agent"))):
            with self.subTest(script):
                self.begin_slow_package(f"slow{n}")
                self.start_apply()
                until(LIMIT_S, "dpkg works", lambda: self.read("/slow.log"), 0.1)
                host.run(script)
                self.host.run("systemctl start decreed-agent")
                until(LIMIT_S, "why shows it", lambda: "web1, slow: setup" in self.operator.run("decree why", check=False).stdout, 0.2)
                self.operator.run("systemctl kill -s INT apply", check=False)
                self.assertIn("slow: it has run there, or still runs", self.await_apply())
                self.finish_slow_package()

    def test_the_failure_of_another_service_interrupts_no_dpkg(self):
        self.write({"conf.d/other.conf": "[service]\nkeys = /other\nreload = true\nverify = test ! -e /broken\nverify_timeout = 1s\n"})
        self.decree("apply --yes")
        self.begin_slow_package("slow")
        self.write({"conf.d/z.conf": "[service]\nsetup = test ! -e /broken\n"})
        self.start_apply()
        until(LIMIT_S, "dpkg works", lambda: self.read("/slow.log"), 0.1)
        self.host.run("touch /broken; rm /gate")
        self.assertIn("Nothing is written", self.await_apply())
        self.host.run("rm /broken")
        self.decree("apply --yes")
        self.assertEqual((self.read("/slow.log"), self.read("/successes")), ("begin\nend\n", "once\n"))

    def test_two_services_and_another_apt_share_dpkg(self):
        self.add_package("slow", SLOW)
        for name in "one", "two":
            self.add_package(name, {f"usr/share/{name}": name})
            self.write({f"conf.d/{name}.conf": APT + name + "\n"})
        self.host.run("touch /gate; apt-get update; systemd-run -q apt-get install -y slow")
        until(LIMIT_S, "the other apt works", lambda: self.read("/slow.log"), 0.1)
        self.start_apply()
        until(LIMIT_S, "the setup waits", lambda: "Waiting for cache lock" in self.read("/var/lib/decree-agent/setups/one.log"), 0.2)
        self.host.run("rm /gate")
        self.assertIn("is live on 1 of 1", self.await_apply())
        self.assertEqual(self.read("/usr/share/one /usr/share/two"), "onetwo")

    def test_apt_asks_nothing_upgrades_nothing_and_keeps_a_changed_file(self):
        asks = {"DEBIAN/conffiles": "/etc/asks.conf\n", "etc/asks.conf": "of the package",
                "DEBIAN/templates": "Template: asks/name\nType: string\nDefault: usual\nDescription: Name?\n",
                "DEBIAN/postinst": '#!/bin/sh\n. /usr/share/debconf/confmodule\ndb_input critical asks/name; db_go; db_get asks/name; echo "$RET" >/answer\n'}
        self.add_package("asks", asks)
        self.host.write("/etc/asks.conf", "of the operator")
        self.host.write("/etc/apt/apt.conf.d/99restart", 'DPkg::Post-Invoke { "test x$NEEDRESTART_SUSPEND != x || touch /restarted"; };')
        self.write({"conf.d/asks.conf": APT + "asks\n"})
        self.decree("apply --yes")
        self.assertEqual((self.read("/answer"), self.read("/etc/asks.conf")), ("usual\n", "of the operator"))
        self.assertNotIn("debconf: ", self.read("/var/lib/decree-agent/setups/asks.log"))
        self.host.run("test ! -e /restarted")
        self.add_package("asks", asks, version="2")
        self.write({"conf.d/asks.conf": APT + "asks\nsetup = touch /again\n"})
        self.decree("apply --yes")
        self.assertEqual(self.host.run("ls /again; dpkg-query -W -f '${Version}' asks").stdout, "/again\n1")

    def test_a_rollback_leaves_the_package_with_its_own_file_and_its_daemon(self):
        self.write({"conf.d/z.conf": APT + "nginx\n", "files/types": "types {}\n",
                    "conf.d/a.conf": "[service]\ncheck = nginx -t -q\nreload = systemd:reload nginx\n"
                                     "[file types]\ncopy = types\ndest = /etc/nginx/mime.types\nowner = www-data\n"})
        self.decree("apply --yes")
        self.assertEqual(self.read("/etc/nginx/mime.types"), "types {}\n")
        self.assertIn("web1: z: it has run there", self.decree("rollback 0 --yes"))
        self.assertIn("text/html", self.read("/etc/nginx/mime.types"))
        self.assertEqual(self.host.show("nginx", "ActiveState"), "active")

    def test_the_turn_tests_what_the_plan_has_left_out(self):
        job = "[job report]\non = daily\nuser = reporter\nrun = /usr/local/bin/report\n"
        self.write({"conf.d/report.conf": job})
        self.assertRegex(self.decree("apply --yes", code=6), "no user 'reporter'.*setup")
        self.write({"conf.d/users.conf": "[service]\nsetup = id reporter || useradd reporter\n"})
        self.assertRegex(self.decree("apply --yes", code=6), "canary .*no program '/usr/local/bin/report'.*setup")
        self.write({"conf.d/users.conf": "[service]\nsetup = cp /bin/true /usr/local/bin/report\n",
                    "conf.d/tree.conf": "[tree t]\nsrc = t\ndest = /srv/t\nowner = reporter\ndir_group = late\n[file b]\ncopy = t/a\ndest = /srv/t/b\n",
                    "files/t/a": "a", "files/t/b": "b"})
        self.assertRegex(self.decree("apply --yes", code=6), "canary .*no group 'late'")
        self.write({"conf.d/users.conf": "[service]\nsetup = groupadd -f late\n"})
        self.decree("apply --yes")
        self.assertEqual(self.host.run("stat -c %U /srv/t/*; stat -c %G /srv/t").stdout.split(), ["reporter", "reporter", "late"])

    def test_a_unit_without_a_file_enables_and_starts_the_unit_of_a_package(self):
        units = {"plain.service": "[Service]\nExecStart=sleep infinity\n", "each@.service": "[Service]\nExecStart=sleep infinity\n",
                 "tick.timer": "[Timer]\nOnCalendar=daily\n", "tick.service": "[Service]\nExecStart=true\n"}
        self.add_package("units", {f"lib/systemd/system/{name}": text for name, text in units.items()})
        names = "plain.service each@one.service tick.timer"
        self.write({"conf.d/units.conf": "[unit plain.service]\n"})
        self.assertIn("with a setup", self.decree("apply --yes", code=6))
        self.write({"conf.d/units.conf": APT + "units\n" + "".join(f"[unit {name}]\n" for name in names.split())})
        said = self.decree("apply --yes")
        self.assertEqual(self.on_all(f"systemctl is-enabled {names} && systemctl is-active {names}")[0].split(), ["enabled"] * 3 + ["active"] * 3, said)
        self.decree("rollback 0 --yes")
        self.assertEqual(self.on_all(f"find /etc/systemd/system -path '*.wants/*' ! -name 'decree*'; systemctl is-active {names}")[0].split(), ["inactive"] * 3)
        for text, words in ("[unit each@.service]", "[unit app@1.service]"), ("[unit plain.service.d/a.conf]", "a drop-in needs its contents"):
            self.write({"conf.d/units.conf": text})
            self.assertIn(words, self.decree("check", code=2))

    def test_a_hook_gets_its_keys_outside_the_sandbox_and_outlives_a_restart(self):
        self.write({"conf.d/hook.conf": "[service]\nkeys = /flags\nshell = yes\n"
                                        "reload = touch /began; while [ -e /gate ]; do sleep 0.05; done; grep key $DECREE_CHANGED >>/usr/changes || true\n"})
        self.decree("apply --yes")
        self.host.run("touch /gate; rm /began")
        self.decree("put /flags/a old")
        until(LIMIT_S, "the hook runs", lambda: self.host.run("ls /began", check=False).stdout, 0.1)
        self.host.run("systemctl kill -s KILL decreed-agent")
        self.decree("put /flags/a new")
        until(LIMIT_S, "the next hook waits", lambda: "waits for the hook of the last agent" in self.host.journal("-u decreed-agent"), 0.2)
        self.host.run("rm /gate")
        self.decree("put /flags/a new --wait")
        self.assertEqual([line.split('"')[7] for line in self.read("/usr/changes").splitlines()], ["old", "new"])


class Guide(TrapCase):
    def block(self, word):
        blocks = re.findall(r"(?:^    .*\n(?:\n(?=    ))?)+", pathlib.Path(TOP, "docs/guides/setup.md").read_text("utf-8"), re.M)
        return textwrap.dedent(next(block for block in blocks if word in block))

    def test_a_repository_with_a_pin(self):
        for version in "1", "2":
            self.add_package("ticket", {"usr/share/ticket": version}, version)
        self.operator.run("cd /srv/mirror; dpkg-scanpackages -m . >Packages; touch key.asc")
        self.host.run(": >/etc/apt/sources.list; echo 'APT::Get::AllowUnauthenticated 1; Acquire::AllowInsecureRepositories 1;' >/etc/apt/apt.conf.d/unsigned")
        self.write({"conf.d/ticket.conf": self.block("Pin-Priority").replace("https://apt.example.com", self.mirror)})
        self.decree("apply --yes --strict")
        self.assertEqual(self.read("/usr/share/ticket"), "1")

    def test_users_from_values(self):
        self.write({"conf.d/users.conf": self.block("systemd-sysusers"), "templates/users.tmpl": self.block("range $name"),
                    "templates/key.tmpl": "{{.value.key}}\n", "values.yaml": self.block("ssh-ed25519") + "  bob: {uid: 2002, key: of-bob}\n"})
        self.decree("apply --yes --strict")
        self.assertRegex(self.host.run("getent passwd ann bob").stdout, ":2001:.*/home/ann:/bin/bash\n.*/home/bob:")
        self.assertIn("of-bob", self.read("/etc/ssh/authorized_keys/bob"))

    def test_a_setup_waits_for_another_update_and_download(self):
        self.add_package("one", {"usr/share/one": "one"})
        for n, lock in enumerate(("/var/lib/apt/lists/lock", "/var/cache/apt/archives/lock")):
            self.host.run(f"""systemd-run -q -u other{n} -p Type=notify -p NotifyAccess=all python3 -c 'import fcntl, os, time
f = open("{lock}", "w"); fcntl.lockf(f, fcntl.LOCK_EX); os.system("systemd-notify --ready"); time.sleep(900)'""")
            self.write({"conf.d/one.conf": APT + f"--reinstall one # {n}\n"})
            self.start_apply()
            until(LIMIT_S, "the setup waits", lambda: "waits for another apt" in self.read("/var/lib/decree-agent/setups/one.log"), 0.2)
            self.host.run(f"systemctl stop other{n}")
            self.assertIn("is live on 1 of 1", self.await_apply())

    def test_the_first_files_restart_the_daemon_of_the_package_also_on_a_retry_and_later_files_do_not(self):
        def service(name, more=""):
            return f"check = nginx -t -q\nreload = systemd:reload-or-restart nginx\n{more}[file f]\ncopy = {name}\ndest = /etc/nginx/sites-available/{name}\n"

        # A reload cannot move from all addresses to one.
        self.write({"conf.d/nginx.conf": APT + "nginx\n" + service("default", "verify = false\nverify_timeout = 1s\n"),
                    "files/default": "server { listen 127.0.0.1:80; return 200 shop; }\n"})
        self.assertIn("verify-failed", self.decree("apply --yes", code=6))
        self.assertIn("0.0.0.0:80", self.host.run("ss -Hltn").stdout)
        self.write({"conf.d/nginx.conf": APT + "nginx\n" + service("default")})
        self.decree("apply --yes --strict")
        self.assertRegex(self.host.run("ss -Hltn sport = :80").stdout, r"^LISTEN .* 127.0.0.1:80 .*\n$")
        started = self.host.show("nginx", "InvocationID")
        self.write({"conf.d/more.conf": "[service]\n" + service("more"), "files/more": "\n", "files/default": "server { listen 127.0.0.1:80; }\n"})
        self.decree("apply --yes --strict")
        self.assertEqual(self.host.show("nginx", "InvocationID"), started)


class Timeout(TrapCase):
    """An apply waits at least five minutes for a host."""

    def test_a_timeout_interrupts_no_dpkg(self):
        self.begin_slow_package("slow")
        self.assertRegex(self.decree("apply --yes", code=6), "(?s)timed out.*Its setup goes on.*--wait-timeout.*slow: it has run there")
        self.finish_slow_package()


if __name__ == "__main__":
    unittest.main()
