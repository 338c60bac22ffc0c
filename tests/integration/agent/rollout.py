"""Changes on their way to several hosts. On a slow machine any host may become the canary, so the
tests ask which host it is. DECREE_TEST_STORE=etcd runs them against etcd."""

import itertools
import os
import re
import shutil
import signal
import unittest

from agent_host import STORE, Proxy
from cluster import unb64, until
from rollout_lab import Fleet, Host, LIMIT_S, VERIFY

TURN_REQUEST = b"DESCEND"  # only the requests of a rollout have this word
CHECK = "shell = yes\ncheck = cat {{.src}} >>DIR/checked; grep -qv odd {{.src}}"


class Rollout(Fleet):
    def add_behind_proxy(self, more=""):
        host, proxy = Host(self.cluster, f"h{len(self.hosts) + 1}", more), Proxy(self.cluster.members[0].client_port)
        self.addCleanup(proxy.close)
        host.endpoints = proxy.url
        self.start(host)
        self.addCleanup(proxy.released.set)
        return host, proxy

    def claim_slowly(self, value, *others):
        """The first host checks the value, and the store does not get its claim."""
        host, proxy = self.add_behind_proxy(CHECK)
        self.begin(*others)
        proxy.delayed = TURN_REQUEST
        self.store.put("/app", value)
        until(LIMIT_S, "the check has run", lambda: value in host.read("checked"))
        return host, proxy

    def test_the_canary_checks_its_files_while_it_claims_its_turn(self):
        host, proxy = self.claim_slowly("two")
        self.assertEqual(host.read("app"), "one\n")
        proxy.released.set()
        self.wait_reached("two", 1)

    def test_a_lost_claim_changes_no_file(self):
        host, proxy = self.claim_slowly("bad", "")
        self.wait_reached("bad", 1)
        proxy.released.set()
        self.wait_states("held", "reload-failed")
        self.assertEqual(self.reached("bad"), self.hosts[1:])
        self.assertEqual([name for name in os.listdir(host.top) if "app" in name], ["app"])
        self.change("two")

    def test_a_check_without_a_turn_holds_nothing(self):
        _, proxy = self.claim_slowly("odd", "settle = 1h")
        self.wait_reached("odd", 1)
        proxy.released.set()
        self.wait_states("queued", "reloading")

    def test_a_stop_during_the_claim_leaves_no_file(self):
        host, _ = self.claim_slowly("two")
        process = host.process
        host.stop()
        self.assertEqual((process.returncode, host.read("app")), (0, "one\n"))
        self.assertEqual([name for name in os.listdir(host.top) if "app" in name], ["app"])

    @unittest.skipIf(STORE == "etcd", "etcd sends the events of two watches apart")
    def test_a_waiting_host_follows_the_canary_without_a_request(self):
        proxies = dict(self.add_behind_proxy() for _ in range(2))
        self.begin()
        del proxies[self.change_slowly("two")]
        self.wait_reason("waits for h", 1)
        proxies.popitem()[1].delayed = TURN_REQUEST
        self.go_on()
        self.wait_reached("two", 2)

    def test_a_mistake_reaches_one_host_until_it_is_reverted(self):
        self.begin("", "", "")
        self.store.put("/app", "bad")
        self.wait_states("reload-failed", "held", "held")
        canary, = self.reached("bad")
        self.assertRegex(self.decree("hosts").stdout, f"held .* {canary.name} refused: ")
        if STORE != "etcd":
            until(LIMIT_S, "the metrics name the canary", lambda: f'waits_for="{canary.name}"'
                  in str(self.cluster.members[0].metrics()), 0.2)
        shown = self.decree("rollout")
        self.assertRegex(shown.stdout, f"/app/app@.* held .* {canary.name} refused: ")
        self.assertEqual(shown.returncode, 1)
        self.store.put("/app/unread", "x")
        self.store.put("/app", "bad too")
        self.assertEqual(self.wait_reached("bad too", 1), [canary])
        self.store.put("/app", "one")
        self.wait_states("ok", "ok", "ok")
        self.wait_end()
        self.change("two")
        self.assertEqual(self.reached("bad") + self.reached("bad too"), [canary, canary])

    def test_a_held_host_renders_the_last_accepted_values(self):
        self.begin("")
        revision = self.store.call("/v3/kv/put", {"key": "eA=="})["header"]["revision"]
        self.store.call("/v3/kv/compaction", {"revision": revision})
        self.store.put("/app", "bad")
        self.wait_states("reload-failed")
        late = self.add()
        self.wait_states("reload-failed", "held")
        late.has("one")
        revision = self.store.put("x", "")["header"]["revision"]
        self.store.call("/v3/kv/compaction", {"revision": revision})
        late.stop()
        late.remove("app")
        late.start()
        late.has("one")
        self.assertNotIn("bad", late.read("reloads"))

    def test_a_hold_follows_the_service_to_new_keys(self):
        self.begin("", "", "")
        self.store.put("/app", "bad")
        self.wait_states("reload-failed", "held", "held")
        canary, = self.reached("bad")
        first, second = [h for h in self.hosts if h is not canary]
        for key in "/a", "/b":
            for host in first, second, canary:
                host.write("conf.d/app.conf", host.read("conf.d/app.conf") + f"keys = {key}\n")
                before = self.services()[self.hosts.index(host)]["group"]
                if key == "/a":
                    host.process.send_signal(signal.SIGHUP)
                else:
                    host.stop()
                    host.start()
                until(LIMIT_S, "the host has moved", lambda: any(
                    unb64(kv["value"]).decode() == host.name and before not in unb64(kv["key"]).decode()
                    for kv in self.turns("hosts")))
            until(LIMIT_S, "the old group is gone", lambda: before not in self.decree("rollout").stdout, 0.2)
            self.wait_states("reload-failed", "held", "held")
            self.assertEqual(self.reached("bad"), [canary])
        self.change("two")
        self.wait_end()

    def test_an_abort_prints_the_commands_that_revert(self):
        self.begin("", "")
        self.store.put("/app", "bad")
        self.wait_states("reload-failed", "held")
        self.store.put("/app/new", "x")
        self.store.put("/apple", "stays")
        said = until(LIMIT_S, "the abort succeeds", lambda: self.decree("rollout", "abort").stdout, 0.2)
        for command in re.findall("(?m)^ +decree (revert .*)", said):
            self.assertEqual(self.decree(*command.split()).returncode, 0)
        self.assertEqual([unb64(kv["value"]) for kv in self.store.range("/", "0")["kvs"]], [b"one", b"stays"])

    def test_the_operator_aborts_and_resumes(self):
        self.begin("", "")
        canary = self.change_slowly("two")
        canary.write("refuses-two", "")
        self.go_on()
        self.wait_states("reload-failed", "held")
        self.assertIn("decree revert", self.decree("rollout", "abort").stdout)
        self.wait_reason("was aborted", 1)
        self.assertEqual(self.decree("rollout", "resume", "other").returncode, 1)
        self.assertEqual(self.decree("rollout", "resume", "app").returncode, 0)
        self.wait_states("reload-failed", "ok")
        self.change("three")

    def test_a_turn_survives_a_restart_and_ends_with_the_lease(self):
        self.begin("", "")
        canary = self.change_slowly("two")
        self.wait_reason(f"waits for {canary.name}", 1)
        lease = self.turns("slots")[0]["lease"]
        canary.kill9()
        canary.start()
        until(LIMIT_S, "the slot has a new lease", lambda: self.turns("slots")[0]["lease"] != lease)
        canary.kill9()
        self.assertEqual(self.reached("two"), [canary])
        self.store.call("/v3/lease/revoke", {"ID": self.turns("slots")[0]["lease"]})
        self.wait_reached("two", 2)
        self.go_on()

    def test_hosts_that_are_down_pass_their_turns(self):
        for host in self.begin(*[VERIFY] * 3)[:2]:
            host.write("down", "")
        self.change("two")
        self.wait_states("down", "down", "ok")
        self.wait_end()

    def test_if_all_hosts_are_broken_each_takes_the_newest(self):
        for host in self.begin(*[VERIFY] * 4):
            host.write("down", "")
        self.change("cure")
        self.wait_states(*["ok"] * 4)

    def test_the_control_is_a_single_verify_and_no_reload(self):
        for host in self.begin(*[VERIFY] * 3):
            host.remove("verified")
        self.change("two")
        for host in self.hosts:
            self.assertEqual((host.read("verified").count("one"), host.read("reloads")), (1, "one\ntwo\n"))

    def kill_a_service(self, more):
        """Returns the victim, after a restart of its agent."""
        self.begin(*[more] * 3)
        self.store.put("/app", "deadly")
        self.wait_states("reload-failed", "held", "held")
        victim, = self.reached("deadly")
        self.assertEqual(victim.read("app"), "one\n")
        self.assertRegex(self.decree("rollout").stdout, f"{victim.name} refused: .* then start it")
        victim.kill9()
        victim.start()
        return victim

    def test_a_deadly_change_has_one_victim_and_a_revert_needs_no_proof(self):
        victim = self.kill_a_service(VERIFY)
        self.store.put("/app", "one")
        self.wait_end()
        self.change("two")
        self.wait_states("down", "ok", "ok")
        self.assertEqual(self.reached("deadly"), [victim])

    def test_another_host_proves_a_correction_while_the_victim_is_down(self):
        victim = self.kill_a_service("")
        self.change("two")
        victim.remove("down")
        self.wait_states("ok", "ok", "ok")

    def test_a_correction_that_starts_the_service_needs_no_operator(self):
        self.kill_a_service(VERIFY)
        self.change("cure")

    def test_after_an_abort_another_host_tries_the_correction(self):
        self.kill_a_service(VERIFY)
        until(LIMIT_S, "the abort succeeds", lambda: self.decree("rollout", "abort").stdout, 0.2)
        self.change("two")

    def test_a_reload_that_hangs_stops_at_the_canary(self):
        self.begin(*["reload_timeout = 2s"] * 2)
        self.store.put("/app", "hangs")
        self.wait_states("reload-failed", "held")
        self.assertEqual(len(self.reached("hangs")), 1)

    def test_the_first_file_of_an_empty_set_needs_a_turn(self):
        for name in "h1", "h2":
            host = Host(self.cluster, name, "")
            host.write("templates/app.tmpl", "{{getv .key}}\n")
            host.write("conf.d/app.conf", f"[service]\nreload = sh {host.top}/reload\n[files all]\n"
                                          f"each = /set\nsrc = app.tmpl\ndest = {host.top}/{{{{.name}}}}\n")
            self.start(host)
        self.begin()
        self.store.put("/set/app", "bad")
        self.wait_states("reload-failed", "held")
        self.assertEqual([h.read("app") for h in self.reached("bad")], [""])

    def test_an_abort_covers_the_changes_that_wait(self):
        self.begin("", "")
        self.change_slowly("two")
        self.store.put("/app", "three")
        self.assertIn("revert first", self.decree("rollout", "abort").stdout)
        self.go_on()
        self.wait_reason("was aborted", 2)
        self.change("four")
        self.assertEqual(self.reached("three"), [])

    def test_a_host_without_a_difference_proves_nothing(self):
        first = self.begin("", "", "")[0]
        first.set_template('{{if getv "/app"}}fixed{{end}}')
        first.has("fixed")
        self.store.put("/app", "bad")
        self.wait_states("ok", "reload-failed", "held")

    def test_hosts_follow_two_at_a_time_in_the_order_of_their_labels(self):
        self.begin(*(f"rollout = 2\norder = {label}" for label in "dcba"))
        canary = self.change_slowly("two")
        last, *others = [h for h in self.hosts if h is not canary]
        self.wait_turns("queue", 3)
        canary.remove("pause")
        self.assertNotIn(last, self.wait_reached("two", 3))
        self.assertIn("1 queued; in turn: ", self.decree("rollout").stdout)
        others[0].write("refuses-two", "")
        others[0].remove("pause")
        self.wait_reason(f"{others[0].name} refused", 1)
        others[1].remove("pause")
        last.remove("pause")
        self.change("three")
        self.assertNotIn(last, self.reached("two"))

    def test_a_quarter_of_eight_hosts_follows_the_canary(self):
        self.begin(*["rollout = 25%"] * 8)
        canary = self.change_slowly("two")
        self.wait_turns("queue", 7)
        canary.remove("pause")
        self.wait_reached("two", 3)
        self.assertIn("5 queued; in turn: ", self.decree("rollout").stdout)
        for host in set(self.hosts) - {canary}:
            host.remove("pause")
        self.wait_reached("two", 8)

    def test_a_failure_while_the_change_settles_is_a_refusal(self):
        self.begin(*["settle = 200ms\nshell = yes\nverify_timeout = 3s\n"
                     "verify = grep -q one DIR/app || mkdir DIR/works-once"] * 2)
        self.store.put("/app", "two")
        self.wait_states("verify-failed", "held")
        self.wait_reached("two", 1)[0].has("one")

    def test_a_stream_of_changes_starves_no_host(self):
        self.begin(*["settle = 200ms"] * 3)
        numbers = itertools.count()

        def all_follow():
            self.store.put("/app", f"v{next(numbers)}")
            return all(h.read("reloads").count("v") >= 3 for h in self.hosts)
        until(LIMIT_S, "all hosts take changes", all_follow)
        self.change("last")

    def test_a_hold_lasts_without_the_store_and_ends_with_older_data(self):
        def start_store():
            self.cluster.start()
            self.store.close()
        self.begin("", "")
        member = self.cluster.members[0]
        member.kill9()
        shutil.copytree(member.data_dir, member.data_dir + ".old", ignore=shutil.ignore_patterns("*.sock"))
        start_store()
        for i in range(100):  # reports must not hide that the store goes back in time
            self.store.put("/other", str(i))
        self.change("two")
        self.store.put("/app", "bad")
        self.wait_states("reload-failed", "held")
        held, = [h for h in self.hosts if h not in self.reached("bad")]
        held.stop()
        member.kill9()
        held.start()
        until(LIMIT_S, "the host says why it waits", lambda: "give it a turn" in held.read("log"))
        shutil.rmtree(member.data_dir)
        os.rename(member.data_dir + ".old", member.data_dir)
        start_store()
        for host in self.hosts:
            host.has("one")
        self.change("three")
        self.assertNotIn(held, self.reached("bad"))

    def test_a_forged_record_is_replaced(self):
        self.begin("", "")
        record, = until(LIMIT_S, "a record exists", lambda: self.keys("rollouts"))
        for i, text in enumerate(("[", '{"state":"held","change":[99999],"host":"\\u001b","reason":"x"}')):
            self.store.put(unb64(record["key"]).decode(), text)
            shown = self.decree("rollout")
            self.assertEqual((shown.stderr, "\x1b" in shown.stdout), ("", False))
            self.change(f"v{i}")

    def test_with_all_a_host_waits_for_nobody(self):
        host = self.begin("")[0]
        self.add("rollout = all").has("one")
        self.change("bad")
        host.remove("conf.d/app.conf")
        host.process.send_signal(signal.SIGHUP)
        until(LIMIT_S, "the service has given up its keys", lambda: not self.keys("turns"))


if __name__ == "__main__":
    unittest.main()
