"""What decree hosts says is true, and the commands that it prints mend the matter."""

import json
import re
import shlex
import signal
import unittest

import agent_host
import agent_rights_lab
from cluster import Cluster, EtcdMember, Member, decree, until
from secure_lab import LIMIT_S, Agent, Lab


class Listing(unittest.TestCase):
    def setUp(self):
        self.h = self.enterContext(agent_host.Host())

    def decree(self, *words):
        return decree(*words, endpoints=self.h.endpoints)

    def states(self):
        return {h["host"]: h["state"] for h in json.loads(self.decree("hosts", "-o", "json").stdout)["hosts"]}

    def report(self, host, *services, alive=True):
        lines = [{"host": host}, *({"service": "lb", "state": "ok", "keys": ["/lb"], **s} for s in services)]
        self.h.put(f"_decree/hosts/{host}", "\n".join(map(json.dumps, lines)))
        if alive:
            self.h.put(f"_decree/alive/{host}", "{}")

    def test_a_frozen_host_is_behind_after_a_deletion_and_a_compaction(self):
        h = self.h
        for key in "/app", "/app/w":
            h.put(key, "1")
        h.begin()
        for key in "/app", "/app/w":
            h.agent.send_signal(signal.SIGSTOP)
            self.decree("compact", str(h.put("/app-other", "1")))
            before = self.states()
            self.decree("del", key)
            self.decree("compact", str(h.put("/other", "1")))
            after = self.states()
            h.agent.send_signal(signal.SIGCONT)
            self.assertEqual((before, after), ({"h1": "ok"}, {"h1": "behind"}))
            until(LIMIT_S, "the host follows", lambda: self.states() == before, 0.1)

    def test_a_put_of_the_same_value_leaves_no_host_behind(self):
        self.h.begin()
        for _ in range(3):
            self.h.put("/app/v", "one")
            until(LIMIT_S, "the host is ok", lambda: self.states() == {"h1": "ok"}, 0.1)

    def test_the_history_shows_the_deletion_for_a_record_without_counts(self):
        self.report("old", {"rendered_revision": self.h.put("/lb/a", "1")})
        self.assertEqual(self.states(), {"old": "ok"})
        self.decree("del", "/lb/a")
        self.assertEqual(self.states(), {"old": "behind"})

    def test_a_host_alone_in_its_group_has_no_canary(self):
        for host, group, keys in ("a", "1", "/lb"), ("b", "1", "/lb"), ("c", "2", "/lb/x"), ("d", "3", "/db"):
            self.report(host, {"group": group, "keys": [keys]})
        for pattern in "*", "[ac]", "c":
            done = self.decree("hosts", pattern)
            self.assertEqual((done.returncode, re.findall(r"(?m)^(\w) .*no canary", done.stdout)), (0, ["c"]))

    def test_remedies_and_notes_are_whole(self):
        for state, filler in ("broken", "x" * 100), ("too-few", "x" * 5000), ("no-keys", "\nx\n"):
            self.report(state, {"state": state, "error": f"cause{filler} run: decree this"}, {"error": "note"})
            self.assertRegex(self.decree("hosts", state).stdout, f"{state}: cause.*run: decree this; lb: ok: note")
        self.assertEqual(self.states(), {"broken": "down", "too-few": "refused", "no-keys": "refused"})

    def test_a_selection_forgets_only_silent_hosts(self):
        for host in "web1", "web2", "db1", "db2", "db*", "-it's":
            self.report(host, alive=host == "web1")
        for host in "db[*]", "?it*":
            self.decree(*shlex.split(re.search("run decree (.*)", self.decree("hosts", host).stdout)[1]))
        for words, code, left in (("", 2, "db1 db2 web1 web2"), ("--state ok", 2, "db1 db2 web1 web2"),
                                  ("web*", 0, "db1 db2 web1"), ("web*", 1, "db1 db2 web1"),
                                  ("--state silent", 0, "web1"), ("--state silent", 0, "web1")):
            self.assertEqual(self.decree("hosts", "forget", *words.split()).returncode, code)
            self.assertEqual(list(self.states()), left.split())


