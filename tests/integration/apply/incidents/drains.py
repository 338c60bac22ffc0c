"""When a host is out of its balancers."""

import json
import pathlib
import unittest

from cluster import until
from drain_lab import DrainLab
from secure_lab import Agent
from site_folder import write_files
from site_lab import LIMIT_S, REFUSED, SiteLab


class WholeHosts(unittest.TestCase):
    def start(self, *names, **options):
        lab = self.enterContext(DrainLab())
        lab.start(*names)
        lab.write(lab.noting("app", **options))
        self.assertNotIn("not drained", lab.change("one"))
        return lab

    def expect_each_reload_alone(self, lab, value, hosts):
        self.assertEqual(sorted(n for n in lab.notes("reload") if n[1] == value), [(host, value, [host]) for host in hosts])
        until(LIMIT_S, "all hosts are in", lambda: not lab.drained())

    def test_each_kind_of_change_takes_one_host_out_at_a_time(self):
        lab = self.start("a", "b", "c", more="drain = 300ms\nrestart = true")
        self.assertNotIn("not drained", lab.change("two"))
        self.expect_each_reload_alone(lab, "two", "abc")
        for host in "abc":  # the first and the second verify
            self.assertEqual([n[2] for n in lab.notes("verify") if n[:2] == (host, "two")][:2], [[host], [host]])
        lab.forget()
        lab.run("rollback", "1")
        self.expect_each_reload_alone(lab, "one", "abc")
        lab.forget()
        lab.run("put", "/web/a", "put", "--wait")
        self.expect_each_reload_alone(lab, "put", "abc")
        lab.forget()
        lab.run("restart", "app")
        self.assertLessEqual({(host, (host,)) for host in "abc"}, {(n[0], tuple(n[2])) for n in lab.notes("verify")})

    def test_a_host_is_out_while_it_fails_and_while_it_rolls_back(self):
        lab = self.start("a", "b", "c")
        lab.write({"hosts/c.yaml": "web: {a: wrong}\n"})
        lab.change("two", code=REFUSED)
        self.assertEqual([n for n in lab.notes("reload") if n[0] not in n[2]], [])
        self.assertIn(("c", "one"), [n[:2] for n in lab.notes("reload")])
        self.assertEqual({"c" in n[2] for n in lab.notes("verify") if n[1] == "wrong"}, {True})
        self.assertEqual((lab.files(), lab.drained()), (["one"] * 3, []))

    def test_hosts_that_have_passed_drain_again_for_a_failed_gate(self):
        lab = self.start("a", "b")
        lab.write({"values.yaml": "web: {a: two, b: one}\n"})
        lab.forget()
        lab.apply("--gate", "false", code=REFUSED)
        canary = lab.notes("reload")[0][0]
        self.assertEqual(lab.notes("reload"), [(canary, "two", [canary]), (canary, "one", [canary])])

    def test_a_service_without_a_drain_waits_for_its_neighbour(self):
        lab = self.start("a", "b")
        lab.write(lab.noting("proxy", key="b", more=""))
        lab.apply()
        lab.change("two", b="two")
        self.assertEqual(sorted(lab.notes("reload", "proxy")), [("a", "two", ["a"]), ("b", "two", ["b"])])

    def test_the_last_well_host_stays_in_and_the_plan_says_so(self):
        lab = self.start("a", "b")
        lab.run("pause", "b", "-m", "test")
        lab.write({"values.yaml": "web: {a: two, b: one}\n"})
        line = "untested app on a: not drained, since no other host with this service is well\n"
        self.assertIn(line, lab.run("plan", str(lab.site), "--yes"))
        self.assertEqual(lab.change("two").count(line), 1)
        self.assertEqual(lab.notes("reload"), [("a", "two", [])])
        lab.forget()
        lab.run("unpause", "b")
        until(LIMIT_S, "the late host has the version", lambda: lab.files() == ["two", "two"] and lab.notes("reload"))
        self.expect_each_reload_alone(lab, "two", "b")

    def test_a_file_that_cannot_be_made_fails_the_plan_but_no_rollback(self):
        lab = self.start("a", "b")
        lab.change("two")
        until(LIMIT_S, "all hosts are in", lambda: not lab.drained())
        pathlib.Path(lab.folder, "a.out").mkdir()
        self.assertRegex(lab.change("three", code=REFUSED), r"cannot leave its balancers.*cannot create .*a.out: Is a directory")
        self.assertEqual(lab.notes("reload"), [])
        self.assertRegex(lab.run("rollback", "1"), r"untested app on a: not drained, since cannot create .*out: Is a directory")

    def test_the_second_host_waits_until_the_first_serves(self):
        lab = self.start("a", "b", more="drain = 1s")
        self.assertRegex(lab.change("two"), r"waiting  (a .* when b|b .* when a) serves again")
        self.expect_each_reload_alone(lab, "two", "ab")

    def test_a_put_beside_an_apply_leaves_a_host_in(self):
        lab = self.start("a", "b")
        lab.write(lab.noting("proxy", key="c") | {"values.yaml": "web: {a: one, b: one}\n"})
        lab.run("put", "/web/c", "one")
        lab.apply()
        lab.run("put", "/web/c", "put")
        until(LIMIT_S, "the put drains a host", lab.drained)
        self.assertNotIn("not drained", lab.change("two"))
        until(LIMIT_S, "the put has arrived", lambda: lab.files("proxy") == ["put", "put"] and not lab.drained())
        reloads = lab.notes("reload") + lab.notes("reload", "proxy")
        self.assertEqual([note for note in reloads if note[2] != [note[0]]], [])

    def test_a_host_with_another_dead_service_is_no_substitute(self):
        lab = self.start("a", "b")
        lab.write({"web/templates/proxy": "proxy\n",
                   "web/conf.d/proxy.conf": f"[service]\nreload = true\nverify = test ! -e {lab.folder}/{{{{.host}}}}.dead\nverify_timeout = 2s\n"
                                            f"drain = 300ms\n[file main]\nsrc = proxy\ndest = {lab.folder}/{{{{.host}}}}/proxy\n"})
        lab.apply()
        pathlib.Path(lab.folder, "b.dead").touch()
        until(LIMIT_S, "b has failed a test", lambda: "serves" not in lab.root("get", "_decree/turns/_group/web/.drains/b"))
        line = "untested app on a: not drained, since no other host with this service is well\n"
        self.assertIn(line, lab.change("two"))
        self.assertIn(line, lab.run("put", "/web/a", "put", "--wait"))
        self.assertEqual([note for note in lab.notes("reload") if note[0] == "a"], [("a", "two", []), ("a", "put", [])])

    def test_a_forced_rollback_drains_no_host(self):
        lab = self.start("a", "b")
        lab.change("two")
        lab.forget()
        self.assertIn("untested app on a, b: not drained, since the rollback has --write-first", lab.run("rollback", "1", "--write-first"))
        self.assertEqual(sorted(lab.notes("reload")), [("a", "one", []), ("b", "one", [])])

    def test_a_new_host_is_out_until_its_services_have_passed(self):
        lab = self.start("a", "b")
        lab.write({"web/templates/slow": "slow\n",
                   "web/conf.d/slow.conf": f"[service]\nshell = yes\nreload = while [ -e {lab.folder}/hold ]; do sleep 0.05; done\ndrain = 300ms\n"
                                           f"[file main]\nsrc = slow\ndest = {lab.folder}/{{{{.host}}}}/slow\n"})
        lab.apply()
        hold = pathlib.Path(lab.folder, "hold")
        hold.touch()
        lab.start("c")
        until(LIMIT_S, "its first service has reloaded", lambda: ("c", "one", ["c"]) in lab.notes("reload"))
        until(LIMIT_S, "the host says why it is out", lambda: "it is new, and slow has yet to pass" in lab.run("hosts", "c", code=(0, 1, 6, 7)))
        self.assertEqual(lab.drained(), ["c"])
        hold.unlink()
        until(LIMIT_S, "it is in", lambda: not lab.drained())

    def test_a_new_host_enters_although_a_put_is_held(self):
        lab = self.start("a", "b")
        lab.write({"web/templates/slow": "slow\n",
                   "web/conf.d/slow.conf": f"[service]\nshell = yes\nreload = while [ -e {lab.folder}/hold ]; do sleep 0.05; done\ndrain = 300ms\n"
                                           f"[file main]\nsrc = slow\ndest = {lab.folder}/{{{{.host}}}}/slow\n"})
        lab.apply()
        lab.run("put", "/web/a", "wrong", "--wait", code=REFUSED)
        hold = pathlib.Path(lab.folder, "hold")
        hold.touch()
        lab.start("c")
        until(LIMIT_S, "it has the accepted value, and is held", lambda: "app: held" in lab.run("hosts", "c", code=(0, 1, 6, 7)))
        hold.unlink()
        until(LIMIT_S, "it is in", lambda: not lab.drained())

    def test_a_pause_a_stop_and_a_kill_leave_no_host_out(self):
        def interrupt(how):
            """A returned host would need twice this drain until it serves, so each way gets new hosts."""
            with DrainLab() as lab:
                lab.start("a", "b")
                lab.write(lab.noting("app", more=""))
                lab.change("one")
                lab.write(lab.noting("app", more="drain = 10m") | {"values.yaml": "web: {a: two, b: one}\n"})
                process = lab.start_apply("--yes")
                agent = next(a for a in lab.agents if a.name == until(LIMIT_S, "a host is out", lab.drained)[0])
                until(LIMIT_S, "the host shows as out", lambda: f"{agent.name} " in next((
                    line for line in lab.run("hosts", code=(0, 1, 6, 7)).splitlines() if "out of its balancers" in line), ""))
                how(lab, agent)
                until(LIMIT_S, "the host is in again", lambda: agent.name not in lab.drained())
                lab.kill_apply(process)

        def kill(lab, agent):
            agent.process.kill()
            agent.process.wait()
            agent.start("--services-from-store", *lab.flags(agent.name))

        interrupt(lambda lab, agent: lab.run("pause", agent.name, "-m", "test"))
        interrupt(lambda _, agent: agent.stop())
        interrupt(kill)

    def test_local_services_drain_too(self):
        lab = self.enterContext(DrainLab())
        lab.root("put", "/web/a", "one")
        lab.forget()
        # Hosts share a rollout only if their local services are equal, so the commands take the name from the agent's flags.
        files = lab.noting("app", host=r"$(grep -zo '[a-z]\.out$' /proc/$PPID/cmdline | head -c 1)")
        token = lab.root("token", "create", "--agent", "--read", "/web/").split()[-1]
        for name in "xy":
            agent = Agent(lab, name)
            write_files(pathlib.Path(agent.dir), {path.removeprefix("web/"): text for path, text in files.items()})
            agent.start("--join", token, *lab.flags(name))
        until(LIMIT_S, "both hosts have their files", lambda: len(lab.notes("verify")) >= 4)
        lab.run("put", "/web/a", "settled", "--wait")
        lab.run("put", "/web/a", "two", "--wait")
        self.expect_each_reload_alone(lab, "two", "xy")


