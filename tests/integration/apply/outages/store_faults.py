"""A failed version is never written, and no host is skipped: also if the store compacts, or a request arrives late."""

import contextlib
import json
import pathlib
import re
import shutil
import socket
import subprocess
import unittest

import absent_hosts_lab
from cluster import Refused, b64, end_process, environment, free_ports, program, until
from etcd_lab import EtcdLab
from late_link import LateLink, stalled
from long_link import FlakyLink
from releases import PREVIOUS, release
from secure_lab import flags
from site_lab import LIMIT_S, REFUSED, SiteLab

UNREACHABLE = 3
PROPOSED = "_decree/plan/secret/values"


class FaultCase(absent_hosts_lab.AbsenceCase):
    def restart(self, agent, *words):
        """The next agent has no proposal from the plan."""
        agent.stop()
        agent.start("--services-from-store", *words)
        self.await_ok(agent.name)

    def late_link(self, port):
        link = LateLink(("127.0.0.1", port))
        self.addCleanup(link.close)
        return link

    def answer(self, host):
        return json.loads(self.lab.value(f"_decree/plan/answers/{host}") or "{}").get("result")

    def await_answer(self, host, result):
        until(LIMIT_S, f"{host} answers {result}", lambda: self.answer(host) == result, 0.1)

    @staticmethod
    def await_delivery(connections):
        until(LIMIT_S, "the late requests have arrived", lambda: all(c.has_ended.is_set() for c in connections))

    def expect_no_old_pass(self, link):
        """b passes, fails, and takes its pass back. Then the first copy of the pass arrives, and c passes."""
        lab, folder = self.lab, pathlib.Path(self.lab.folder)
        wait = f"while test -e {folder}/{{{{.host}}}}/slow; do sleep 0.05; done; "
        more = f"verify = test ! -e {folder}/{{{{.host}}}}/dead\nverify_timeout = 10s\nsettle = 0"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=more).replace("reload = ", f"reload = {wait}"),
                   "values.yaml": "web/a: two"})
        for host in "bc":
            (folder / host / "slow").touch()
        process = lab.start_apply("--yes", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.await_answer("b", "claimed")
        with stalled([link]) as connections:
            (folder / "b/slow").unlink()
            self.await_answer("b", "passed")
            (folder / "b/dead").touch()
            self.await_answer("b", "claimed")
        self.await_delivery(connections)
        (folder / "c/slow").unlink()
        self.expect_end(process, REFUSED, "The version has failed on b. Nothing is written")
        self.wait_for_files(["v1 one"] * 3)


class Compactions(FaultCase):
    def setUp(self):
        super().setUp()
        self.begin("a", "b")

    def hold_before_new_agent(self):
        process = self.start_held()
        self.restart(self.lab.agents[1])
        return process

    def test_a_host_whose_agent_has_restarted_tests_the_version(self):
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app").replace("! grep deadly", "test {{.host}} = a || ! grep two")})
        process = self.hold_before_new_agent()
        self.lab.compact()
        self.expect_end(process, REFUSED, "The version has failed on b")
        self.assertEqual((self.lab.versions(), self.lab.files()), ([1], ["v1 one"] * 2))

    def test_a_strict_apply_with_a_bake_outlasts_the_history(self):
        with self.lab.compacting():
            told, code = self.lab.asking("--strict", "--diff=a", "--bake=1s")(b"y\n")
        self.assertEqual((code, self.lab.files()), (0, ["v1 two"] * 2), told)

    def test_a_changed_proposal_fails_the_apply_and_an_added_key_is_ignored(self):
        process = self.hold_before_new_agent()
        self.lab.root("put", f"{PROPOSED}/web/a", "+three")
        self.expect_end(process, REFUSED, "b: somebody has changed a proposed value")
        self.assertEqual(self.harmed("three"), [])
        self.lab.write({"web/templates/app": '{{getv "/web/a"}}{{getv "/web/b" ""}}\n'})
        process = self.hold_before_new_agent()
        self.lab.root("put", f"{PROPOSED}/web/b", "+three")
        self.expect_end(process, 0, "live on 2 of 2")
        self.assertEqual(self.harmed("three"), [])

    def test_a_deleted_proposal_is_not_written(self):
        process = self.hold_before_new_agent()
        self.lab.root("del", f"{PROPOSED}/web/a")
        self.expect_end(process, 1, "somebody has changed a proposed value")
        self.assertEqual(self.lab.versions(), [1])
        self.wait_for_files(["v1 one"] * 2)

    def test_a_host_that_cannot_read_the_proposal_fails_the_apply(self):
        self.lab.write({"web/templates/app": "v2\n" * 100_000, "site.conf": "large_files = yes\n"})
        process = self.hold_before_new_agent()
        for key in re.findall(r"\S*/pieces?/\S*", self.lab.root("get", "--prefix", "--keys-only", "_decree/")):
            self.lab.root("del", key)
        self.expect_end(process, REFUSED, "failed +b: .*cannot read the proposal from the store: ")
        self.assertEqual(self.lab.files(), ["v1 one"] * 2)

    def test_a_refusal_counts_after_its_key_and_its_history_are_gone(self):
        link = FlakyLink(self.lab.store.client_port)
        self.addCleanup(link.close)
        process = self.start_held("--base=1", *link.flags, *self.lab.login("deployer", "_deploy"))
        link.cut()
        dead = pathlib.Path(self.lab.folder, "a", "dead")
        dead.touch()
        self.wait_for_files(["v1 one"] * 2)
        dead.unlink()
        self.await_answer("a", None)
        self.lab.root("put", "/elsewhere", "")
        self.lab.compact()
        link.mend()
        self.expect_end(process, REFUSED, "A canary has failed. Nothing is written")
        self.assertEqual(self.harmed("two"), ["a"])


class LateCopies(FaultCase):
    def test_an_old_pass_does_not_replace_its_withdrawal(self):
        self.begin("a", "b", "c")
        link = self.late_link(self.lab.store.client_port)
        self.connect(self.lab.agents[1], f"https://127.0.0.1:{link.port}")
        self.expect_no_old_pass(link)

    def test_a_lock_without_a_lease_gets_none_back_and_stays_released(self):
        lab = self.lab
        sent = lab.run("lock", "--group", "reboot", "--ttl=none", "--debug").splitlines()
        join = next(json.loads(line[2:]) for line in sent if line.startswith("> {") and "request_put" in line)
        key = {"key": join["success"][0]["request_put"]["key"]}

        def leases_after_copy():
            with contextlib.suppress(Refused):
                lab.store.call("/v3/kv/txn", join)
            return [kv.get("lease") for kv in lab.store.call("/v3/kv/range", key).get("kvs", [])]
        self.assertEqual(leases_after_copy(), [None])
        lab.root("lock", "--group", "reboot", "--release")
        self.assertEqual(leases_after_copy(), [])

    def test_the_catalog_keeps_the_newer_health(self):
        lab, link = self.lab, self.late_link(self.lab.store.client_port)
        port, = free_ports(1)

        def health():
            return [x["health"] for x in json.loads(lab.store.attempt("catalog", "app", "-o", "json").stdout)["instances"]]
        announcer = subprocess.Popen(
            [program("decree"), "announce", "app", f"--port={port}", "--address=127.0.0.1", "--check=tcp", "--interval=100ms",
             *flags(lab.store.file("")), f"--endpoints=https://127.0.0.1:{link.port}"], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, env=environment())
        self.addCleanup(announcer.stderr.close)
        self.addCleanup(end_process, announcer)
        until(LIMIT_S, "the instance is critical", lambda: health() == ["critical"], 0.1)
        with stalled([link]) as connections:
            with socket.create_server(("127.0.0.1", port)):
                next(line for line in announcer.stderr if "as passing" in line)
            next(line for line in announcer.stderr if "takes announcements again" in line)
        self.await_delivery(connections)
        self.assertEqual(health(), ["critical"])

    def test_an_edit_of_roles_from_before_a_newer_edit_does_nothing(self):
        self.begin("a")
        keys = {"key": b64("/web/x")}

        def edit(revision, **verb):
            reply = self.lab.store.call("/v3/site/edit-roles", {"edits": [verb], "auth_revision": revision})
            return int(reply.get("done", 0)), int(reply["auth_revision"])
        _, before = edit(0, grant={"name": "_group:web", "perm": keys})
        _, revoked = edit(before, revoke={"role": "_group:web", **keys})
        _, granted = edit(revoked, grant={"name": "_group:web", "perm": keys})
        self.assertEqual(edit(before, revoke={"role": "_group:web", **keys}), (0, granted))
        self.assertIn("/web/x", self.lab.root("role", "get", "_group:web"))


class LastLines(FaultCase):
    def test_a_version_that_no_host_has_taken_is_called_untested(self):
        self.begin("a", "b")
        self.assertNotIn("untested version", self.lab.apply())
        for agent in self.lab.agents:
            agent.stop()
        self.lab.write({"values.yaml": "web/a: three"})
        told = self.lab.store.attempt("apply", str(self.lab.site), "--yes", "--wait-timeout=1s").stdout
        self.assertRegex(told, r"\nuntested version 3 is stored, but no running host has taken it\nVersion 3 is live on 0 of 2 hosts")

    def test_no_host_is_said_to_roll_back_after_a_lost_reply_to_the_write(self):
        self.begin("a")
        link = FlakyLink(self.lab.store.client_port)
        self.addCleanup(link.close)
        link.loses_all_after = lambda: self.lab.value("/web/a") == "two"
        told = self.lab.apply("--base=1", *link.flags, *self.lab.login("deployer", "_deploy"), code=UNREACHABLE, timeout=3 * LIMIT_S)
        self.assertIn("Version 2 may be written or not", told)
        self.assertNotRegex(told, "(?m)^back|roll")
        self.assertEqual(self.lab.files(), ["v1 two"])


@unittest.skipUnless(shutil.which("etcd"), "needs etcd-server")
class OnEtcd(FaultCase):
    def setUp(self):
        self.lab = self.enterContext(EtcdLab())

    def test_an_old_pass_does_not_replace_its_withdrawal(self):
        self.begin("a", "b", "c")
        link, agent = self.late_link(self.lab.members[0].client_port), self.lab.agents[1]
        self.restart(agent, "--endpoints", f"http://127.0.0.1:{link.port}", "--username", "host:b", "--password-file", f"{agent.dir}/password")
        self.expect_no_old_pass(link)

    def test_a_strict_apply_with_a_bake_outlasts_the_history(self):
        self.begin("a", "b")
        with self.lab.compacting():
            told, code = self.lab.asking("--strict", "--bake=1s")(b"y\n")
        self.assertEqual((code, self.lab.files()), (0, ["v1 two"] * 2), told)


class PreviousRelease(FaultCase):
    def setUp(self):
        with release(PREVIOUS):
            self.lab = self.enterContext(SiteLab())

    def test_its_members_keep_the_fence_and_its_hosts_take_part(self):
        self.lab.join("b")
        with release(PREVIOUS):
            self.lab.join("a", "c")
        self.begin()
        self.lab.agents.sort(key=lambda agent: agent.name)
        link = self.late_link(self.lab.store.client_port)
        self.connect(self.lab.agents[1], f"https://127.0.0.1:{link.port}")
        self.expect_no_old_pass(link)

    def test_its_members_take_many_edits_of_roles_in_a_call(self):
        self.lab.join("a")
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", keys="/web, /x, /y")})
        self.assertNotIn("/v3/auth/role/grant", self.lab.apply("--debug", "--strict"))


if __name__ == "__main__":
    unittest.main()