class Rights(unittest.TestCase):
    def test_the_printed_remedy_gives_the_keys_and_the_canary(self):
        with Lab() as lab:
            h = agent_rights_lab.Host(lab)
            h.member.root("put", "/it's", "top")
            h.add("db", "/db, /it's", "[service]\nreload = true\n")
            h.join()
            found = until(LIMIT_S, "a remedy", lambda: re.search("run: (.*)", h.member.attempt("hosts").stdout), 0.1)
            for command in found[1].split(" && "):
                h.member.root(*shlex.split(command)[1:])
            h.has("db", "top", "/db/a")
            h.member.root("put", "/db/a", "new")
            h.has("db", "top", "new")
            until(LIMIT_S, "no complaint", lambda: h.member.attempt("agent", "status").returncode == 0, 0.1)
            self.assertEqual(h.member.attempt("hosts").returncode, 0)  # although it cannot read /web

    def test_a_host_without_a_token_gets_the_rights_for_its_user(self):
        for member in Member, EtcdMember:
            with self.subTest(member.__name__), Cluster(1, ["--bcrypt-cost=4"], member=member) as c:
                def run(line, code=0, user=("--user", "root:pw")):
                    done = decree(*user, *line.split(), endpoints=c.endpoints())
                    self.assertEqual(done.returncode, code, done.stderr)
                    return done.stdout
                c.start()
                for line in ("user add root:pw", "user add a:pw", "user add shared:pw", "role add root",
                             "user grant-role root root", 'put _decree/hosts/b {"host":"b","user":"shared"}'):
                    run(line, user=())
                c.members[0].call("/v3/auth/enable", {})
                run("hosts grant c /c/", 1)
                run("hosts grant a lb", 2)
                for host, user, more in ("a", "a", ""), ("b", "shared", ""), ("c", "shared", "--for shared"):
                    run(f"hosts grant {host} /{host}/ {more}")
                    self.assertRegex(run(f"auth explain {user} /{host}/x"), "read: yes.*\nwrite: no")
                    self.assertIn("write: yes", run(f"auth explain {user} _decree/turns/{host}/x"))
                run("role grant-permission host:a readwrite --prefix /a/")
                run("hosts grant a /a/")
                self.assertIn("write: yes", run("auth explain a /a/x"))

    def test_a_forgotten_name_is_free_for_a_new_machine(self):
        with Lab() as lab:
            m, = lab.found()
            token = m.token("--agent", "--read", "/web/")
            for machine in "first", "second":
                agent = Agent(lab, "web1", machine).start("--join", token)
                agent.follows(m, machine)
                until(LIMIT_S, "a report", lambda: "web1" in m.attempt("hosts").stdout, 0.1)
                agent.stop()
                m.root("hosts", "forget", "--state", "silent")

    def test_silent_hosts_go_by_the_age_of_their_token(self):
        with Lab() as lab:
            m, = lab.found()
            plain, aging = (m.token("--agent", "--read", "/web/", *more) for more in ((), ("--forget-after=8s",)))
            m.root("put", "/web/a", "1")
            _, *stopped = (Agent(lab, name).start("--join", token)
                           for name, token in (("alive", aging), ("kept", plain), ("gone", aging)))
            until(LIMIT_S, "all report", lambda: "3 hosts, 3 ok" in m.attempt("hosts").stdout, 0.1)
            m.root("token", "revoke", aging)
            for agent in stopped:
                agent.stop()
            m.stop()
            m.up()
            until(LIMIT_S, "a host goes", lambda: "host:gone" not in m.root("role", "list"), 0.2)
            self.assertEqual(m.root("user", "list").split(), ["host:alive", "host:kept", "root"])
            self.assertNotIn("gone", m.attempt("hosts").stdout)
            Agent(lab, "gone", "new").start("--join", plain).follows(m, "2")