class Instances(unittest.TestCase):
    def start(self, *names):
        lab = self.enterContext(DrainLab())
        lab.start(*names)
        self.announce = f"announce = shop\nannounce_address = 127.0.0.1\nannounce_port = {lab.store.client_port}\n"
        lab.write(lab.noting("app", more=self.announce + "drain = 300ms"))
        lab.change("one")
        until(LIMIT_S, "all instances are healthy", lambda: lab.healthy() == list(names))
        return lab

    def test_the_last_instance_and_a_paused_proxy_are_named_in_the_plan(self):
        lab = self.start("a")
        lab.join("p", groups="lb")
        lab.write({"lb/conf.d/proxy.conf": f"[file main]\nsrc = proxy\ndest = {lab.folder}/proxy\n",
                   "lb/templates/proxy": '{{range service "shop"}}{{.Node}}{{end}}\n'})
        lab.apply()
        lab.run("pause", "p", "-m", "test")
        lab.write({"values.yaml": "web: {a: two, b: one}\n"})
        report = json.loads(lab.run("plan", str(lab.site), "--yes", "-o", "json"))
        self.assertEqual([(row["hosts"], row["reason"]) for row in report["unproven"]], [
            (["a"], "not drained, since it is the last healthy instance"),
            (["p"], "it is paused, so it goes on sending requests to drained instances of shop")])
        self.assertEqual(lab.apply().count("not drained"), 1)

    def test_a_whole_host_withholds_its_instances(self):
        lab = self.start("a", "b")
        lab.write(lab.noting("cache", key="b"))
        lab.apply()
        lab.write(lab.noting("cache", key="b", more="drain = 10m") | {"values.yaml": "web: {a: one, b: two}\n"})
        process = lab.start_apply("--yes")
        out = until(LIMIT_S, "a host is out", lab.drained)
        until(LIMIT_S, "its instance has left", lambda: sorted(lab.healthy() + out) == ["a", "b"])
        lab.kill_apply(process)
        until(LIMIT_S, "it has returned", lambda: lab.healthy() == ["a", "b"] and not lab.drained())


