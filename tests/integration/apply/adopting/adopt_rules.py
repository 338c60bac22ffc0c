"""The rules of `decree adopt`: what it must not fetch, overwrite or publish."""

import json
import unittest

from shipped_units import wait
from systemd_fleet import FleetCase
from workstation import Workstation

ALL = "web1,web2,web3"
APPLY = "decree apply --yes --strict $(test ! -d site-secrets || echo --secrets site-secrets)"


class Rules(FleetCase):
    def setUp(self):
        self.type = Workstation(self, self.start_fleet(3)).type
        self.on_all("mkdir /etc/shop; cd /etc/shop; for name in a b c; do echo $name >$name; done")

    def on_all(self, script):
        return [host.run(script).stdout for host in self.hosts]

    def adopt(self, hosts=ALL, path="/etc/shop"):
        return json.loads(self.type(f"decree adopt {hosts}:{path} -o json"))

    def site(self):
        return self.type("grep -r '' site* | sort")

    def test_it_needs_each_named_host_and_names_the_others(self):
        web2 = self.hosts[1]
        web2.run("mv /etc/shop /etc/away")
        self.assertRegex(self.type(f"decree adopt {ALL}:/etc/shop", 2), "nothing is written: web2: cannot read /etc/shop")
        self.assertIn("are both the host web1", self.type("decree adopt web1,ann@web1:/etc/shop", 2))
        self.assertIn("is not HOSTS:PATH", self.type("decree adopt web1:etc", 2))
        self.type("test ! -e site")

        web2.run("mv /etc/away /etc/shop; echo of web2 >/etc/shop/a; echo own >/etc/shop/d")
        self.assertIn("warning: the group web also has web2, web3", self.type("decree adopt web1:/etc/shop"))
        self.type("echo edited >site/web/files/shop/b")
        report = self.adopt()
        self.assertEqual(([row["path"] for row in report["conflicts"]], report["unread"]), (["/etc/shop/b"], []))
        self.type(APPLY)
        self.assertEqual(self.on_all("cat /etc/shop/*"), ["a\nedited\nc\n", "of web2\nedited\nc\nown\n", "a\nedited\nc\n"])

    def test_the_files_go_to_the_group_of_their_hosts(self):
        self.decree("group add lb web2 web3; decree group remove web web3")
        self.assertIn("each of the groups", self.type("decree adopt web2:/etc/shop", 2))
        self.assertIn("no group has all", self.type("decree adopt web1,web3:/etc/shop", 2))
        self.type("test ! -e site")
        self.adopt("web2,web3")
        self.adopt("web2")
        self.assertEqual(self.type("ls -d site/*/conf.d/*"), "site/lb/conf.d/shop.conf\n")

    def test_only_the_adoption_names_an_empty_directory(self):
        self.on_all("mkdir /etc/shop/spare")
        self.assertIn("/etc/shop/spare: an empty directory", self.type(f"decree adopt {ALL}:/etc/shop"))
        self.assertNotIn("/etc/shop/spare", self.type(f"decree adopt {ALL}:/etc/shop"))
        self.assertIn("/etc/shop/spare", [row["path"] for row in self.adopt()["left_out"]])

    def test_a_fetch_keeps_templates_edits_and_the_live_version(self):
        web1, web2, web3 = self.hosts
        self.adopt()
        self.type("mkdir site/web/templates; echo c >site/web/templates/c;"
                  "printf '# mine\\n[file c]\\nsrc = c\\ndest = /etc/shop/c\\n' >>site/web/conf.d/shop.conf;" + APPLY)
        web3.run("systemctl stop decreed-agent")
        wait(web1, "decree hosts | grep 'web3.*silent'")
        self.type("echo newer >site/web/files/shop/a; decree apply --yes || true; echo unapplied >site/web/files/shop/b")
        web2.run("cd /etc/shop; echo edit >b; echo edit >c")
        before = self.site()
        report = self.adopt()
        self.assertEqual([row["host"] for row in report["skipped"]], ["web3"])
        self.assertEqual([(row["path"], row["hosts"]) for row in report["conflicts"]], [("/etc/shop/b", ["web2"])])
        self.assertIn("/etc/shop/c", [row["path"] for row in report["left_out"]])
        self.assertEqual((report["written"], self.site()), (False, before))

        self.first.run("systemctl stop decreed.socket decreed")
        self.assertIn("compares it with the live version", self.type(f"! decree adopt {ALL}:/etc/shop"))

    def test_access_rules_go_into_git_unless_they_have_a_password(self):
        self.on_all("cd /etc/sudoers.d; umask 337; echo 'nobody ALL=(ALL) NOPASSWD: /usr/bin/passwd' >team;"
                    "echo 'nobody ALL=(ALL) /usr/bin/mysql -phunter22' >backup; echo 'nobody ALL=(ALL) /bin/dump --password\\=hunter22' >dump")
        self.adopt(path="/etc/sudoers.d")
        self.assertEqual(self.type("ls site/web/files/*; ls site-secrets/private/web/*"), "ann\nteam\nbackup\ndump\n")
        self.type(f"sed -i s/passwd/id/ site/web/files/*/team; {APPLY}")
        self.assertEqual(self.on_all("sudo -l -U nobody /usr/bin/id; stat -c %a /etc/sudoers.d/team"), ["/usr/bin/id\n440\n"] * 3)

    def test_a_file_that_is_private_anywhere_stays_out_of_git(self):
        self.on_all("echo hunter22 >/etc/shop/key")
        self.hosts[0].run("chmod 600 /etc/shop/key; echo hunter33 >/etc/shop/key")
        self.assertEqual([row["path"] for row in self.adopt()["private"]], ["/etc/shop/key"])
        self.assertIn("it is a secret, so give it with --secrets", self.type("decree apply --yes", 6))
        self.type(APPLY)
        self.assertNotEqual(self.hosts[1].run("decree get /_host/web1/private/web/shop/key", check=False).returncode, 0)
        self.type("mv site-secrets elsewhere")
        self.hosts[1].run("echo hunter44 >/etc/shop/key")
        self.assertEqual([row["hosts"] for row in self.adopt()["differs"]], [["web2"]])
        self.type("! grep -r hunter site; decree apply --yes --secrets site-secrets")
        self.assertEqual(self.on_all("cat /etc/shop/key"), ["hunter33\n", "hunter44\n", "hunter22\n"])

    def test_a_single_new_file_is_judged_like_its_tree(self):
        web1, web2, _ = self.hosts
        self.decree("group remove web web2")
        self.on_all("cd /etc/shop; mkdir -m 700 private; echo 1 >private/old; echo '*' >.gitignore")
        web1.run("echo hunter22 | install -m 600 /dev/stdin /etc/shop/db")
        self.adopt()
        self.type(APPLY)
        web2.run("cd /etc/shop; echo hunter22 | tee db >private/new; rm a; mkdir a; echo 1 >a/inner")
        self.adopt("web2", "/etc/shop/private/new")
        self.assertIn("/etc/shop/a/inner", [row["path"] for row in self.adopt("web2")["left_out"]])
        self.type("! grep -r hunter site; test ! -e site/web/files/shop/.gitignore; test $(grep -r hunter site-secrets | wc -l) = 3")

    def test_a_fetch_leaves_a_host_alone_that_the_service_does_not_reach(self):
        self.adopt("web1,web2")
        self.type(f"sed -i '1a only_on = web1, web2' site/web/conf.d/shop.conf; {APPLY}")
        self.hosts[2].run("cd /etc/shop; rm a; echo own >b")
        self.assertFalse(self.adopt()["written"])

    def test_a_server_keeps_its_files_if_it_is_adopted_before_it_joins(self):
        web1, _, web3 = self.hosts
        self.decree("group remove web web3")
        self.adopt("web1,web2")
        self.type(f"sed 's/$/\\r/' site/web/conf.d/shop.conf | iconv -t utf-16 >saved; mv saved site/web/conf.d/shop.conf; {APPLY}")
        web3.run("cd /etc/shop; rm a; echo own >b; chmod 755 c")
        before = web3.run("ls -li --full-time /etc/shop").stdout
        self.adopt("web3")
        self.type(f"{APPLY}; decree group add web web3")
        wait(web1, "decree hosts web3 | grep '1 of 1 ok'")
        self.assertEqual(web3.run("ls -li --full-time /etc/shop").stdout, before)
        self.assertEqual(web1.run("cat /etc/shop/*").stdout, "a\nb\nc\n")

    def test_each_host_moves_its_own_crontab(self):
        web1, web2, web3 = self.hosts
        path = "/var/spool/cron/crontabs/billing"
        for host, line in (web1, "0 5 * * * touch one"), (web2, "0 6 * * * touch two\n0 7 * * * mysql -phunter22"):
            host.run("useradd -m billing; crontab -u billing -", input=f"* * * * * true\n{line}\n")
        self.on_all("echo '* * * * * root true' >/etc/cron.d/shop")
        self.assertIn("stays in cron: it runs each minute", self.type(f"decree adopt {ALL}:/etc/cron.d/shop --jobs; test ! -e site"))
        self.assertIn("do not overlap, and leave no process behind", self.type(f"decree adopt web1:{path} --jobs"))
        self.assertIn("skipped  web1", self.type(f"decree adopt web1,web2:{path} --jobs"))
        self.type(f"! grep -r hunter site; {APPLY}")
        for host, name in (web1, "one"), (web2, "two"):
            host.run(f"decree jobs cron-billing-{host.name}-touch --run; test -e /home/billing/{name}")
            self.assertRegex(host.run(f"cat {path}").stdout, rf"(?m)^\* \* \* \* \* true\n# Decree runs this.*touch {name}$")
        self.assertEqual([len(units.split()) for units in self.on_all("find /etc/systemd/system -maxdepth 1 -name 'cron-*.timer'")], [1, 1, 0])
        web3.run(f"test ! -e {path}")
        self.type("decree rollback 0 --yes")
        self.assertEqual(web2.run("crontab -u billing -l | grep -c '^[*0]'").stdout, "3\n")


if __name__ == "__main__":
    unittest.main()
