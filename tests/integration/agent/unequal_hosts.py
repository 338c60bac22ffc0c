"""What a canary proves when hosts differ, break and leave, and while backends come and go.

Each file has the mode in its first line, which steers the reload of rollout.py, and then a line for
each backend. A test that expects nothing to happen sends a live key after it, and waits for this."""

import re
import shutil

import machine
from cluster import b64, until
from rollout_lab import LIMIT_S, VERIFY
from unequal_hosts_lab import BACKENDS, LIVE, Balancers

OVERRIDE = '{{$m := getv "/app/mode"}}{{range getvs "/hosts/*/mode"}}{{$m = .}}{{end}}{{$m}}\n'


class Canaries(Balancers):
    def test_a_template_has_a_canary_and_live_keys_pass_it(self):
        for host in self.begin(*[LIVE] * 3):
            host.set_template("bad\n" + BACKENDS)
        self.wait_states("reload-failed", "held", "held")
        self.remove_backends(2)
        self.wait_files("one b0 b1")
        for host in self.hosts:
            host.set_template("good\n" + BACKENDS)
        self.wait_files("good b0 b1")
        self.assertEqual(len(self.reached("bad")), 1)
        self.wait_end()

    def test_a_host_with_an_override_proves_nothing_about_the_key(self):
        self.template = OVERRIDE + BACKENDS
        self.put({"/hosts/h1/mode": "mine"})
        self.begin(*[VERIFY] * 4)
        self.assertEqual(len({s["group"] for s in self.services()}), 1)
        self.put({"/app/mode": "deadly", "/app/backends/3": "b3"})
        until(LIMIT_S, "the others are held", lambda: sorted(
            s["state"] for s in self.services()[1:]) == ["held", "held", "reload-failed"])
        self.assertEqual(len(self.reached("deadly")), 1)
        self.put({"/hosts/h1/mode": "yours"})
        self.wait_reached("yours", 1)

    @machine.needs("trials")
    def test_a_host_whose_check_always_fails_holds_nobody_back(self):
        first, *others = self.begin(*["check = test ! -e DIR/defect"] * 3)
        first.write("defect", "")
        for mode in "two", "three":
            self.put({"/app/mode": mode})
            self.wait_files(mode + " b0 b1 b2", others)
            self.wait_states("broken", "ok", "ok")
        first.remove("defect")
        self.wait_files("three b0 b1 b2")

    @machine.needs("trials")
    def test_a_host_that_recovers_between_two_runs_of_its_check_takes_the_change(self):
        """The check fails as long as `defect` has lines, and each run deletes a line."""
        first, *_ = self.begin(*["shell = yes\ncheck = cd DIR; test ! -s defect || { sed -i 1d defect; false; }"] * 3)
        for n in 3, 2, 1:
            first.write("defect", "fails\n" * n)
            self.put({"/app/mode": f"mode{n}"})
            self.wait_files(f"mode{n} b0 b1 b2")
            self.wait_turns("slots", 0)

    def test_hosts_that_were_all_broken_have_a_canary_again(self):
        for host in self.begin(*["check = test ! -e DIR/defect"] * 3):
            host.write("defect", "")
        self.put({"/app/mode": "two"})
        self.wait_states(*["broken"] * 3)
        self.put({"/app/mode": "one"})
        for host in self.begin():
            host.remove("defect")
        self.refuse({"/app/mode": "deadly"})

    def test_a_template_with_a_new_path_has_a_canary(self):
        for host in self.begin(*[VERIFY] * 3):
            host.write("reload", host.read("reload").replace("<app", "<moved"))
            host.write("conf.d/app.conf", host.read("conf.d/app.conf").replace("/app\nkeys", "/moved\nkeys", 1))
            host.set_template("deadly")
        self.wait_states("reload-failed", "held", "held")

    def test_a_host_whose_reload_always_fails_holds_nobody_back(self):
        first, *others = self.begin(*[VERIFY] * 3)
        first.write("reload", "exit 1\n")
        for mode in "two", "three":
            self.put({"/app/mode": mode})
            self.wait_reached(mode, len(others))

    def test_an_overruled_host_holds_nothing_again(self):
        first, *_ = self.begin("", "", "")
        for mode in "two", "three", "four":
            first.write(f"refuses-{mode}", "")
            self.put({"/app/mode": mode})
            if mode == "two":
                self.run_advice("resume", "rollout")
            self.wait_reached(mode, 3)
            self.wait_states("reload-failed", "ok", "ok")

    def test_a_refusal_outlives_its_host_until_each_key_has_another_value(self):
        self.template += '{{getv "/app/more" ""}}'
        self.begin(*[LIVE] * 3)
        victim, others = self.refuse({"/app/mode": "deadly", "/app/more": "x"})
        victim.stop()
        self.put({"/app/mode": "deadly", "/app/more": "y"})
        others.append(self.add(LIVE))
        self.remove_backends(2)
        self.wait_files("one b0 b1", others)
        self.wait_states("reload-failed", "held", "held", "held")
        self.put({"/app/mode": "two"})
        self.wait_files("two b0 b1 y", others)
        self.assertEqual(self.reached("deadly"), [victim])

    def test_the_operator_lets_another_host_try(self):
        self.begin(*[VERIFY] * 3)
        victim, others = self.refuse({"/app/mode": "deadly", "/app/backends/3": "b3"})
        victim.stop()
        self.put({"/app/mode": "two"})
        self.assertIn("correct or revert /app/backends/3, /app/mode", self.decree("rollout").stdout)
        self.run_advice("retry", "rollout")
        self.wait_files("two b0 b1 b2 b3", others)

    def test_a_canary_that_is_stopped_or_killed_in_its_verify_leaves_no_bad_file(self):
        self.begin(*["shell = yes\nverify_timeout = 1h\nverify = tail -1 DIR/reloads | tee -a DIR/seen | grep one"] * 2)
        self.put({"/app/mode": "two"})
        canary, = self.wait_reached("two", 1)
        canary.kill9()
        canary.start()
        until(LIMIT_S, "it has kept its turn", lambda: canary.read("reloads") == "one\ntwo\none\ntwo\n")
        until(LIMIT_S, "verify has failed", lambda: canary.read("seen").endswith("two\n" * 3))
        self.assertEqual(self.reached("two"), [canary])
        canary.stop()
        self.assertEqual((canary.read("app").split()[0], canary.read("reloads").split()[-1]), ("one", "one"))

    def test_a_newer_value_ends_a_hanging_check(self):
        self.begin(*["shell = yes\ncheck_timeout = 1h\n"
                     "check = ! grep -q slow {{.src}} || { echo x >DIR/hangs; sleep 600; }"] * 2)
        self.put({"/app/mode": "slow"})
        until(LIMIT_S, "the check hangs", lambda: any(h.read("hangs") for h in self.hosts))
        self.put({"/app/mode": "two"})
        self.wait_reached("two", 2)


