"""Agents and commands of earlier releases, beside the present programs."""

import contextlib
import json
import os
import pathlib
import unittest
from unittest import mock

from cluster import until
from releases import FIFTH, FOURTH, SIXTH, THIRD, programs_of
from site_lab import LIMIT_S, REFUSED, SiteLab


def released(module, release=SIXTH):
    """Within this context, the module runs the released programs."""
    programs = programs_of(release)
    return mock.patch(f"{module}.program", lambda name: os.path.join(programs, name))


class Previous(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def refuse_and_correct(self, word):
        lab, before = self.lab, self.lab.files()
        lab.write({"values.yaml": "web/a: bad"})
        self.assertIn("Nothing is written", lab.apply(code=REFUSED))
        lab.write({"values.yaml": f"web/a: deadly-{word}"})
        versions = lab.versions()
        self.assertIn("A canary has failed", lab.apply(code=REFUSED))
        self.assertEqual((lab.files(), lab.versions()), (before, versions))
        lab.write({"values.yaml": f"web/a: deadly-{word}-written"})
        self.assertIn("reload-failed", lab.apply("--write-first", code=REFUSED))
        self.assertIn(f"deadly-{word}", lab.run("why"))
        self.assertIn("held", lab.run("rollout", code=1))
        self.assertEqual((lab.files(), sum(f"deadly-{word}-written" in seen for seen in lab.files("app.seen"))), (before, 1))
        lab.write({"values.yaml": f"web/a: {word}"})
        lab.apply("--strict")
        self.assertEqual(lab.files(), [f"v1 {word}"] * len(before))

    def restart(self, agent):
        seen = self.lab.files("app.seen")
        agent.stop()
        agent.start("--services-from-store")
        until(LIMIT_S, "all hosts are ok", lambda: self.lab.store.attempt("hosts").returncode == 0, 0.2)
        self.assertEqual(self.lab.files("app.seen"), seen)

    def test_a_fleet_is_upgraded_host_by_host_and_goes_back(self):
        with released("secure_lab"):
            a, b = self.lab.join("a", "b")
        self.lab.apply()
        self.refuse_and_correct("old")
        self.restart(a)
        self.refuse_and_correct("mixed")
        self.lab.write({"values.yaml": "web/a: named"})
        self.assertNotIn("untested", self.lab.apply())
        with released("cluster"):
            self.refuse_and_correct("mixed-by-old")
        self.restart(b)
        with released("cluster"):
            self.refuse_and_correct("new")
        with released("secure_lab"):
            self.restart(a)
        self.refuse_and_correct("back")

    def test_a_new_function_is_kept_from_a_released_agent(self):
        lab = self.lab
        with released("secure_lab", FIFTH):
            lab.join("a")
        lab.write({"values.yaml": "web: {a: !template '{{md5sum `x`}}'}", "web/templates/app": '{{value "/web/a"}}'})
        self.assertRegex(lab.apply(code=1), "too old for the function md5sum .* on a.*0.4.0")
        lab.write({"values.yaml": "web: {a: x}", "web/templates/app": '{{value "/web/a" | sha1sum}}'})
        self.assertRegex(lab.apply(code=1), "too old for the function sha1sum .* on a.*0.4.0")

    def test_a_tree_with_an_original_and_an_edit_passes_between_releases(self):
        lab = self.lab
        with released("secure_lab", FIFTH):
            agent, = lab.join("a")
        lab.apply()
        file = pathlib.Path(agent.dir, "etc", "x")
        file.parent.mkdir()
        file.write_text("original")
        lab.write({"web/conf.d/t.conf": f"[tree t]\nsrc = t\ndest = {file.parent}\n", "web/files/t/x": "1", "web/files/t/y": "1"})
        link = lab.site / "web/files/t/link"
        link.symlink_to("x")
        self.assertRegex(lab.apply(code=1), "too old for a link in a tree .* on a.*0.4.0")
        link.unlink()
        lab.apply("--strict")
        self.restart(agent)
        file.write_text("edit")
        lab.write({"web/files/t/y": "2"})
        with released("cluster", FIFTH):
            lab.apply("--strict")
        self.assertEqual(file.read_text(), "1")
        with released("secure_lab", FIFTH):
            self.restart(agent)
        self.restart(agent)
        lab.run("site", "revert", "1", "--strict")
        self.assertEqual(file.read_text(), "original")

    def test_the_agent_ends_a_change_that_a_released_agent_has_begun(self):
        lab = self.lab
        with released("secure_lab", FOURTH):
            agent, = lab.join("a")
        top = pathlib.Path(agent.dir, "etc")
        top.mkdir()
        (top / "c").write_text("by hand")

        def names():
            with contextlib.suppress(FileNotFoundError):
                return {p.name: p.read_text() for p in top.iterdir()}

        def service(step):
            """The step hangs with the second version."""
            return (f"[service]\nshell = yes\n{step} = ! grep -qs two {top}/a || {{ touch {top}.hangs; sleep 5; }}\n"
                    f"[tree t]\nsrc = t\ndest = {top}\n")

        for step in "check", "reload":
            with released("secure_lab", FOURTH):
                lab.write({"web/conf.d/app.conf": service(step), "web/files/t/a": "one", "web/files/t/b": "one"})
                lab.apply("--strict")
                before = names()
                lab.write({"web/files/t/a": "two", "web/files/t/b": None, "web/files/t/c": "two", "web/files/t/d": "two"})
                process = lab.start_apply("--yes", "--no-plan")
                until(LIMIT_S, f"{step} runs", pathlib.Path(f"{top}.hangs").exists)
                agent.process.kill()
                agent.process.wait()
                process.terminate()
                process.wait()
            self.assertIn(".a.decree-stage", names())
            os.unlink(f"{top}.hangs")
            agent.start("--services-from-store")
            until(LIMIT_S, "only the previous files are there", lambda: names() == before)
            until(LIMIT_S, "the host is ok", lambda: lab.store.attempt("hosts").returncode == 0, 0.2)
            lab.write({"web/files/t/c": None, "web/files/t/d": None})
            agent.stop()
            with released("secure_lab", FOURTH):
                agent.start("--services-from-store")
            until(LIMIT_S, "the host is back", lambda: lab.store.attempt("hosts").returncode == 0, 0.2)

    def test_large_files_stops_released_programs_until_it_is_off_again(self):
        lab, option = self.lab, "large_files = yes\n"
        with released("secure_lab", FOURTH):
            old, = lab.join("old")
        lab.write({"web/files/big": "1" * 100_000, "web/conf.d/big.conf": f"[file b]\ncopy = big\ndest = {old.dir}/big\n"})
        with released("cluster", FOURTH):
            lab.apply()
        lab.write({"site.conf": option, "web/files/big": "2" * 100_000})
        self.assertIn("too old for large_files on old", lab.apply(code=1))
        self.restart(old)
        lab.apply("--strict")
        lab.write({"site.conf": None})
        with released("cluster", FOURTH):
            self.assertIn("Upgrade decree", lab.apply(code=1))
        self.assertIn("web/files/big", lab.run("site", "diff", "1", "2", code=1))
        lab.run("site", "revert", "1", "--strict")
        with released("secure_lab", FOURTH):
            self.restart(old)
        with released("cluster", FOURTH):
            for word in "three", "four", "five":
                lab.write({"web/templates/app": word})
                lab.apply("--strict")
        self.restart(old)
        lab.write({"web/files/big": None})
        lab.run("site", "revert", "2", "--strict")
        self.assertEqual(lab.files("big"), ["2" * 100_000])

    def test_news_are_refused_only_while_a_concerned_agent_is_old(self):
        lab = self.lab
        with released("secure_lab", FOURTH):
            old, = lab.join("old")
        lab.join("new", groups="fresh")
        lab.write({"defaults.d/a.yaml": "web: {b: [1]}\n", "web/templates/app": '{{value "/web" | toJson}}',
                   "fresh/conf.d/f.conf": lab.service("f", more="when = /web/b"), "fresh/templates/f": '{{has (value "/web/b") 1}}',
                   "fresh/values.yaml": "web: {c: !template a}\n"})
        lab.apply()
        self.assertEqual((lab.files()[0], lab.files("f")[1]), ('{"a":"one","b":[1]}', "true"))
        own = f"[file x]\nsrc = x\ndest = {old.dir}/x\n"
        for path, text, wanted in (("web/templates/x", "{{defined 1}}", "the function defined"), ("web/templates/x", '{{hostFact "fqdn"}}', "the fact fqdn"),
                                   ("web/conf.d/x.conf", own + "when = /a", "when"), ("web/conf.d/x.conf", own + "reload = ls {{.dest}}", "in reload"),
                                   ("hosts/old.yaml", "web: {c: !template a}", "!template")):
            lab.write({"web/conf.d/x.conf": own, "web/templates/x": "", path: text})
            self.assertRegex(lab.apply(code=1), f"too old for .*{wanted} .* on old\\.")

    def test_secrets_of_a_released_command_get_their_shapes_and_keep_a_renewal(self):
        def supply():
            return lab.apply("--secrets", "-", stdin=None, input="web: {pw: {admin: false, pem: first}}\n")

        lab = self.lab
        with released("secure_lab", FOURTH):
            lab.join("old")
        lab.write({"site.conf": "secret = /web/pw/\n", "web/templates/app": '{{value "/web/pw" | toJson}}'})
        with released("cluster", FOURTH):
            supply()
        lab.run("put", "/web/pw/pem", "second", "--wait")
        self.assertRegex(supply(), r"old +app +passed +\+1 -1")
        self.assertEqual(lab.files(), ['{"admin":false,"pem":"second"}'])
        with released("cluster", FOURTH):
            lab.write({"values.yaml": "web/a: two"})
            lab.apply()

    def test_a_released_member_takes_a_site_but_no_huge_change(self):
        lab = self.lab
        lab.join("a")
        lab.store.stop()
        with released("cluster", FOURTH):
            lab.store.up("--secure")
        lab.write({"site.conf": "large_files = yes\n", "web/templates/app": "x" * 100_000})
        until(LIMIT_S, "the host is back", lambda: lab.store.attempt("hosts").returncode == 0, 0.2)
        lab.apply()
        self.assertEqual(lab.files(), ["x" * 100_000])
        lab.write({"web/values.yaml": "".join(f"web/k{i}: x\n" for i in range(4000))})
        self.assertIn("needs members of release 0.3.0", lab.store.attempt("apply", str(lab.site), "--yes").stderr)

    def test_a_released_command_sees_an_unhealthy_service_as_down(self):
        lab = self.lab
        lab.join("a")
        lab.write({"web/conf.d/app.conf": lab.service(
            "app", more=f"verify = test ! -e {lab.folder}/dead\nverify_timeout = 1s\nverify_interval = 1s")})
        lab.apply()
        pathlib.Path(lab.folder, "dead").touch()
        until(LIMIT_S, "it is unhealthy", lambda: "unhealthy" in lab.store.attempt("hosts").stdout, 0.2)
        with released("cluster", THIRD):
            hosts = json.loads(lab.run("hosts", "a", "-o", "json", code=1))["hosts"]
        self.assertEqual(hosts[0]["state"], "down")

    def test_released_programs_beside_pauses_restarts_and_bakes(self):
        lab = self.lab
        with released("secure_lab", FOURTH):
            lab.join("old")
        lab.join("new")
        lab.write({"web/conf.d/app.conf": lab.service("app")})
        lab.apply()
        self.assertIn("0.3.0", lab.run("pause", "old", "-m", "debugging", code=1))
        lab.write({"values.yaml": "web/a: baked"})
        lab.apply("--waves", "1,100%", "--bake", "1s")
        self.assertEqual(lab.files(), ["v1 baked"] * 2)
        lab.run("pause", "new", "-m", "debugging")
        with released("cluster", FOURTH):
            hosts = json.loads(lab.run("hosts", "new", "-o", "json", code=1))["hosts"]
            self.assertEqual(hosts[0]["state"], "edited")
            lab.write({"values.yaml": "web/a: by-old"})
            lab.store.attempt("apply", str(lab.site), "--yes", "--timeout", "10s")
        self.assertEqual(sorted(lab.files()), ["v1 baked", "v1 by-old"])
