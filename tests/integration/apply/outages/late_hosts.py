"""A host that has missed a tested version takes it as the other hosts did."""

import itertools
import json
import os
import signal
import unittest

import held_versions_lab
from cluster import free_ports, until
from nginx_fleet import NGINX, NginxFleet
from site_lab import LIMIT_S, REFUSED


class LateHosts(held_versions_lab.HeldCase):
    def miss(self, *agents):
        for agent in agents:
            agent.stop()
        self.lab.apply()

    def wait_for_state(self, text):
        until(LIMIT_S, text, lambda: text in self.lab.store.attempt("hosts").stdout, 0.2)

    def fail_late(self):
        here = self.path("{{.host}}")
        _, late, other = self.serve("a", "b", "c", more=f"verify_timeout = 1s\nverify = ! grep -sf {here}/hates {here}/app")
        self.path("b/hates").write_text("v2.*c1")
        self.miss(late, other)
        late.start("--services-from-store")
        self.wait_for_state("verify-failed")
        return late, other

    def test_the_first_service_of_a_group_goes_with_the_rest(self):
        lab, here = self.lab, self.path("{{.host}}")
        _, late = lab.join("a", "b", groups="web,db")
        lab.write({"web/conf.d/app.conf": lab.service("app", more=f"verify_timeout = 1s\nverify = ! grep -sf {here}/hates {here}/app")})
        lab.apply()
        self.path("b/hates").write_text("v2")
        lab.write({"web/templates/app": "v2", "db/conf.d/new.conf": lab.service("new"), "db/templates/new": "new"})
        self.miss(late)
        late.start("--services-from-store")
        self.wait_for_state("verify-failed")
        self.assertEqual((lab.files(), self.path("a/new").exists(), self.path("b/new").exists()), (["v2", "v1 one"], True, False))

    def test_a_failure_holds_nobody_back_and_live_keys_flow_also_after_a_restart(self):
        lab = self.lab
        late, other = self.fail_late()
        self.assertIn("v2 one b1 c1", lab.run("why", "b"))
        other.start("--services-from-store")
        lab.join("d")
        self.restart(late)
        lab.root("put", "/backend", "b2")
        self.wait_for_files(["v2 one b2 c1", "v1 one b2 c1", "v2 one b2 c1", "v2 one b2 c1"])
        self.wait_for_state("verify-failed")
        self.assertNotIn("v2 one b2 c1", self.seen()[1])
        self.path("b/hates").unlink()
        self.assertIn("try again", lab.apply())
        self.assertEqual(lab.files(), ["v2 one b2 c1"] * 4)

    def test_it_tries_again_after_a_put(self):
        self.fail_late()
        self.lab.run("put", "/cert", "c2", "--wait")
        self.wait_for_files(["v2 one b1 c2"] * 2 + ["v1 one b1 c1"])

    def test_it_tries_again_when_a_live_key_has_failed_its_check(self):
        _, late = self.serve("a", "b")
        self.miss(late)
        self.lab.root("put", "/backend", "bad")
        late.start("--services-from-store")
        until(LIMIT_S, "it has failed", lambda: "it has its previous files" in late.log())
        self.lab.root("put", "/backend", "b2")
        self.wait_for_files(["v2 one b2 c1"] * 2)

    def test_an_earlier_put_is_no_reason_for_another_try(self):
        late, other = self.fail_late()
        late.stop()
        self.path("c/hates").write_text("v2.*c1")
        self.lab.run("put", "/cert", "deadly", "--wait", code=REFUSED)
        other.start("--services-from-store")
        until(LIMIT_S, "it has failed", lambda: "it has its previous files" in other.log())
        self.lab.root("put", "/backend", "b2")
        until(LIMIT_S, "live keys flow", lambda: self.seen()[2][-1] == "v1 one b2 c1")
        self.assertEqual(self.harmed("deadly"), ["a"])

    def test_a_further_version_that_changes_no_file_keeps_it_late(self):
        _, late = self.serve("a", "b")
        self.miss(late)
        self.lab.write({"values.yaml": "web: {a: one, unused: x}\n"})
        self.lab.apply()
        late.start("--services-from-store")
        self.wait_for_files(["v2 one b1 c1"] * 2)
        self.assertIn("takes a missed version", late.log())

    def test_it_tries_again_after_a_reload_of_its_agent(self):
        late, _ = self.fail_late()
        self.path("b/hates").unlink()
        late.process.send_signal(signal.SIGHUP)
        self.wait_for_files(["v2 one b1 c1"] * 2 + ["v1 one b1 c1"])

    def test_it_takes_no_held_put_with_or_without_the_history(self):
        lab = self.lab
        _, first, second = self.serve("a", "b", "c")
        self.miss(first, second)
        lab.run("put", "/cert", "deadly", "--wait", code=REFUSED)
        first.start("--services-from-store")
        self.wait_for_files(["v2 one b1 c1"] * 2 + ["v1 one b1 c1"])
        lab.root("compact", str(json.loads(lab.root("put", "/other", "x", "-o", "json"))["header"]["revision"]))
        second.start("--services-from-store")
        self.wait_for_files(["v2 one b1 c1"] * 3)
        lab.run("put", "/cert", "c2", "--wait")
        self.assertEqual((self.harmed("deadly"), lab.files()), (["a"], ["v2 one b1 c2"] * 3))

    def test_the_first_goes_alone_and_the_others_keep_the_pace(self):
        lab, steps = self.lab, self.path("steps")
        _, *late = self.serve(*"abcdef")
        lab.write({"web/conf.d/slow.conf": lab.service("slow", more="rollout = 2").replace(
            "reload = ", f"reload = echo 1 >>{steps}; sleep 2; echo -1 >>{steps}; "), "web/templates/slow": "x"})
        self.miss(*late)
        steps.unlink()
        for agent in late:
            agent.start("--services-from-store")
        self.wait_until_ok()
        at_work = list(itertools.accumulate(map(int, steps.read_text().split())))
        self.assertEqual((len(at_work), at_work[:2], max(at_work)), (10, [1, 0], 2))


