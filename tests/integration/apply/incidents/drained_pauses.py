"""`decree pause --drain` takes a host out for maintenance, and `decree unpause` lets it in when its services work."""

import json
import pathlib
import unittest

from cluster import until
from drain_lab import DrainLab
from site_folder import write_files
from site_lab import LIMIT_S, REFUSED


class DrainedPauses(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(DrainLab())
        self.lab.start("a", "b")
        self.agent = self.lab.agents[0]
        self.define("drain = 200ms")

    def define(self, more):
        """The service of a host fails while the file HOST.broken exists."""
        files = self.lab.noting("app", more=more)
        files["web/conf.d/app.conf"] = files["web/conf.d/app.conf"].replace(
            "; ! grep wrong", f"; test ! -e {self.lab.folder}/{{{{.host}}}}.broken && ! grep wrong")
        self.lab.write(files)
        self.lab.change("one")

    def head(self, host):
        return json.loads(self.lab.run("get", f"_decree/hosts/{host}", "--print-value-only").splitlines()[0])

    def test_the_host_stays_out_across_its_agent_and_returns_with_the_missed_version(self):
        self.assertIn("a: paused and drained", self.lab.run("pause", "a", "--drain", "-m", "disk"))
        self.lab.run("pause", "a", "-m", "a colleague's pause")
        self.agent.stop()
        self.assertEqual(self.lab.drained(), ["a"])
        pathlib.Path(self.lab.folder, "a.out").unlink()
        self.agent.start("--services-from-store", *self.lab.flags("a"))
        until(LIMIT_S, "a is out again", lambda: self.lab.drained() == ["a"])
        self.lab.change("two")

        self.lab.forget()
        self.lab.run("unpause", "a")
        self.assertEqual(self.lab.drained(), [])
        self.assertEqual(self.lab.notes("reload"), [("a", "two", ["a"])])
        self.assertEqual(self.lab.notes("verify")[-1], ("a", "two", ["a"]))

    def test_the_last_well_host_refuses_and_keeps_an_earlier_pause(self):
        self.lab.run("pause", "a", "-m", "incident")
        self.assertIn("no other host with this service is well", self.lab.run("pause", "b", "--drain", "-m", "disk", code=REFUSED))
        self.assertFalse(self.head("b")["pause"]["active"])
        self.lab.run("pause", "b", "-m", "incident")
        self.lab.run("pause", "b", "--drain", "-m", "disk", code=REFUSED)
        self.assertTrue(self.head("b")["pause"]["active"])
        self.assertEqual(self.lab.drained(), [])

    def test_a_local_service_without_permissions_names_its_grant_and_lets_the_site_drain(self):
        self.lab.run("role", "grant-permission", "_group:web", "read", "--prefix", "/local")
        self.agent.stop()
        for name in "local1", "local2":
            service = f"[service]\nreload = true\ndrain = 100ms\n[file f]\nsrc = f\ndest = {self.agent.dir}/{name}\nkeys = /{name}\n"
            write_files(pathlib.Path(self.agent.dir), {"templates/f": "text", f"conf.d/{name}.conf": service})
        self.agent.start("--services-from-store", *self.lab.flags("a"))
        remedy = "run: decree hosts grant a /local1/ && decree hosts grant a /local2/"
        until(LIMIT_S, "the agent names both grants", lambda: remedy in self.agent.log())

        self.lab.forget()
        self.lab.change("two")
        self.assertEqual(sorted(self.lab.notes("reload")), [("a", "two", ["a"]), ("b", "two", ["b"])])

    def test_a_host_that_maintenance_has_broken_stays_out_until_its_repair_or_by_force(self):
        broken = pathlib.Path(self.lab.folder, "a.broken")
        here = "--state-dir", f"{self.agent.dir}/state"
        for way_back in broken.unlink, lambda: self.lab.run("unpause", "a", "--force"):
            self.lab.run("pause", "--drain", "-m", "upgrade", *here)
            broken.touch()
            self.assertIn("app does not work", self.lab.run("unpause", *here, code=REFUSED))
            self.assertEqual(self.lab.drained(), ["a"])
            way_back()
            until(LIMIT_S, "a is back", lambda: self.lab.drained() == [])

    def test_a_service_that_failed_before_does_not_keep_the_host_out(self):
        pathlib.Path(self.lab.folder, "a.broken").touch()
        self.assertIn("untested: app failed already", self.lab.run("pause", "a", "--drain", "-m", "disk"))
        self.lab.run("unpause", "a")
        self.assertEqual(self.lab.drained(), [])

    def test_an_instance_leaves_the_catalog_unless_it_is_the_last(self):
        self.define(f"drain = 200ms\nannounce = app\nannounce_address = 127.0.0.1\nannounce_port = {self.lab.store.client_port}")
        until(LIMIT_S, "both instances pass", lambda: self.lab.healthy() == ["a", "b"])
        self.lab.run("pause", "a", "--drain", "-m", "disk")
        self.lab.run("pause", "b", "--drain", "-m", "disk", code=REFUSED)
        self.assertEqual(self.lab.healthy(), ["b"])
        self.lab.run("unpause", "a")
        until(LIMIT_S, "both instances pass", lambda: self.lab.healthy() == ["a", "b"])

    def test_a_put_during_the_maintenance_reaches_the_host_before_it_returns(self):
        self.lab.run("pause", "a", "--drain", "-m", "disk")
        self.lab.run("put", "/_host/a/web/a", "two")
        self.lab.forget()
        self.lab.run("unpause", "a")
        self.assertEqual((self.lab.notes("reload"), self.lab.drained()), ([("a", "two", ["a"])], []))

    def test_a_host_without_any_drain_refuses(self):
        self.define("")
        self.assertIn("option drain", self.lab.run("pause", "a", "--drain", "-m", "disk", code=REFUSED))
