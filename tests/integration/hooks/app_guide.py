"""The examples of the guide for applications, and what a program learns when it waits."""

import json
import pathlib
import re
import subprocess
import sys
import textwrap
import unittest

from cluster import TOP, Cluster, end_process, environment, program, until
from secure_lab import flags
from site_lab import LIMIT_S, REFUSED, SiteLab

PAGE = pathlib.Path(TOP, "docs/guides/applications.md").read_text("utf-8")
BLOCKS = [textwrap.dedent(block) for block in re.findall(r"^    .*\n(?:\n*    .*\n)*", PAGE, re.M)]


def block(word):
    return next(text for text in BLOCKS if word in text)


class Guide(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.variables = environment(PATH=f"{pathlib.Path(program('decree')).parent}:/usr/bin:/bin", no_proxy="*")
        subprocess.run(["sh", "-c", block("program add")], cwd=lab.folder, check=True, stderr=subprocess.DEVNULL,
                       env={**self.variables, "DECREE_ENDPOINTS": f"unix://{lab.store.data_dir}/agent.sock"})

    def start(self, *words):
        process = self.enterContext(subprocess.Popen(["sh", "-c", 'set -a; . ./shop.env; exec "$@"', "sh", *words], text=True,
                                                     cwd=self.lab.folder, env=self.variables, stdout=subprocess.PIPE))
        self.addCleanup(end_process, process)
        return process

    def shell(self, text):
        return self.start("sh", "-ec", block("call() {") + text)

    def python(self, text):
        return self.start(sys.executable, "-c", block("import base64") + text)

    def output(self, process):
        text = process.communicate(timeout=LIMIT_S)[0]
        self.assertEqual(process.returncode, 0, text)
        return text

    def locks(self):
        return self.lab.store.attempt("locks", "/locks/shop/").stdout

    def hold(self, name):
        """Root has the lock until the returned process ends."""
        holder = self.enterContext(subprocess.Popen(
            [program("decree"), "--endpoints", f"unix://{self.lab.store.data_dir}/agent.sock", "lock", name, "--", "cat"],
            stdin=subprocess.PIPE, env=self.variables))
        until(LIMIT_S, "root has the lock", lambda: "holds" in self.locks())
        return holder

    def test_the_command_waits_for_the_hosts(self):
        lab = self.lab
        lab.join("h1", "h2")
        lab.write({"web/conf.d/app.conf": lab.service("app", keys="/shop"), "web/templates/app": '{{getv "/shop/mode" ""}}'})
        lab.apply()
        self.assertIn("is live on 2 of 2 hosts", self.output(self.shell(block("sale --wait"))))
        self.assertEqual(lab.files("app.seen"), ["sale"] * 2)

    def test_curl_writes_and_watches(self):
        watcher = self.start("sh", "-c", block("call() {").replace("curl", "exec curl") + block("call watch"))
        self.assertTrue(json.loads(watcher.stdout.readline())["result"]["created"])
        self.output(self.shell(block("call kv/put")))
        self.assertEqual(self.lab.value("/shop/mode"), "sale")
        self.assertEqual(json.loads(watcher.stdout.readline())["result"]["events"][0]["kv"]["value"], "c2FsZQ==")

    def test_curl_locks_and_elects(self):
        migrated = pathlib.Path(self.lab.folder, "migrated")
        with self.hold("/locks/shop/migrate"):
            waiter = self.shell(block("call lock/lock").replace("./migrate", "touch migrated"))
            until(LIMIT_S, "curl waits", lambda: "waits" in self.locks())
            self.assertFalse(migrated.exists())
        self.output(waiter)
        self.assertTrue(migrated.exists())
        self.assertNotIn("holds", self.locks())
        self.assertTrue(self.output(self.shell(block("call election"))).endswith("web1"))

    def test_python_locks_writes_elects_and_watches(self):
        with self.hold("/locks/shop/migrate"):
            leader = self.python(block("with lock("))
            until(LIMIT_S, "it waits", lambda: "waits" in self.locks())
            self.assertIsNone(self.lab.value("/shop/schema"))
        self.assertEqual(leader.stdout.readline(), "/shop/schema 2\n")
        self.assertRegex(self.locks(), r"/locks/shop/leader +holds.*web1")
        self.lab.root("put", "/shop/mode", "sale")
        self.lab.root("del", "/shop/schema")
        self.assertEqual([leader.stdout.readline() for _ in range(2)], ["/shop/mode sale\n", "/shop/schema None\n"])

    def test_a_python_leader_renews_its_lease_and_ends_without_it(self):
        leader = self.python('def call(path, inner=call, **more):\n    reply = inner(path, **more)\n'
                             '    print(path, more.get("ID"), flush=True)\n    return reply\n'
                             'with elect("/locks/shop/leader", "web1", ttl=6):\n    threading.Event().wait()')
        lines = [leader.stdout.readline().split() for _ in range(4)]
        self.assertEqual([line[0] for line in lines[2:]], ["lease/keepalive"] * 2)
        self.lab.root("lease", "revoke", f"{int(lines[3][1]):x}")
        self.assertEqual(leader.wait(LIMIT_S), 1)


class Waiting(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        lab.join("h1", "h2", "h3")
        lab.write({"values.yaml": "web: {a: one, password: sesame}\n",
                   "web/templates/app": '{{getv "/web/password"}} {{getv "/web/own/mode" ""}}\n'})
        lab.apply()
        lab.root("program", "add", "shop", f"{lab.folder}/shop", "--write", "/web/own/")
        self.user = flags(f"{lab.folder}/shop/credentials")

    def test_a_program_learns_of_a_refusal_but_no_other_value(self):
        lab = self.lab
        said = lab.run("put", "/web/own/mode", "bad", "--wait", user=self.user, code=REFUSED)
        self.assertIn("check-failed", said)
        self.assertIn("sesame", lab.root("why"))
        said += lab.run("get", "--prefix", "_decree/hosts/", user=self.user) + lab.run("get", "--prefix", "_decree/alive/", user=self.user)
        self.assertNotIn("sesame", said)
        for words in ("get", "/web/password"), ("put", "_decree/hosts/h1", "x"), ("get", "--prefix", "_decree/site/"):
            lab.run(*words, user=self.user, code=4)
        lab.root("program", "add", "reader", f"{lab.folder}/reader", "--read", "/web/own/")
        lab.run("get", "--prefix", "_decree/hosts/", user=flags(f"{lab.folder}/reader/credentials"), code=4)

    def test_reported_output_shows_it_no_secret(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /web/password\n", "values.yaml": "web: {a: one}\n", "../secrets/web/password": "open-sesame",
                   "web/conf.d/app.conf": lab.service("app", more="report_output = yes")})
        lab.make_private()
        lab.apply("--secrets", f"{lab.folder}/secrets")
        said = lab.run("put", "/web/own/mode", "bad", "--wait", user=self.user, code=REFUSED)
        self.assertRegex(said, "exited with status 1: .*bad")
        self.assertNotIn("sesame", said + lab.run("get", "--prefix", "_decree/hosts/", user=self.user))

    def test_a_put_without_an_effect_says_so(self):
        lab, note = self.lab, "No file has changed, and no hook has run."
        self.assertNotIn(note, lab.run("put", "/web/own/mode", "sale", "--wait", user=self.user))
        self.assertIn(note + " If one should have", lab.run("put", "/web/own/mdoe", "closed", "--wait", user=self.user))
        self.assertIn(note + "\n", lab.run("put", "/web/own/mode", "sale", "--wait", user=self.user))
        self.assertTrue(json.loads(lab.run("del", "/web/own/mdoe", "--wait", "-o", "json"))["arrival"]["unchanged"])
        lab.write({"web/templates/app": '{{if eq .host "h3"}}{{getv "/web/own/mode"}}{{end}}\n'})
        lab.apply()
        self.assertNotIn("unchanged", json.loads(lab.run("put", "/web/own/mode", "last", "--wait", "-o", "json"))["arrival"])
        self.assertEqual(lab.files(), ["", "", "last"])


class WithoutTls(unittest.TestCase):
    def test_python_needs_only_the_endpoint(self):
        member = self.enterContext(Cluster(1)).start()
        script = block("import base64") + 'put("/shop/mode", "sale"); print(next(watch("/shop")))'
        self.assertEqual(subprocess.check_output([sys.executable, "-c", script], text=True, timeout=LIMIT_S,
                                                 env=environment(ETCDCTL_ENDPOINTS=member.url, no_proxy="*")), "('/shop/mode', 'sale')\n")


if __name__ == "__main__":
    unittest.main()
