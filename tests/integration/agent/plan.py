"""decree plan with real agents: what it tells, what it leaves alone, and who may see what."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import unittest

import machine
from agent_host import Host
from cluster import b64, decree, environment, program, unb64, until
from secure_lab import LIMIT_S, Agent, Lab, flags, read
from plan_lab import ANSWERS, Case, OPEN, SECRET, keys, needs_trials, run

NGINX = shutil.which("nginx", path="/usr/sbin:/usr/bin")


@contextlib.contextmanager
def background(h, *words):
    with subprocess.Popen([program("decree"), "plan", *words, "--endpoints", h.endpoints], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment()) as p:
        try:
            yield p
        finally:
            p.kill()


def begin_gated(h):
    """The check of a file with "slow" waits for the gate, and then refuses a file with "bad"."""
    h.begin(template='{{range getvs "/app/*"}}{{.}}\n{{end}}', check=h.script("check", f"""
        if grep -q slow {h.dest()}; then
            echo $$ >{h.path("pid")}
            until test -e {h.path("gate")}; do sleep 0.05; done
        fi
        ! grep bad {h.dest()}"""))


@contextlib.contextmanager
def at_gate(h, *words):
    for name in "gate", "pid":
        with contextlib.suppress(FileNotFoundError):
            os.remove(h.path(name))
    with background(h, *words) as p:
        p.check = int(until(LIMIT_S, "the check runs", lambda: read(h.path("pid"))))
        yield p


def pass_gate(h, p):
    h.write("gate", "")
    return p.communicate(timeout=LIMIT_S)[0]


def configure_nginx(conf, out):
    temp = "".join(f"{kind}_temp_path {conf}/temp;\n"
                   for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    for path, text in {
            "conf.d/nginx.conf": f"[service]\ncheck = {NGINX} -t -e stderr -c {out}/main\n"
                                 f"reload = touch {out}/reloaded\n"
                                 f"[file main]\nsrc = main\ndest = {out}/main\nkeys = /web\n"
                                 f"[files sites]\nsrc = site\ndest = {out}/{{{{.name}}}}.site\n"
                                 "each = /web/sites\n",
            "templates/main": f'pid {conf}/pid;\nworker_processes {{{{getv "/web/a"}}}};\nevents {{}}\n'
                              f"http {{\naccess_log off;\n{temp}include {out}/*.site;\n}}\n",
            "templates/site": "{{getv .key}}\n"}.items():
        with open(f"{conf}/{path}", "w", encoding="ascii") as f:
            f.write(text)


class Plans(Case):
    def test_a_key_that_is_built_from_a_value_stays_on_the_host(self):
        with Host() as h:
            h.service(template='{{getv (printf "/app/%s" (getv "/app/v"))}}\n')
            h.put("/app/v", "hush")
            h.start()
            said = h.wait_status("render-error")["error"]
            said += self.says(run(h, "plan", "put", "/app/v", "hush2"), 1, "key does not exist: .*--render")
            self.assertNotIn("hush", said + h.log())
            self.assertIn("key does not exist: /app/hush", h.run("--render")[-1])

    def test_a_host_with_a_broken_service_file_does_not_agree(self):
        with Host() as h:
            with open(f"{h.conf}/conf.d/broken.conf", "w", encoding="ascii") as f:
                f.write("[nonsense\n")
            h.start()
            until(LIMIT_S, "the host reports", lambda: "config-error" in run(h, "hosts").stdout)
            self.says(run(h, "plan", "put", "/web/a", "2"), 1, "h1 +- +untested.*not checked.*broken.conf")

    @needs_trials
    @unittest.skipUnless(NGINX, "nginx is not installed")
    def test_nginx_judges_changed_new_and_removed_files_that_the_host_never_sees(self):
        with Host() as h:
            def times():
                return {name: os.stat(h.dest(name)).st_ctime_ns for name in (".", *os.listdir(h.out))}

            configure_nginx(h.conf, h.out)
            h.put("/web/a", "1")
            h.put("/web/sites/a", "log_format short x;")
            h.put("/web/sites/b", "access_log /dev/null short;")
            h.start()
            until(LIMIT_S, "nginx is ok", lambda: " ok" in run(h, "agent", "status").stdout)
            before = times()
            self.says(run(h, "plan", "put", "/web/a", "2"), 0,
                      r"^HOST.*h1 +nginx +passed +\+1 -1 +\S+/main +touch .*without --apply")
            self.assertEqual(keys(h, SECRET), [])
            out = self.says(run(h, "plan", "put", "/web/a", "many", "--apply"), 1,
                            "failed.*output/nginx.plan")
            self.assertNotIn("many", out + h.log())
            self.assertIn("invalid value", read(h.state, "output/nginx.plan"))
            self.says(run(h, "plan", "put", "/web/sites/c", "nonsense;"), 1, r"failed +\+1 -0")
            self.says(run(h, "plan", "del", "/web/sites/a"), 1, r"failed +\+0 -1")
            self.says(run(h, "plan", "del", "--prefix", "/web/sites/"), 0, r"passed +\+0 -2 +2: ")
            self.says(run(h, "plan", "del", "/web/a"), 1, "failed.*/web/a")
            self.says(run(h, "plan", "put", "/web/unused", "x"), 0, "h1 +- +unchanged")
            self.says(run(h, "plan", "put", "/webs", "x"), 0, "No host reads")
            self.says(run(h, "plan", "txn", "--apply", text='value("/web/a") = "7"\n\n\ndel /web/a'),
                      1, "does not hold")
            self.assertEqual(times(), before)
            self.says(run(h, "plan", "txn", "--apply", "--diff", "h1",
                          text='value("/web/a") = "1"\n\nput /web/a 2\ndel /web/sites/b\nput x y'),
                      0, r"-worker_processes 1;\n\+worker_processes 2;.*-access_log.*Written")
            until(LIMIT_S, "the txn arrives", lambda: "processes 2" in read(h.dest("main")))
            self.says(run(h, "plan", "import", "/web/", "-", "--prune", "--apply", text="a: 3"), 0)
            self.assertEqual(keys(h, "/web/"), ["/web/a"])

    @needs_trials
    def test_real_changes_overtake_a_plan(self):
        with Host() as h:
            begin_gated(h)
            with at_gate(h, "put", "/app/w", "slow and bad") as p:
                h.put("/app/v", "two")
                until(LIMIT_S, "the real change", lambda: read(h.dest()) == "two\n")
                self.assertIn("failed", pass_gate(h, p))
            with at_gate(h, "put", "/app/w", "slow", "--apply") as p:
                h.put("/app/w", "mine")
                self.assertIn("somebody has changed", pass_gate(h, p))
            with at_gate(h, "import", "/app/", h.write("tree", "w: slow"), "--apply") as p:
                run(h, "del", "/app/w")
                h.service(template="new\n")
                h.agent.send_signal(signal.SIGHUP)
                until(LIMIT_S, "the new service", lambda: read(h.dest()) == "new\n")
                self.assertIn("somebody has changed", pass_gate(h, p))
            self.assertEqual(keys(h, "/app/"), ["/app/v"])

    @needs_trials
    def test_an_ended_plan_leaves_nothing(self):
        with Host() as h:
            begin_gated(h)
            with at_gate(h, "put", "/app/v", "slow", "--apply") as p:
                self.says(run(h, "plan", "put", "/app/v", "x", "--wait", "100ms"), 1, "still open")
                with background(h, "put", "/app/v", "x", "--diff", "h1") as second:
                    self.assertIn("waiting for another", second.stdout.readline())
                    p.terminate()
                    self.assertEqual((p.wait(LIMIT_S), second.wait(LIMIT_S)), (1, 0))
                self.assertFalse(os.path.exists(f"/proc/{p.check}"))
            with at_gate(h, "put", "/app/v", "slow") as p:
                p.kill()
                until(LIMIT_S, "the check ends", lambda: not os.path.exists(f"/proc/{p.check}"))
                until(LIMIT_S, "the keys end", lambda: not keys(h, "_decree/plan/"))
            with at_gate(h, "put", "/app/v", "slow"):
                self.assertEqual(h.stop(), 0)
            self.assertEqual((os.listdir(h.out), read(h.dest())), (["app"], "one\n"))

    @needs_trials
    def test_a_host_without_trials_does_not_agree(self):
        with Host() as h:
            h.service(check="true")
            h.put("/app/v", "one")
            machine.require("user_namespaces")
            h.start(before=["unshare", "-r", "sh", "-c",
                            'echo 0 >/proc/sys/user/max_mnt_namespaces && exec "$@"', "-"])
            h.wait_status("ok")
            before = os.stat(h.out).st_ctime_ns
            self.says(run(h, "plan", "put", "/app/v", "two", "--apply"), 1, "not checked.*namespace")
            self.assertEqual(os.stat(h.out).st_ctime_ns, before)

    def test_limits(self):
        with Host() as h:
            h.begin(template='{{range getvs "/app/*"}}{{.}}\n{{end}}')
            tree = "".join(f"k{i:012}: {'v' * 44}\n" for i in range(500))
            self.says(run(h, "plan", "import", "/app/", "-", "--apply", text=tree), 0,
                      r"no check +\+500 -0")
            until(LIMIT_S, "the long file", lambda: len(read(h.dest())) > 500 and os.listdir(h.out) == ["app"])
            self.says(run(h, "plan", "del", "--prefix", "/app/k"), 1, "shrink_max")
            self.says(run(h, "plan", "del", "--prefix", "/app/"), 2, "at most 500")
            self.says(run(h, "plan", "put", "/app/v", text="x" * 2**20), 2, "at most 500")
            self.says(run(h, "plan", "put", "/app/v", "--diff", "h1", text="x\n" * 400000), 0,
                      "the rest is left out")
            self.says(run(h, "plan", "put", "/app/v", "x", "--diff", "h2"), 2, "no host")

    def test_silent_mute_and_hostile_hosts(self):
        with Host() as h:
            for name, scope in ("web", "/app"), ("db", "/db"):
                h.put(f"_decree/hosts/{name}", f'{{"host":"x"}}\n{{"state":"ok","keys":["{scope}"]}}')
            words = "put", "/app/v", "two", "--apply"
            self.says(run(h, "plan", *words), 1, "web +- +silent.*0 of 1")
            h.put("_decree/alive/web", "")
            self.says(run(h, "plan", *words, "--wait", "100ms"), 1, "web +- +silent(?s:.*)web: no answer")
            h.put("/secret", "hidden")
            with background(h, *words, "--diff", "web") as p:
                kv, = until(LIMIT_S, "the plan", lambda: h.client.range(OPEN).get("kvs"))
                number, evil = int(kv["mod_revision"]), "\x1b[2J\r\x9b"
                h.put(ANSWERS + "web", json.dumps({"plan": number - 1, "services": []}))
                h.put(SECRET + "diffs/web/a", evil)
                h.put(ANSWERS + "web", json.dumps({"plan": number, "services": [
                    {"service": evil, "result": evil, "note": evil, "reload": evil, "files": [evil],
                     "diff_key": b64(key)} for key in ("/secret", SECRET + "diffs/web/a")]}))
                out = p.communicate(timeout=LIMIT_S)[0]
            self.assertRegex(out, r"(?s)^\\x1b.*0 of 1")
            self.assertNotRegex(out, "hidden|\x1b|\x9b")
            self.assertEqual(keys(h, "/app/"), [])


class Rights(Case):
    @needs_trials
    @unittest.skipUnless(NGINX, "nginx is not installed")
    def test_a_plan_has_the_rights_of_its_keys(self):
        with Lab() as lab:
            m, = lab.found()
            m.root("put", "/web/a", "1")
            web1 = Agent(lab, "web1")
            configure_nginx(web1.dir, web1.dir)
            web1.start("--join", m.token("--agent", "--read", "/web/"))
            m.root("user", "add", "ann", "--no-password")
            m.root("role", "add", "ann")
            m.root("user", "grant-role", "ann", "ann")
            until(LIMIT_S, "both are ok", lambda: m.attempt("agent", "status").stdout.count(" ok") == 2)

            def ann(*words):
                return decree(*words, env=environment(HOME=lab.folder, XDG_CONFIG_HOME=lab.folder))

            def host(*words):
                return decree(*words, *flags(web1.credentials), endpoints=m.url)

            def grant(*words):
                m.root("role", "grant-permission", "ann", *words)

            self.says(ann("login", m.token("--for", "ann")), 0)
            grant("read", "--prefix", "_decree/")
            grant("write", OPEN)
            grant("read", "/web/a")
            self.says(ann("plan", "put", "/web/a", "2"), 4, "cannot propose")
            grant("readwrite", "/web/a")
            self.says(ann("plan", "put", "/web/a", "many"), 1, "nginx +failed")
            self.says(ann("plan", "put", "/web/a", "2", "--diff", "web1"), 4, "cannot read a diff")
            grant("read", "--prefix", "/web/")
            out = self.says(ann("plan", "put", "/web/a", "2", "--diff", "web1", "--apply", "-o", "json"), 0)
            self.assertIn(b"+worker_processes 2", unb64(json.loads(out)["diff"]))

            self.says(m.attempt("plan", "txn", stdin=None, input="\nput /web/a 3\nput /db/key hidden"), 0)
            proposed = SECRET + "values/db/key"
            until(LIMIT_S, "the journal has it", lambda: "(secret)" in m.root("log", proposed))
            for user in ann, host:
                for words in (("get", proposed), ("log", proposed), ("watch", "--rev=1", proposed),
                              ("get", "--prefix", "_decree/"), ("get", "--prefix", SECRET + "diffs/"),
                              ("put", ANSWERS + "web2", "x"), ("put", SECRET + "diffs/web10/a", "x")):
                    self.says(user(*words), 4, "permission denied")
                self.assertNotIn("hidden", user("log", "--prefix", "_decree/").stdout)
            for key in OPEN, SECRET + "values/web/a":
                self.says(host("put", key, "x"), 4, "permission denied")

            m.root("role", "revoke-permission", "host:web1", OPEN)
            until(LIMIT_S, "the agent notices", lambda: "answers no plans" in web1.log())
            web1.follows(m, "4")
            self.assertEqual(web1.stop(), 0)