class LiveKeys(Balancers):
    def test_they_pass_a_hold_also_after_a_restart_and_a_compaction(self):
        self.begin(*[LIVE] * 3)
        canary, others = self.refuse({"/app/mode": "bad"})
        others[0].stop()
        self.store.call("/v3/kv/compaction", {"revision": self.put({"/app/backends/3": "b3"})["revision"]})
        others[0].start()
        self.wait_files("one b0 b1 b2 b3")
        self.remove_backends(1)
        self.wait_files("one b0")
        self.wait_states("reload-failed", "held", "held")
        self.assertEqual((self.reached("bad"), canary.read("reloads").count("bad")), ([canary], 1))

    def test_a_bad_live_key_holds_no_other_change(self):
        self.begin(*[LIVE + "\ncheck = ! grep -q odd {{.src}}"] * 2)
        self.put({"/app/backends/3": "odd", "/app/mode": "two"})
        self.wait_files("two b0 b1 b2")
        self.wait_states("check-failed", "check-failed")
        self.wait_end()
        self.store.call("/v3/kv/deleterange", {"key": b64("/app/backends/0")})
        self.wait_files("two b1 b2")
        self.remove_backends(3)
        self.wait_states("ok", "ok")

    def test_the_reverts_of_an_abort_spare_them(self):
        self.begin(LIVE, LIVE)
        self.refuse({"/app/mode": "bad"})
        self.remove_backends(2)
        self.assertEqual(re.findall(r"decree revert (.*) --rev", self.decree("rollout", "abort").stdout),
                         ["/app/mode"])

    def test_they_carry_no_unproven_value_to_all_hosts(self):
        self.template = '{{$m := getv "/app/mode"}}{{if exists "/app/backends/3"}}{{$m}}{{end}}\n' + BACKENDS
        self.begin(*[LIVE] * 3)
        self.put({"/app/mode": "deadly"})
        self.remove_backends(2)
        self.wait_files("b0 b1")
        self.put({"/app/backends/3": "b3"})
        self.wait_reason("refused", 2)
        self.assertEqual(len(self.reached("deadly")), 1)

    def test_another_store_with_a_single_backend_is_a_shrunk_change(self):
        self.template = "one\n" + BACKENDS
        self.put({f"/app/backends/3{i}": "more" for i in range(20)})
        self.begin(LIVE, LIVE)
        self.cluster.members[0].kill9()
        shutil.rmtree(self.cluster.members[0].data_dir)
        self.cluster.start()
        self.store.close()
        self.put({"/app/backends/0": "b0"})
        self.wait_states("shrunk", "shrunk")

    def test_only_the_least_number_stops_them(self):
        self.put({f"/app/backends/3{i}": "more" for i in range(20)})
        self.begin(LIVE, LIVE + "\nmin_keys = /app/backends 2", LIVE + "\nrollout = canary")
        self.remove_backends(2)
        self.wait_files("one b0 b1")
        self.remove_backends(1)
        self.wait_states("ok", "ok", "too-few")
        self.remove_backends(0)
        self.wait_states(*["too-few"] * 3)
        self.put({"/app/mode": "two"})
        self.wait_files("two b0 b1", self.hosts[1:2])
        self.put({"/app/backends/4": "b4", "/app/backends/5": "b5"})
        self.wait_files("two b4 b5")


class Shrinking(Balancers):
    def test_one_command_accepts_a_short_file_without_its_list(self):
        away = self.begin("", "", "")[2]
        self.add("rollout = all")
        self.wait_states(*["ok"] * 4)
        away.stop()
        for _ in range(2):  # a consent is good for a single loss
            self.put({f"/app/backends/{i}": f"b{i}" for i in range(3)})
            self.wait_files("one b0 b1 b2")
            self.remove_backends(0)
            self.wait_states("ok", *["shrunk"] * 3)
            self.assertEqual(self.decree("rollout").returncode, 1)
            self.run_advice("resume", "hosts")
            self.wait_states(*["ok"] * 4)
        away.start()
        self.wait_files("one")
