"""A service without files: what its hook gets, and when it runs."""

import base64
import json
import os
import pathlib
import random
import subprocess
import unittest

from agent_host import Host
from cluster import b64, decree, until
from signed_lab import SignedLab
from site_lab import LIMIT_S, REFUSED, SiteLab

# Each run leaves a line in DIRECTORY/runs. A value "deadly" fails it.
HOOK = """#!/bin/sh
{ printf '['; cat "$DECREE_VALUES"; printf ,; cat "$DECREE_CHANGED"; printf ']'; } | tr -d '\\n' >"$1/run"
echo >>"$1/run"; cat "$1/run" >>"$1/runs"
! grep deadly "$DECREE_VALUES"
"""

# Keeps a file for each key. While DIRECTORY/flaky exists, some runs fail halfway, and some are slow.
COPIER = """#!/bin/bash
cd "$1" && echo >>count && RANDOM=$(($2 + $(wc -l <count)))
mapfile -t lines <"$DECREE_CHANGED"
if [ -e flaky ] && ((RANDOM % 6 == 0)); then sleep 0.15; fi
for line in "${lines[@]}"; do
    IFS='"' read -r _ _ _ key _ field _ value _ <<<"$line"
    case $field in
    value) printf %s "$value" >"copy/${key##*/}" ;;
    deleted) rm -f "copy/${key##*/}" ;;
    esac
    if [ -e flaky ] && ((RANDOM % 12 == 0)); then exit 1; fi
done
"""


def field(entry, name):
    if name + "_base64" in entry:
        return base64.b64decode(entry[name + "_base64"])
    return None if name == "value" and entry.get("deleted") else entry[name]


def runs(directory):
    """All values and the changed values of each run."""
    path = pathlib.Path(directory, "runs")
    lines = path.read_bytes().splitlines() if path.exists() else []
    return [tuple({field(e, "key"): field(e, "value") for e in part} for part in json.loads(line)) for line in lines]


def changes(directory):
    return [changed for _, changed in runs(directory)]


