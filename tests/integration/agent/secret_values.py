"""Marks of secrets: where the values do not appear, and that no command loses them."""

import glob
import json
import os

from agent_host import Host
from cluster import b64, decree, environment
from plan_lab import Case, needs_trials, run
from waiting_lab import REFUSED, wait


def journal_bytes(h):
    run(h, "log", "/")  # a search follows all queued records
    paths = glob.glob(h.path("**", "journal", "*"), recursive=True)
    found = b""
    for path in paths:
        with open(path, "rb") as f:
            found += f.read()
    return found


class Secrets(Case):
    def hides(self, done, code=0, pattern=""):
        out = self.says(done, code, pattern)
        for form in "hunter", b64("hunter"):
            self.assertNotIn(form, out)
        return out

    def test_the_journal_gets_no_value_after_the_mark(self):
        with Host(options=["--snapshot-count=5"]) as h:
            h.put("/db/pw", "hunter-early")
            for _ in range(2):
                self.says(run(h, "secret", "add", "/db/"), 0)
            self.assertEqual(run(h, "secret", "list").stdout, "/db/\n")
            for wrong in "", "/a\n/b", "/db/*", "/_host/h1/x", "_decree/x", "/" * 9000:
                self.says(run(h, "secret", "add", wrong), 2)
            first = h.put("/db/pw", "hunter2")
            for i in range(30):
                h.put("/open", f"plain{i}")
            h.store.stop()
            h.start_store()
            for key in "/db/pw", "/_group/web/db/pw", "/_host/h1/db/pw", "_decree/site/versions/1":
                last = h.put(key, "hunter2b")
            self.hides(run(h, "log", "--prefix", "/"), 0, r"/db/pw +\(secret\) +\(secret\).*plain")
            self.hides(run(h, "log", "/db/pw", "-o", "json"), 0, '"secret":true')
            self.says(run(h, "log", "/db/pw", "--with-secrets"), 0, "hunter-early")
            self.hides(run(h, "diff", "/db/pw", f"--rev={first}"), 1, "Secret values .* differ")
            self.hides(run(h, "diff", "/open", "/db/pw"), 1)
            self.hides(run(h, "revert", "/db/pw", f"--rev={first}"))
            self.says(run(h, "compact", str(last + 1)), 0)
            self.hides(run(h, "revert", "/db/pw", f"--rev={last}"), 4, "keeps no secret value")
            self.assertEqual(run(h, "get", "--raw", "/db/pw").stdout, "hunter2")
            self.says(run(h, "secret", "add", "z/"), 0)
            h.put("z/after-the-marks", "hunter2")
            self.says(run(h, "del", "--prefix", ""), 0)
            h.put("/db/pw", "unmarked")
            found = journal_bytes(h)
            self.assertTrue(b"unmarked" in found and b"hunter2" not in found)
            self.says(run(h, "secret", "remove", "/db/"), 1, "not a mark")

    def test_export_import_and_edit_keep_secrets_without_showing_them(self):
        with Host() as h:
            run(h, "secret", "add", "/app/pw")
            h.put("/app/pw", "hunter2")
            h.put("/app/v", "one")
            self.hides(run(h, "export", "/app/", h.path("a.yaml")), 0, "left out 1 secret key")
            self.assertEqual(h.read("a.yaml"), "v: one\n")
            self.says(run(h, "diff", "--prefix", "/app/", "--file", h.path("a.yaml")), 0)
            for words in ("import",), ("plan", "import", "--apply"):
                self.says(run(h, *words, "/app/", h.path("a.yaml"), "--prune"), 0, "does not prune 1")
            editor = h.script("editor", 'cat "$1"; sed -i s/one/two/ "$1"')
            self.hides(decree("edit", "--prefix", "/app/", "--endpoints", h.endpoints,
                              env=environment(VISUAL=editor, TMPDIR=h.folder)), 0, "v: one")
            self.assertEqual(json.loads(run(h, "export", "/app/", "--with-secrets", "-o", "json").stdout),
                             {"pw": "hunter2", "v": "two"})
            self.hides(run(h, "import", "/app/", h.path("a.yaml"), "--prune", "--with-secrets"), 0,
                       "delete /app/pw")

    def test_new_files_with_secrets_are_private(self):
        with Host() as h:
            def modes():
                return {name: os.stat(h.dest(name)).st_mode & 0o777 for name in os.listdir(h.out)
                        if name[0] != "."}

            h.write("conf/conf.d/set.conf",
                    f"[files s]\nsrc = s\ndest = {h.out}/{{{{.name}}}}\neach = /app/set\n")
            h.write("conf/templates/s", "{{getv .key}}")
            h.service("chosen", '{{getv "/app/set/key"}}', mode="0640")
            h.service("listed", '{{getv "/app/go"}}{{range getvs "/app/set/*"}}{{.}}{{end}}')
            h.put("/app/set/cert", "public")
            h.begin()
            run(h, "secret", "add", "/app/set/key")
            self.says(wait(h, "txn", text="\nput /app/set/key hunter2\nput /app/go 1\n"), 0)
            wanted = {"app": 0o644, "cert": 0o644, "key": 0o600, "chosen": 0o640, "listed": 0o600}
            self.assertEqual(modes(), wanted)
            os.chmod(h.dest("key"), 0o640)
            self.says(wait(h, "put", "/app/set/key", "hunter3"), 0)
            self.assertEqual(modes()["key"], 0o640)

            self.assertEqual(h.stop(), 0)
            h.store.stop()
            os.remove(h.dest("key"))
            h.start()
            h.wait_file("hunter3", "key", limit_s=60)
            self.assertEqual(modes(), wanted)
            self.assertEqual(h.stop(), 0)
            self.assertEqual({os.stat(os.path.join(top, name)).st_mode & 0o077
                              for top, _, names in os.walk(h.state) for name in names}, {0})

    @needs_trials
    def test_plans_and_reasons_are_masked(self):
        for reports in "no", "yes":
            with self.subTest(reports), Host() as h:
                h.put("/app/pw", "hunter2")
                h.begin(template='{{getv "/app/v"}} {{getv "/app/pw"}} {{base64Encode (getv "/app/pw")}}\n',
                        check=h.script("check", f"! grep bad {h.dest()}"), report_output=reports, mode="0600")
                run(h, "secret", "add", "/app/pw")
                line = r"bad \(secret\) \(secret\)"
                self.hides(run(h, "plan", "txn", "--diff=h1", text="\nput /app/v bad\nput /app/pw hunter3"),
                           1, r"-one \(secret\) \(secret\)\n\+" + line)
                self.hides(run(h, "why", "--plan", "h1", "app"), 0, line if reports == "no" else "")
                self.hides(wait(h, "put", "/app/v", "bad"), REFUSED)
                self.hides(run(h, "why"), 0, line)
                self.assertNotIn(b"hunter3", journal_bytes(h))
