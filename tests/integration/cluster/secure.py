"""A cluster with its own CA: founding, joining, renewal, rotation, and what a removed member or host
can still do."""

import os
import re
import shutil
import ssl
import subprocess
import unittest

from cluster import Refused, b64, decree, environment, etcdctl, free_ports, until
from peer_tls_lab import QUESTION, hello, peer_status
from secure_lab import Agent, LIMIT_S, Lab, flags, read


class Joining(unittest.TestCase):
    def test_three_commands_make_a_cluster_that_outlives_its_founder(self):
        with Lab(3) as lab:
            m1, m2, m3 = lab.found()
            self.assertNotIn("decree-member-", read(f"/proc/{m2.pid}/cmdline"))
            m3.root("put", "a", "1")
            until(LIMIT_S, "status reaches all", lambda: m2.attempt("status").returncode == 0)
            stranger = decree("get", "a", "--cacert", m1.file("ca.crt"), endpoints=m2.url)
            self.assertIn("user name is empty", stranger.stderr)
            self.assertIn("stays on", m1.attempt("auth", "disable").stderr)
            token = m1.token()
            for m in lab.members:
                m.kill9()
            m2.start("--join", token)  # as from a unit file
            m3.start()
            until(LIMIT_S, "two members serve", lambda: m3.attempt("get", "a").stdout == "a\n1\n")
            Agent(lab, "web1").start("--join", m2.token("--agent", "--read", "/web/")).follows(m3, "x")

    def test_a_member_joins_by_a_snapshot_after_rotations(self):
        with Lab(1, ["--snapshot-count=10", "--quota-backend-bytes=64M"]) as lab:
            m1, = lab.found()
            for i in range(12):
                m1.root("ca", "rotate") if i % 4 == 0 else m1.root("put", f"k{i}", "v" * 100000)
            m1.stop()
            m1.up()
            m2 = lab.newcomer("m2")
            m2.up("--join", m1.token())
            self.assertIn("channel=snapshot", m1.log())
            self.assertEqual(m2.root("get", "k", "--prefix"), m1.root("get", "k", "--prefix"))

    def test_a_member_joins_by_a_snapshot_with_as_many_roles_as_fit(self):
        with Lab(1, ["--snapshot-count=10", "--quota-backend-bytes=64M"]) as lab:
            m1, = lab.found()
            m1.client_tls = ssl.create_default_context(cafile=m1.file("ca.crt"))
            m1.client_tls.load_cert_chain(m1.file("own.crt"), m1.file("own.key"))
            m1.root("role", "add", "large")
            with m1.client(LIMIT_S) as client, self.assertRaisesRegex(Refused, "space exceeded"):
                for i in range(200):
                    client.call("/v3/auth/role/grant", {"name": "large", "perm": {"key": b64(f"{i:40000}")}})
            self.assertGreater(i, 100)
            m1.stop()
            m1.up()
            m2 = lab.newcomer("m2")
            m2.up("--join", m1.token())
            self.assertIn("channel=snapshot", m1.log())
            self.assertIn("large", m2.root("role", "list"))

    def test_wrong_tokens_are_explained_and_add_no_member(self):
        with Lab() as lab, Lab() as other:
            (m1,), (foreign,) = lab.found(), other.found()
            good, revoked, expired = m1.token(), m1.token(), m1.token("--ttl", "1s")
            m1.root("token", "revoke", revoked)
            until(LIMIT_S, "a token expires", lambda: m1.root("token", "list").count("member") == 2)
            m2 = lab.newcomer("m2")
            for token, reason in (
                    (good[:30] + good[31:], "incomplete or mistyped"),
                    (revoked, "knows no such token"),
                    (expired, "knows no such token"),
                    (m1.token("--agent"), "add --role=agent"),
                    (f"{good.split('@')[0]}@127.0.0.1:{foreign.client_port}", "does not have the CA")):
                log = m2.refusal("--join", token)
                self.assertIn(reason, log)
                self.assertNotIn(token[60:90], log + m1.log())
            self.assertEqual(len(m1.root("member", "list").splitlines()), 1)
            foreign.stop()
            self.assertIn("holds another cluster", foreign.refusal("--join", good))
            m2.up("--join", good)

    def test_a_moved_member_is_found_again(self):
        with Lab(3) as lab:
            m1, _, m3 = lab.found()
            m3.stop()
            m3.host, (m3.peer_port,) = "127.0.0.9", free_ports(1)
            m3.up()
            until(LIMIT_S, "the new URL", lambda: m3.peer_url in m1.attempt("member", "list").stdout)
            until(LIMIT_S, "status reaches all", lambda: m1.attempt("status").returncode == 0)

    def test_a_plain_member_becomes_the_founder(self):
        with Lab() as lab:
            m1 = lab.members[0]
            plain = [word.replace("https:", "http:") for word in m1.arguments()]
            m1.start(arguments=plain)
            until(LIMIT_S, "a plain put", lambda: m1.attempt("put", "a", "1").returncode == 0)
            added = m1.root("member", "add", "gone", "--peer-urls", "http://127.0.0.1:1")
            m1.stop()
            self.assertIn("several members and no CA", m1.refusal("--secure"))
            m1.start(arguments=plain)
            until(LIMIT_S, "it serves", lambda: m1.attempt("get", "a").returncode == 0)
            m1.root("member", "remove", added.split()[1])
            m1.stop()
            m2 = lab.newcomer("m2")
            lab.found()
            self.assertEqual(m2.root("get", "a"), "a\n1\n")