class Local(unittest.TestCase):
    def setUp(self):
        self.h = self.enterContext(Host())
        self.configure()

    def configure(self, more="", words=""):
        h = self.h
        h.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nreload = {h.write('hook', HOOK, 0o755)} {h.out} {words}\n{more}")

    def write(self, keys):
        operations = [{"request_delete_range": {"key": b64(key)}} if value is None else
                      {"request_put": {"key": b64(key), "value": b64(value)}} for key, value in keys.items()]
        return int(self.h.client.call("/v3/kv/txn", {"success": operations})["header"]["revision"])

    def test_it_runs_at_first_for_a_transaction_and_for_all_missed_puts_but_not_at_a_restart(self):
        h = self.h
        h.start()
        h.wait_status("ok")
        h.wait_applied(self.write({"/app/a": "1", "/app/b": "2", "/app": "top", "/apple": "other"}))
        h.stop()
        h.start()
        h.wait_applied(self.write({"/app/a": "1"}))
        h.stop()
        for keys in {"/app/a": "2"}, {"/app/a": "3", "/app/c": ""}, {"/app/b": None}, {"/app/d": "4"}, {"/app/d": None}:
            revision = self.write(keys)
        h.start()
        h.wait_applied(revision)
        first = {"/app": "top", "/app/a": "1", "/app/b": "2"}
        self.assertEqual(runs(h.out), [({}, {}), (first, first), ({"/app": "top", "/app/a": "3", "/app/c": ""},
                                                                 {"/app/a": "3", "/app/b": None, "/app/c": ""})])

    def test_keys_and_values_are_data(self):
        h = self.h
        keys = {b"/app/\xff\xfe": "x", "/app/logo": bytes(range(256)), "/app/nul": b"a\0b", "/app/dir/": "folder", "/app//x": "y",
                f'/app/$(touch {h.out}/owned) "\\\n': "`id`'\"\\\n\t\x1b ü,", "/app/large": "x" * 1000000}
        self.write(keys)
        h.start()
        h.wait_status("ok")
        h.wait_applied(self.write(dict.fromkeys(keys)))
        self.assertEqual(runs(h.out), [(keys, keys), ({}, dict.fromkeys(keys))])
        self.assertFalse(os.path.exists(h.dest("owned")))
        for path in "generated/app.json", "hooks/app/values.json":
            self.assertEqual(os.stat(os.path.join(h.state, path)).st_mode & 0o777, 0o600)

    def test_after_a_failure_it_gets_the_previous_values_as_changes(self):
        h = self.h
        self.write({"/app/a": "1", "/app/b": "1"})
        h.start()
        h.wait_status("ok")
        done = decree("put", "/app/c", "deadly", "--wait", endpoints=h.endpoints)
        self.assertEqual(done.returncode, REFUSED, done.stdout)
        self.assertEqual(runs(h.out)[-1], ({"/app/a": "1", "/app/b": "1"}, {"/app/c": None}))
        self.assertEqual(decree("put", "/app/c", "2", "--wait", endpoints=h.endpoints).returncode, 0)
        self.assertEqual(changes(h.out)[-1], {"/app/c": "2"})

    def test_a_check_sees_the_new_values_before_the_hook(self):
        h = self.h
        self.configure("check = sh -c '! grep bad {{.src}}'\nverify = sh -c 'grep -q /app/a $DECREE_VALUES'\n")
        self.write({"/app/a": "1"})
        h.start()
        h.wait_status("ok")
        self.write({"/app/a": "bad"})
        h.wait_status("check-failed")
        self.assertEqual(changes(h.out), [{"/app/a": "1"}])

    def test_another_command_and_a_returning_service_get_all_keys(self):
        h = self.h
        self.write({"/app/a": "1", "/app/b": "1"})
        h.start()
        h.wait_status("ok")
        self.configure(words="other")
        h.hup()
        h.wait_log("configuration read again")
        h.wait_applied(self.write({"/app/a": "2"}))
        self.assertEqual(changes(h.out)[1].keys(), {"/app/a", "/app/b"})
        os.unlink(h.path("conf/conf.d/app.conf"))
        h.hup()
        until(LIMIT_S, "the values are gone", lambda: not any(pathlib.Path(h.state).glob("[gh]*/app*")))
        n_runs = len(runs(h.out))
        self.configure(words="other")
        h.hup()
        until(LIMIT_S, "it runs again", lambda: changes(h.out)[n_runs:] == [{"/app/a": "2", "/app/b": "1"}])

    def test_a_service_with_files_may_have_keys_too(self):
        h = self.h
        h.write("conf/templates/t", '{{getv "/web/v"}}')
        self.configure(f"check = test -s {{{{.src}}}}\n[file f]\nsrc = t\ndest = {h.dest()}\n")
        self.write({"/app/a": "1", "/web/v": "1"})
        h.start()
        h.wait_status("ok")
        h.wait_applied(self.write({"/web/v": "2"}))
        h.wait_applied(self.write({"/app/a": "2"}))
        self.assertEqual((h.read("out/app"), changes(h.out)), ("2", [{"/app/a": "1"}, {}, {"/app/a": "2"}]))

    def test_a_daemon_of_the_hook_blocks_no_later_run(self):
        h = self.h
        hook = h.script("hook", f"exec 3<&0; tail -f --pid $PPID /dev/null >/dev/null 2>&1 & cp $DECREE_CHANGED {h.dest()}")
        h.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nreload = {hook}\n")
        h.start()
        for value in "ab":
            h.wait_applied(self.write({"/app/a": value}))
        self.assertEqual(json.loads(h.read("out/app")), [{"key": "/app/a", "value": "b"}])

    def test_without_its_memory_it_does_not_run(self):
        h = self.h
        os.makedirs(f"{h.state}/hooks", 0o700)
        os.chmod(h.state, 0o700)
        h.write("state/hooks/app", "in the way")
        h.start()
        self.assertIn("hooks/app: Not a directory", h.wait_status("down")["error"])
        os.unlink(f"{h.state}/hooks/app")
        h.wait_applied(self.write({"/app/a": "1"}))
        self.assertEqual(changes(h.out)[-1], {"/app/a": "1"})

    def test_mistakes_have_a_place_and_a_remedy(self):
        for text, message in (("[service]\nreload = true\n", "app.conf:2: the service has nothing to do; add"),
                              ("[service]\nkeys = /app\nverify = true\n", "app.conf:2: keys below .* Add reload")):
            self.h.write("conf/conf.d/app.conf", text)
            self.assertRegex(self.h.run("--check-config")[2], message)

    def test_a_hook_that_applies_only_the_changes_ends_with_the_values_of_the_store(self):
        h, seed = self.h, int(os.environ.get("DECREE_SEED", "1"))
        chance, wanted, copy = random.Random(seed), {}, pathlib.Path(h.out, "copy")
        h.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nreload = {h.write('hook', COPIER, 0o755)} {h.out} {seed}\n")
        copy.mkdir()
        h.start()
        for n in range(1000):
            h.write("out/flaky", "")
            name, value = f"k{chance.randrange(12)}", chance.choice(["a", "b", "c", None])
            self.write({f"/app/{name}": value})
            wanted[name] = value
            if chance.random() < 0.2:
                count = h.read("out/count")
                self.write({"/app/n": str(n)})
                h.hup()
                until(LIMIT_S, "the hook runs", lambda: h.read("out/count") != count, 0.002)
            if chance.random() < 0.04:
                h.kill9()
                h.start()
            if n % 50 == 49:
                os.unlink(h.dest("flaky"))
                wanted["n"] = "last"
                revision = self.write({"/app/n": "last", "/app/round": str(n)})
                until(LIMIT_S, "the hook succeeds", lambda: h.hup() or h.status().get("rendered_revision", 0) >= revision, 0.1)
                h.wait_applied(revision)
                subprocess.run(["flock", f"{h.state}/hooks/app/lock", "true"], check=True)
                self.assertEqual({path.name: path.read_text() for path in copy.iterdir()},
                                 {"round": str(n), **{name: value for name, value in wanted.items() if value}}, f"seed {seed}")
        self.assertIn("the reload failed", h.log())
        self.assertIn("rolled back an unfinished change", h.log())

    def test_the_hook_of_a_new_agent_waits_for_the_hook_of_a_killed_agent(self):
        h = self.h
        hook = h.script("hook", f'cd {h.out}; v=$(grep -o "v[0-9]" "$DECREE_VALUES"); touch began.$v\n'
                                "while [ $v = v1 ] && [ ! -e go ] && [ -e began.v1 ]; do sleep 0.02; done; echo $v >>applied")
        h.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nreload = {hook}\n")
        self.write({"/app/a": "v1"})
        h.start()
        h.wait_file("", "began.v1")
        h.kill9()
        revision = self.write({"/app/a": "v2"})
        h.start()
        inode = os.stat(f"{h.state}/hooks/app/lock").st_ino
        until(LIMIT_S, "the second hook waits", lambda: any(
            "->" in line and f":{inode} " in line for line in h.read("/proc/locks").splitlines()))
        h.write("out/go", "")
        h.wait_applied(revision)
        self.assertEqual(h.read("out/applied"), "v1\nv2\n")

    def test_a_daemon_with_the_input_of_such_a_hook_stops_no_later_hook(self):
        h = self.h
        hook = h.script("hook", f'cd {h.out}; grep -o "v[0-9]" "$DECREE_VALUES" >>applied\n'
                                "if mkdir daemon; then touch daemon/runs; while [ -e daemon/runs ]; do sleep 0.05; done; fi")
        h.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nreload = {hook}\n")
        self.write({"/app/a": "v1"})
        h.start()
        h.wait_file("", "daemon/runs")
        h.kill9()
        h.write("conf/conf.d/app.conf", f"[service]\nkeys = /app\nreload = {hook}\nreload_timeout = 3s\n")
        revision = self.write({"/app/a": "v2"})
        h.start()
        h.wait_applied(revision)
        self.assertEqual(h.read("out/applied").split()[-1], "v2")


