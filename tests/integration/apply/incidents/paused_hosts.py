"""`decree pause` keeps Decree off a host, by an order through the store or on the host itself."""

import json
import pathlib
import unittest

from apply_bakes_lab import FOR_EVER, SAID_NO, USAGE, BakeCase
from cluster import until
from secure_lab import flags
from site_lab import LIMIT_S, REFUSED

DENIED = 4


class Pauses(BakeCase):
    def host(self, name):
        return json.loads(self.lab.store.attempt("hosts", name, "-o", "json").stdout)["hosts"][0]

    def await_state(self, name, state):
        until(LIMIT_S, f"{name} is {state}", lambda: self.host(name)["state"] == state, 0.1)

    def on_host(self, name, *words, **more):
        return self.lab.run(*words, "--state-dir", f"{self.lab.folder}/{name}/state", **more)

    def restart_agent(self, agent):
        starts = agent.log().count("agent starts")
        agent.stop()
        agent.start("--services-from-store")
        until(LIMIT_S, "the agent runs", lambda: agent.log().count("agent starts") > starts)

    def test_an_edit_outlasts_an_apply_a_put_and_a_restart_of_the_agent(self):
        lab = self.lab
        self.begin("a", "b")
        lab.run("pause", "a", code=USAGE)
        self.assertIn("a: paused", lab.run("pause", "a", "-m", "incident 4711"))
        pathlib.Path(lab.folder, "a/app").write_text("by hand\n")
        named = r"a\b.*by root \(\S+@\S+\) since 20.* UTC: incident 4711"
        lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}\n', "web/conf.d/new.conf": lab.service("new"), "web/templates/new": "x"})
        lab.apply("--strict", code=REFUSED)
        told = lab.apply()
        self.assertRegex(told, "canary +b: passed")
        self.assertRegex(told, "paused +" + named)
        self.assertRegex(lab.run("put", "/web/a", "three", "--wait"), "paused +" + named)
        self.assertRegex(lab.run("hosts", code=SAID_NO), named)
        self.restart_agent(lab.agents[0])
        self.await_state("a", "paused")
        lab.run("put", "/web/a", "four", "--wait")
        self.assertEqual((lab.files(), lab.files("new"), lab.files("app.seen")[0]), (["by hand", "v2 four"], ["", "x"], "v1 one"))

        lab.run("unpause", "a")
        self.await_state("a", "ok")
        self.assertEqual((lab.files(), lab.files("new")), (["v2 four"] * 2, ["x"] * 2))
        self.assertEqual(lab.value("_decree/site/groups/web/pause/a"), None)

    def test_it_keeps_verifying_and_announcing_by_its_own_version(self):
        lab = self.lab
        a, _ = lab.join("a", "b")

        def write(port, word):
            lab.write({"web/templates/app": f"{word} {{{{stamp}}}}\n", "web/conf.d/app.conf": lab.service("app", more=(
                f"verify = grep -q '{word} {{{{stamp}}}}' {lab.folder}/{{{{.host}}}}/app\nverify_timeout = 1s\n"
                f"verify_interval = 1s\nsettle = 0\nannounce = app\nannounce_address = 127.0.0.1\nannounce_port = {port}\n"
                f"announce_check = tcp://127.0.0.1:{lab.store.client_port}"))})

        write(81, "old")
        lab.apply()
        lab.run("pause", "a", "-m", "why not")
        write(82, "new")
        lab.apply()
        self.restart_agent(a)
        good = pathlib.Path(a.dir, "app").read_text()
        pathlib.Path(a.dir, "app").write_text("broken")
        self.await_state("a", "down")
        self.assertIn("why not", self.host("a")["notes"][0])
        pathlib.Path(a.dir, "app").write_text(good)
        self.await_state("a", "paused")
        self.assertRegex(lab.root("catalog", "app"), r" a .* 81 +passing.*\n.* b .* 82 +passing")

    def test_root_of_the_host_needs_no_store(self):
        lab = self.lab
        self.begin("a", "b")
        lab.store.kill9()
        self.assertIn("This host is paused", self.on_host("a", "pause", "-m", "alone"))
        lab.agents[1].stop()
        self.assertIn("does not run", self.on_host("b", "pause", "-m", "asleep"))
        lab.store.up()
        lab.agents[1].start("--services-from-store")
        for name in "ab":
            self.await_state(name, "paused")
        lab.apply(code=7)  # the version reaches no host
        self.assertEqual(lab.files(), ["v1 one"] * 2)
        lab.run("unpause", "a")
        self.on_host("b", "unpause")
        self.wait_for_files(["v1 two"] * 2)

    def test_an_order_waits_for_a_silent_host_and_ends_after_its_time(self):
        lab = self.lab
        self.begin("a", "b")
        lab.agents[0].stop()
        self.assertRegex(lab.run("pause", "--group", "web", "-m", "all"), "b: paused\na: no agent runs")
        lab.run("put", "/web/a", "three")
        lab.agents[0].start("--services-from-store")
        self.await_state("a", "paused")
        self.assertEqual(lab.files(), ["v1 one"] * 2)
        self.on_host("a", "unpause")  # the older order is still in the store
        lab.run("pause", "b", "-m", "brief", "--for", "1s")
        self.wait_for_files(["v1 three"] * 2)
        self.restart_agent(lab.agents[0])
        lab.run("put", "/web/a", "four", "--wait", "--strict")

    def test_a_baking_canary_rolls_back_and_is_replaced(self):
        lab = self.lab
        self.begin("a", "b", "c")
        process = self.start_baking(FOR_EVER)
        lab.run("pause", "a", "-m", "look")
        self.assertEqual(lab.files()[0], "v1 one")
        self.wait_for_files(["v1 one", "v1 two", "v1 one"])
        process.terminate()
        self.assertRegex(self.end_of(process)[0], "a: paused: it is paused")

    def test_other_users_and_hosts_cannot_pause_a_host(self):
        lab = self.lab
        self.begin("a", "b")
        for user in lab.login("ann"), flags(lab.agents[1].credentials):
            self.assertIn("_deploy", lab.run("pause", "a", "-m", "x", user=user, code=DENIED))
        lab.run("pause", "nobody", "-m", "x", code=USAGE)
        lab.run("pause", "a", "-m", "x", user=lab.login("ci", "_deploy"))
        self.assertEqual([self.host(name)["state"] for name in "ab"], ["paused", "ok"])
        self.assertIn("decree_hosts_paused 1\n", lab.metrics())


if __name__ == "__main__":
    unittest.main()