class Hosts(unittest.TestCase):
    def test_an_agent_has_the_least_right_until_it_is_forgotten(self):
        with Lab() as lab:
            m1, = lab.found()
            token = m1.token("--agent", "--read", "/web/")
            agent = Agent(lab, "web1").start("--join", token)
            agent.follows(m1, "one")
            until(LIMIT_S, "its report", lambda: re.search(r"web1\W+ok", m1.attempt("hosts").stdout))

            def as_agent(*words):
                return decree(*words, *flags(agent.credentials), endpoints=m1.url).stderr
            lease = m1.root("lease", "grant", "600").split()[1]
            m1.root("put", "lock/holder", "", "--lease", lease)
            for words in (("get", "/db"), ("get", "/web-secrets"), ("put", "/web/a", "x"),
                          ("put", "_decree/hosts/web2", "x"), ("put", "_decree/hosts/web10", "x"),
                          ("token", "create"), ("token", "list"), ("ca", "rotate"),
                          ("lease", "grant", "601"), ("lease", "list"),
                          ("lease", "keep-alive", "--once", lease)):
                self.assertIn("permission denied", as_agent(*words))
            namesake = Agent(lab, "m1", "namesake").start("--join", token)
            self.assertEqual(namesake.process.wait(LIMIT_S), 2)
            twin = Agent(lab, "web1", "twin").start("--join", token)
            until(LIMIT_S, "the twin names the remedy", lambda: "decree hosts forget web1" in twin.log())

            m1.root("hosts", "forget", "web1")
            twin.follows(m1, "two")
            self.assertIn("revoked", as_agent("get", "/web/a"))
            until(LIMIT_S, "the old agent is told", lambda: "revoked" in agent.log())
            self.assertEqual(read(agent.dir, "a"), "one")

    def test_many_agents_join_at_once(self):
        with Lab() as lab:
            m1, = lab.found()
            token = m1.token("--agent", "--read", "/web/")
            for agent in [Agent(lab, f"web{i}").start("--join", token) for i in range(12)]:
                agent.follows(m1, "all")

    def test_the_number_of_tokens_has_a_limit(self):
        with Lab() as lab:
            m1, = lab.found()
            tokens = [m1.token() for _ in range(500 - 1)]  # the founder has made one
            self.assertIn("has 500 tokens", m1.attempt("token", "create").stderr)
            m1.root("token", "revoke", tokens[0])
            m1.token()

    def test_people_log_in_with_a_token_or_a_password(self):
        with Lab() as lab:
            m1, = lab.found()
            m1.root("user", "add", "ann:her password")
            m1.root("user", "grant-role", "ann", "root")

            def at(home, *words):
                return decree(*words, env=environment(HOME=os.path.join(lab.folder, home)))
            token = m1.token("--for", "ann")
            self.assertIn("Logged in as ann", at("laptop", "login", token).stdout)
            self.assertIn("knows no such token", at("thief", "login", token).stderr)
            self.assertEqual(at("laptop", "put", "a", "1").returncode, 0)
            kept = flags(f"{lab.folder}/laptop/.config/decree/credentials")
            for _ in range(2):  # the files know only the first CA
                self.assertEqual(etcdctl(m1.url, *kept, "get", "a").stdout, "a\n1\n")
                self.assertEqual(etcdctl(m1.url, *kept[:2], "--user", "ann:her password", "get",
                                         "a").stdout, "a\n1\n")
                old = read(m1.file("ca.crt"))
                m1.root("ca", "rotate")
                until(LIMIT_S, "the new CA", lambda old=old: read(m1.file("ca.crt")) != old)
            at("next", "login", m1.token("--for", "ann"))
            self.assertEqual(at("next", "get", "a").stdout, "a\n1\n")
            self.assertIn("revoked", at("laptop", "get", "a").stderr)


