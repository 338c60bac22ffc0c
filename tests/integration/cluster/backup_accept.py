"""A store goes back by a restore, a disk snapshot or force-new-cluster, and its hosts do not."""

import json
import pathlib
import unittest

from backups_lab import await_states, hosts
from cluster import until
from history_store import Members
from site_lab import LIMIT_S, REFUSED, SiteLab

LIVE = "live = /live, /tls/live\nmin_keys = /live 0"


class OlderStores(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.members = Members(lab)
        lab.root("put", "/live/b", "b1")
        lab.write({"web/conf.d/app.conf": lab.service("app", "/web, /live", "live = /live"), "web/templates/app": 'old {{getv "/live/b"}}'})
        self.agent, _ = lab.join("web1", "web2", groups="web,db")
        lab.apply()

    def await_files(self, text):
        until(LIMIT_S, text, lambda: set(self.lab.files()) == {text}, 0.1)

    def restart(self):
        self.agent.stop()
        self.agent.start("--services-from-store")

    def lose(self, way, files):
        self.members.save(way)
        self.lab.write(files)
        self.lab.apply("--prune")
        self.members.go_back()
        await_states(self.lab.store, web1="held", web2="held")

    def check_hold(self, way):
        """The newer site reads a prefix that the older store denies."""
        lab = self.lab
        lab.root("put", "/tls/live", "t1")
        self.lose(way, {"values.yaml": "tls: {level: high}", "web/conf.d/app.conf": lab.service("app", "/tls, /live", LIVE),
                        "web/templates/app": '{{getv "/tls/level"}} {{getv "/tls/live"}} {{getv "/live/b"}}'})
        self.assertRegex(lab.run("status"), r"disk snapshot.*\n.*newer files: web1, web2\n.*decree backup accept")
        self.restart()
        lab.root("put", "/live/b", "b2")
        self.await_files("high t1 b2")
        await_states(lab.store, web1="held", web2="held")
        lab.write({"values.yaml": "tls: {level: top}"})
        self.assertEqual(lab.report("--strict")["untested"], [])
        self.assertEqual(set(lab.files()), {"top t1 b2"})
        self.assertNotIn("gone back", lab.run("status"))
        self.assertEqual([seen.count("old") for seen in lab.files("app.seen")], [1, 1])

    def test_a_restore_holds_the_hosts_until_an_apply(self):
        self.check_hold("backup")

    def test_a_disk_snapshot_holds_the_hosts_until_an_apply(self):
        self.check_hold("disk")

    def test_a_forced_cluster_holds_the_hosts_and_raises_the_fencing_tokens(self):
        self.members.grow()
        self.check_hold("force")
        self.assertGreater(int(self.lab.root("lock", "/l", "--", "printenv", "DECREE_LOCK_TOKEN").split()[-1]), 1_000_000_000)

    def test_the_stored_site_ends_the_hold_and_a_later_prune_holds_nobody(self):
        lab = self.lab
        self.lose("backup", {"values.yaml": "web: {a: two}"})
        lab.write({"values.yaml": "web:\n  a: one\n"})
        self.assertEqual([lab.report()["written"] for _ in range(2)], [True, False])
        lab.write({"web/conf.d/app.conf": None, "web/templates/app": None, "lb/conf.d/x.conf": lab.service("x"), "lb/templates/x": "x"})
        lab.apply("--prune")
        self.assertEqual([(host["state"], host["services"]) for host in hosts(lab.store).values()], [("ok", [])] * 2)

    def test_an_accept_removes_or_restores_the_files_of_the_lost_versions(self):
        lab = self.lab
        pathlib.Path(self.agent.dir, "extra").write_text("packaged")
        before = lab.snapshot()
        self.lose("disk", {"db/conf.d/extra.conf": lab.service("extra"), "db/templates/extra": "new",
                           "web/conf.d/app.conf": lab.service("app", "/live") + "mode = 0600\n"})
        self.assertEqual(sorted(json.loads(lab.run("backup", "accept", "-o", "json"))["groups"]), ["db", "web"])
        self.assertEqual(lab.snapshot(), before)
        self.assertEqual(json.loads(lab.run("backup", "accept", "-o", "json")), {"groups": []})

    def test_an_accept_that_fails_its_checks_changes_nothing(self):
        lab = self.lab
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("grep -s bad", f"grep -sf {lab.folder}/words"),
                   "web/templates/app": '{{getv "/web/a"}}'})
        lab.apply()
        self.lose("disk", {"values.yaml": "web: {a: two}", "../words": "one\n"})
        self.assertIn("all hosts keep their files", lab.run("backup", "accept", code=1))
        self.assertEqual(lab.files(), ["two", "two"])

    def test_a_refused_apply_does_not_revert_to_the_older_site(self):
        lab = self.lab
        self.lose("disk", {"web/templates/app": "new"})
        lab.write({"web/templates/app": "deadly"})
        for flags in (), ("--write-first",):
            said = lab.apply("--revert-on-refusal", *flags, code=REFUSED)
            self.assertEqual(lab.files(), ["new", "new"], said)

    def test_a_restart_keeps_the_newer_site(self):
        lab = self.lab
        lab.write({"web/conf.d/app.conf": lab.service("app", "/web, /live", f"restart = cd {lab.folder}/{{{{.host}}}} && cp app started")})
        lab.apply()
        self.lose("disk", {"web/templates/app": '{{getv "/web/a"}}', "values.yaml": "web: {a: two}"})
        lab.run("restart", "app")
        self.assertEqual(lab.files() + lab.files("started"), ["two"] * 4)

    def test_the_next_serial_is_above_a_lost_serial_from_a_fast_clock(self):
        lab, key = self.lab, "_decree/site/groups/web/serial"
        self.members.save("disk")
        self.restart()  # the old disk has the name of this host for its previous agent
        lab.root("put", key, json.dumps({**json.loads(lab.value(key)), "serial": 10 ** 14}))
        lab.write({"web/templates/app": "new"})
        lab.apply()
        self.await_files("new")
        self.members.go_back()
        await_states(lab.store, web1="held", web2="held")
        self.assertNotIn("is in use", self.agent.log())
        lab.apply()
        self.assertEqual(json.loads(lab.value(key))["serial"], 10 ** 14 + 2)

    def test_a_host_that_moves_to_another_cluster_takes_its_older_site(self):
        with SiteLab() as other:
            other.write({"web/conf.d/app.conf": self.lab.service("app")})
            token = other.store.token("--agent", "--group", "web")
            other.apply()
            self.lab.write({"web/templates/app": "new"})
            self.lab.apply()
            self.agent.stop()
            self.agent.start("--services-from-store", "--join", token)
            until(LIMIT_S, "the site of the other cluster", lambda: self.lab.files() == ["v1 one", "new"], 0.1)


if __name__ == "__main__":
    unittest.main()