def add_hook(lab, more=""):
    hook = pathlib.Path(lab.folder, "hook.sh")
    hook.write_text(HOOK)
    lab.write({"web/conf.d/flags.conf": f"[service]\nkeys = /flags\nreload = sh {hook} {lab.folder}/{{{{.host}}}}\n{more}"})


class InSite(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.hosts = [agent.dir for agent in self.lab.join("h1", "h2")]
        add_hook(self.lab)

    def set_flags(self, text):
        self.lab.write({"values.yaml": f"web: {{a: one}}\nflags: {text}\n"})

    def test_it_gets_the_values_that_a_template_gets(self):
        lab = self.lab
        self.set_flags("""{a: 1, list: [x, y, z], url: !template 'http://{{value "/flags/a"}}/', gone: x}""")
        lab.write({"hosts/h2.yaml": "flags: {a: 2, list: [w], gone: null}\n"})
        lab.run("check", str(lab.site), "--strict")
        lab.apply("--dry-run")
        self.assertEqual([runs(host) for host in self.hosts], [[], []])
        lab.apply("--strict")
        self.assertEqual([changes(host) for host in self.hosts], [
            [{"/flags/a": "1", "/flags/gone": "x", "/flags/list/0": "x", "/flags/list/1": "y", "/flags/list/2": "z", "/flags/url": "http://1/"}],
            [{"/flags/a": "2", "/flags/list/0": "w", "/flags/url": "http://2/"}]])

    def test_a_canary_with_its_own_value_takes_400_certificates(self):
        """Its agent must keep answering, or the apply takes it for dead."""
        flags = {f"shop{i}": f"{i:04}" * 1000 for i in range(400)}
        self.lab.write({"hosts/h1.yaml": "flags: {own: x}\n"})
        for values in {"first": "x"}, flags:
            self.set_flags(json.dumps(values))
            self.lab.apply("--strict")
        self.assertEqual(runs(self.hosts[1])[-1][0], {f"/flags/{name}": value for name, value in flags.items()})

    def test_a_first_hook_does_not_run_in_the_rollback_of_its_apply(self):
        lab, top = self.lab, self.lab.folder + "/{{.host}}"
        section = f"[file plain]\nsrc = app\ndest = {top}/plain\n"
        self.set_flags("{a: 1}")
        lab.write({"web/conf.d/plain.conf": section})
        lab.apply()
        lab.write({"web/conf.d/plain.conf": f'[service]\nshell = yes\nkeys = /flags\nreload = echo "${{DECREE_CHANGED:+keys}}" >>{top}/told\n{section}'})
        lab.apply("--gate=false", code=REFUSED)
        self.assertEqual([path.read_text() for path in pathlib.Path(lab.folder).glob("*/told")], ["keys\n"])

    def test_a_bad_value_stops_at_the_canary_and_a_rollback_lists_its_keys(self):
        lab = self.lab
        self.set_flags("{a: deadly}")
        lab.apply(code=REFUSED)
        self.assertEqual(sorted(len(runs(host)) for host in self.hosts), [0, 1])
        for flags in "{a: 1, b: 1}", "{a: 2, b: 1, c: 1}":
            self.set_flags(flags)
            lab.apply()
        lab.root("compact", str(json.loads(lab.root("put", "/other", "x", "-o", "json"))["header"]["revision"]))
        lab.run("rollback", "--yes")
        self.assertEqual([changes(host)[-1] for host in self.hosts], [{"/flags/a": "1", "/flags/c": None}] * 2)
        before = [len(runs(host)) for host in self.hosts]
        lab.run("put", "/flags/a", "deadly", "--wait", code=REFUSED)
        self.assertEqual(sorted(len(runs(host)) - n for host, n in zip(self.hosts, before)), [0, 2])

    def test_a_removed_hook_does_not_run_and_leaves_no_values(self):
        lab = self.lab
        self.set_flags("{a: 1}")
        for n_runs, words in enumerate((("apply", str(lab.site), "--prune"), ("rollback", "--yes")), 1):
            add_hook(lab)
            self.assertNotIn("edited", lab.apply())
            (lab.site / "web/conf.d/flags.conf").unlink()
            lab.run(*words, "--yes")
            until(LIMIT_S, "the values are gone", lambda: not any(pathlib.Path(lab.folder).glob("h?/state/*/flags.json")))
            self.assertEqual([changes(host) for host in self.hosts], [[{"/flags/a": "1"}] * n_runs] * 2)

    def test_a_diff_masks_secrets_in_each_encoding(self):
        lab, secrets = self.lab, {"text": b'sesame"\tquoted\nsecond line', "binary": b"\xffsesame\0binary"}
        self.set_flags("{a: 1}")
        lab.write({"site.conf": "secret = /flags/key/\n", **{f"../secrets/flags/key/{name}": v for name, v in secrets.items()}})
        said = lab.apply("--secrets", f"{lab.folder}/secrets", "--diff", "h1")
        self.assertIn('"key": "/flags/a", "value": "1"', said)
        self.assertNotRegex(said, f"sesame|quoted|second line|{b64(secrets['binary'])[:8]}")
        self.assertEqual(runs(self.hosts[0])[0][0]["/flags/key/binary"], secrets["binary"])


class Signed(unittest.TestCase):
    def test_a_hook_gets_no_value_that_a_template_would_not_get(self):
        lab = self.enterContext(SignedLab())
        add_hook(lab, "live = /flags/up\nmin_keys = /flags/up 0\n")
        lab.write({"site.conf": "clusters = production\nunsigned = /flags/free/\n", "values.yaml": "web: {a: one}\nflags: {a: 1, b: 1}\n"})
        lab.begin()
        lab.forge_keys({b"/flags/a": b"forged", b"/flags/b": None, b"/flags/new": b"forged", b"/_host/h1/flags/a": b"forged",
                        b"/_group/web/flags/c": b"forged", b"/flags/up/y": b"forged; text"})
        lab.root("put", "/flags/up/x", "10.0.0.1:80")
        lab.root("put", "/flags/free/x", "any; text")
        wanted = {"/flags/a": "1", "/flags/b": "1", "/flags/up/x": "10.0.0.1:80", "/flags/free/x": "any; text"}
        for agent in lab.agents:
            until(LIMIT_S, "the free keys arrive", lambda: runs(agent.dir)[-1][0] == wanted)
            self.assertNotRegex(str(runs(agent.dir)), "forged|None")


if __name__ == "__main__":
    unittest.main()