class Time(unittest.TestCase):
    def test_certificates_are_renewed_and_sleepers_come_back(self):
        """A member and an agent are away while their certificates expire and the CA changes twice."""
        with Lab(3, ["--cert-ttl=6s"]) as lab:
            m1, m2, m3 = lab.found()
            token = m1.token("--agent", "--read", "/web/")
            awake, sleeper = (Agent(lab, name).start("--join", token) for name in ("awake", "sleeper"))
            sleeper.follows(m1, "one")
            self.assertEqual((sleeper.stop(), m3.stop()), (0, 0))
            for _ in range(2):
                m2.root("ca", "rotate")
            ca = m2.root("ca", "show")
            self.assertRegex(subprocess.check_output(  # no wrong clock can spoil a CA
                ["openssl", "x509", "-noout", "-dates"], input=ca, text=True), "(?s)1970.*9999")
            until(LIMIT_S, "the agent has only the new CA",
                  lambda: read(awake.credentials, "ca.crt") == ca)
            for cert in m3.file("own.crt"), f"{sleeper.credentials}/own.crt":
                until(LIMIT_S, "it expires", lambda cert=cert: subprocess.run(
                    ["openssl", "x509", "-checkend", "0", "-in", cert], check=False,
                    stdout=subprocess.DEVNULL).returncode != 0, 0.3)
            awake.follows(m1, "two")
            self.assertNotIn("expired or is revoked\n", m1.log())  # no link has ended
            m3.up()
            until(LIMIT_S, "the member has the new CA", lambda: read(m3.file("ca.crt")) == ca)
            sleeper.start().follows(m3, "three")


class Thieves(unittest.TestCase):
    def test_the_key_of_the_ca_makes_nobody_root_or_another_member(self):
        with Lab(3) as lab:
            m1, m2, m3 = lab.found()
            agent = Agent(lab, "web1").start("--join", m1.token("--agent", "--read", "/web/"))
            agent.follows(m1, "one")
            target, id2, id3 = m1.header(), *(int(m.header()["member_id"]) for m in (m2, m3))
            own = os.path.dirname(m3.file("own.crt"))

            def status(credentials, request):
                return peer_status(m1, credentials and f"{credentials}/own", request)

            def is_revoked(credentials):
                return "revoked" in decree("get", "a", *flags(credentials), endpoints=m1.url).stderr
            self.assertEqual(status(own, QUESTION), 200)
            self.assertIsNone(status(None, QUESTION))
            self.assertEqual(status(agent.credentials, QUESTION), 401)
            for credentials in own, agent.credentials, lab.forge(m3, f"member:{id2:016x}"):
                for channel in "messages", "snapshot":
                    self.assertEqual(status(credentials, hello(target, id2, channel)), 401)
            self.assertTrue(is_revoked(lab.forge(m3, "root")))
            self.assertFalse(is_revoked(own))

            stolen = m3.token()
            m1.root("member", "remove", "m3")
            token, m4 = m2.token(), lab.newcomer("m4")
            self.assertIn("knows no such token", m4.refusal("--join", stolen))
            m4.up("--join", token)
            self.assertEqual(m3.wait_end(LIMIT_S), 2)
            until(LIMIT_S, "a new CA", lambda: read(m1.file("ca.crt")) != read(own, "ca.crt"))
            self.assertTrue(is_revoked(own))
            self.assertEqual(status(own, QUESTION), 401)
            self.assertEqual(status(own, hello(target, id3)), 410)
            self.assertEqual(status(lab.forge(m3, f"member:{7:016x}"), hello(target, 7)), 401)
            agent.follows(m2, "two")

    def test_a_backup_has_no_key_and_is_restored_with_or_without_it(self):
        with Lab() as lab:
            m1, = lab.found()
            agent = Agent(lab, "web1").start("--join", m1.token("--agent", "--read", "/web/"))
            agent.follows(m1, "one")
            backup, kept = (os.path.join(lab.folder, name) for name in ("backup", "authority"))
            m1.root("snapshot", "save", backup)
            self.assertNotIn("PRIVATE KEY", read(backup))
            shutil.copy(m1.file("authority"), kept)

            def restore():
                m1.stop()
                shutil.rmtree(m1.data_dir)
                done = decree("snapshot", "restore", backup, "--name", "m1", "--data-dir",
                              m1.data_dir, "--initial-advertise-peer-urls", m1.peer_url)
                self.assertEqual(done.returncode, 0, done.stderr)
            restore()
            os.mkdir(m1.file(""))
            shutil.copy(kept, m1.file(""))
            m1.up("--secure")
            agent.follows(m1, "with the old CA")
            self.assertEqual(read(m1.file("authority")), read(kept))  # for the next restore
            restore()
            m1.up("--secure")
            agent.stop()
            agent.start("--join", m1.token("--agent")).follows(m1, "with a new CA")
            self.assertIn("needs a new token", m1.log())