@unittest.skipUnless(os.path.exists(NGINX), "nginx is not installed")
class Visitors(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(NginxFleet())
        for _ in range(2):
            self.late = self.lab.add_host()
            self.lab.visitors.admit(self.late)

    def write_pair(self, page, port):
        """The proxy and the page behind it are two services, and each is wrong without the other."""
        lab, here = self.lab, self.lab.folder + "/{{.host}}"
        lab.write_version(page, "new_value")
        commands = (lab.site / "web/conf.d/app.conf").read_text().split("announce")[0]
        behind = f"server {{ listen 127.0.0.{{{{hostname}}}}:{port}; return 200; }}\n    server {{"
        lab.write({"web/templates/app": (lab.site / "web/templates/app").read_text().replace("server {", behind),
                   "web/templates/proxy": f"location / {{ proxy_pass http://127.0.0.{{{{hostname}}}}:{port}; }}\n",
                   "web/conf.d/proxy.conf": f"{commands}[file proxy]\nsrc = proxy\ndest = {here}/proxy.included\nkeys = /web\n"})

    def test_two_services_that_depend_on_each_other_change_together_also_after_two_versions(self):
        lab = self.lab
        old_port, new_port = free_ports(2)
        self.write_pair("one", old_port)
        lab.apply()
        lab.run("pause", self.late, "-m", "a test")
        for page in "two", "three":
            self.write_pair(page, new_port)
            lab.apply()
        lab.run("unpause", self.late)
        lab.await_health("three")
        self.assertIn("takes a missed version", log := lab.agents[1].log())
        self.assertNotIn("previous files", log)

    def test_a_firewall_rule_does_not_lock_it_out(self):
        lab = self.lab
        if not lab.has_firewall:
            self.skipTest("needs nft and the permission to make networks")
        lab.write_version("one", "new_value")
        lab.apply()
        lab.run("pause", self.late, "-m", "a test")
        lab.write_version("two", "firewall")
        rules = (lab.site / "web/templates/wall").read_text()
        lab.write({"web/templates/wall": rules.replace("drop", f'{{{{if eq hostname "{self.late}"}}}}drop{{{{end}}}}')})
        lab.apply()
        lab.run("unpause", self.late)
        until(LIMIT_S, "it has rolled back", lambda: "no new connection" in lab.store.attempt("hosts").stdout, 0.5)
        self.assertEqual(lab.visitors.pages(), {"11": "two", self.late: "one"})
        self.assertIn("decree_", lab.metrics())