class Mistakes(unittest.TestCase):
    NGINX = "server {\n listen 8080; # location /old\n location = /health { if (-f /run/decree/drained) { return 503; } }\n}\n"

    def check(self, options, code):
        lab = self.enterContext(SiteLab())
        lab.write({"web/templates/app": self.NGINX,
                   "web/conf.d/app.conf": f"[service]\nreload = true\ndrain = 3s\n{options}\n[file main]\nsrc = app\ndest = /etc/app.conf\n"})
        return lab.run("check", str(lab.site), code=code)

    def test_verify_must_not_ask_the_health_url(self):
        self.assertIn("verify asks http://localhost:8080/health, which", self.check("verify = http://localhost:8080/health", 2))
        self.assertIn("verify asks localhost:8080/health, which", self.check("verify = curl -f localhost:8080/health", 2))
        self.check("verify = http://localhost:9000/health http://localhost:8080/", 0)

    def test_health_is_a_url_a_path_or_none(self):
        for option in "http://localhost:8080/up", "/up", "none":
            self.check(f"health = {option}\nverify = http://localhost:8080/", 0)
        self.assertIn("app.conf:4: error: health takes a URL such as", self.check("health = localhost/up", 2))
        self.assertIn("a path in health needs a URL in verify", self.check("health = /up", 2))
        self.assertIn("health takes a single URL or path", self.check("health = http://localhost/up 204", 2))
        self.assertIn("it needs drain, and no announce", self.check("health = none\nannounce = shop\nannounce_port = 80", 2))

    def test_the_rollout_must_leave_hosts_in(self):
        for rollout in "all", "canary", "100%":
            self.assertIn("app.conf:3: error: drain takes the whole host out", self.check(f"rollout = {rollout}", 2))


if __name__ == "__main__":
    unittest.main()
