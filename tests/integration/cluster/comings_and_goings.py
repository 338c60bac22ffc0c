"""Hosts that are forgotten, return, or are copied; and members that move away under a host."""

import os
import pathlib
import shutil
import signal
import subprocess
import unittest

import machine
from backups_lab import await_states, hosts
from cluster import decree, environment, program, until
from secure_lab import LIMIT_S, Agent, Lab, read
from site_lab import SiteLab


def start_copy(lab, original, name, *words):
    """A machine with the disk of a host, and with a machine id of its own."""
    machine.require("mounts")
    if not read("/etc/machine-id"):
        raise unittest.SkipTest("needs a machine id")
    copy = Agent(lab, name, "copy")
    shutil.copytree(f"{original.dir}/state/credentials", copy.credentials)
    os.chmod(f"{copy.dir}/state", 0o700)
    pathlib.Path(copy.dir, "id").write_text("c0" * 16 + "\n")
    with open(f"{copy.dir}/log", "ab") as log:
        copy.process = subprocess.Popen(
            ["unshare", "-m", "sh", "-ec", f'mount --bind {copy.dir}/id /etc/machine-id; exec "$@"', "sh",
             program("decreed"), "--role=agent", "--name", name, "--conf-dir", copy.dir,
             "--state-dir", f"{copy.dir}/state", *words], stdout=log, stderr=log, env=environment())
    return copy


def has_user(member, host):
    return f"host:{host}" in member.root("user", "list").split()


class Returns(unittest.TestCase):
    def test_a_host_returns_after_its_age_but_not_after_hosts_forget(self):
        with SiteLab() as lab:
            m1 = lab.store
            token = m1.token("--agent", "--read", "/web/", "--group", "web", "--forget-after", "2s")
            web1 = Agent(lab, "web1").start("--join", token)
            web1.follows(m1, "first")
            m1.root("put", "/_host/web1/web/password", "reserves the name")

            def lose():
                web1.stop()
                until(LIMIT_S, "web1 is forgotten", lambda: not has_user(m1, "web1"), 0.2)

            lose()
            stranger = Agent(lab, "web1", "stranger").start("--join", token)
            until(LIMIT_S, "the stranger is refused", lambda: "decree hosts forget web1" in stranger.log())
            stranger.stop()
            web1.start().follows(m1, "back without a token on its command line")
            self.assertIn("web1", m1.root("group", "show", "web"))
            lose()
            m1.root("hosts", "forget", "web1")
            web1.start("--join", token)
            until(2 * LIMIT_S, "its return is refused", lambda: "cannot renew" in web1.log(), 0.2)
            self.assertFalse(has_user(m1, "web1"))

    def test_a_host_regains_its_groups_unless_it_was_removed_meanwhile(self):
        with SiteLab() as lab:
            m1 = lab.store
            web1 = Agent(lab, "web1").start("--join", m1.token("--agent", "--read", "/web/", "--forget-after", "2s"))
            web1.follows(m1, "first")
            for group in "web", "db":
                m1.root("group", "add", group, "web1")
            web1.stop()
            until(LIMIT_S, "web1 is forgotten", lambda: not has_user(m1, "web1"), 0.2)
            m1.root("group", "remove", "db", "web1")
            web1.start().follows(m1, "back")
            until(LIMIT_S, "its group", lambda: "web1" in m1.root("group", "show", "web"), 0.2)
            roles = m1.root("user", "get", "host:web1")
            self.assertEqual(("_group:web" in roles, "_group:db" in roles), (True, False))

    def test_a_full_store_says_that_a_forgotten_host_may_return(self):
        with Lab() as lab:
            m1, = lab.found()
            web1 = Agent(lab, "web1").start("--join", m1.token("--agent", "--read", "/web/", "--forget-after", "1h"))
            web1.follows(m1, "first")
            web1.stop()
            m1.stop()
            m1.up("--quota-backend-bytes", "1048576")
            until(LIMIT_S, "the store is full", lambda: "space" in m1.attempt(
                "put", f"/fill/{os.urandom(8).hex()}", "x" * 100000).stderr)
            self.assertIn("can bring web1 back", m1.attempt("hosts", "forget", "web1").stderr)
            self.assertFalse(has_user(m1, "web1"))

    def test_a_revoked_token_brings_no_host_back(self):
        with Lab() as lab:
            m1, = lab.found()
            token = m1.token("--agent", "--read", "/web/", "--forget-after", "2s")
            web1 = Agent(lab, "web1").start("--join", token)
            web1.follows(m1, "first")
            web1.stop()
            until(LIMIT_S, "web1 is forgotten", lambda: not has_user(m1, "web1"), 0.2)
            m1.root("token", "revoke", token)
            web1.start()
            await_states(m1, web1="refused")

    def test_the_silence_of_all_hosts_does_not_count(self):
        with Lab() as lab:
            m1, = lab.found()
            token = m1.token("--agent", "--read", "/web/", "--forget-after", "4s")
            agents = [Agent(lab, name).start("--join", token) for name in ("web1", "web2")]
            m1.root("put", "/web/a", "1")
            await_states(m1, web1="ok", web2="ok")
            for agent in agents:
                agent.process.kill()
            for agent in agents:  # as their own leases would end, but sooner
                m1.root("put", f"_decree/alive/{agent.name}", "", "--lease", m1.root("lease", "grant", "2").split()[1])
            m1.root("put", "/age", "thrice", "--lease", m1.root("lease", "grant", "14").split()[1])
            until(LIMIT_S, "the age has passed", lambda: m1.attempt("get", "/age", "--raw").returncode != 0, 0.5)
            self.assertTrue(has_user(m1, "web1") and has_user(m1, "web2"))
            agents[0].start()
            until(LIMIT_S, "web2 is forgotten", lambda: not has_user(m1, "web2"), 0.2)

    def test_a_join_that_times_out_tries_again(self):
        with Lab() as lab:
            m1, = lab.found()
            token = m1.token("--agent", "--read", "/web/")
            m1.process.send_signal(signal.SIGSTOP)
            try:
                web1 = Agent(lab, "web1").start("--join", token)
                until(2 * LIMIT_S, "three attempts", lambda: web1.log().count("tries again") >= 3, 0.2)
            finally:
                m1.process.send_signal(signal.SIGCONT)
            web1.follows(m1, "joined")

    def test_commands_follow_the_agent_to_a_new_member(self):
        with Lab() as lab:
            m1, = lab.found()
            web1 = Agent(lab, "web1").start("--join", m1.token("--agent", "--read", "/web/"))
            web1.follows(m1, "first")
            m2 = lab.newcomer("m2")
            m2.up("--join", m1.token())
            until(2 * LIMIT_S, "web1 knows m2", lambda: m2.url in read(web1.dir, "state/members"), 0.2)
            until(LIMIT_S, "m1 has left", lambda: "no member" in m2.attempt("member", "remove", "m1").stderr, 0.2)
            m1.stop()
            web1.follows(m2, "moved")
            conf = pathlib.Path(web1.dir, "decree.conf")
            conf.write_text(f"state-dir = {web1.dir}/state\ndata-dir = {web1.dir}/none\n")
            done = decree("get", "/web/a", "--raw", env=environment(DECREE_CONFIG_FILE=str(conf)))
            self.assertEqual(done.stdout, "moved", done.stderr)
            web1.stop()
            web1.start()  # instead of five minutes
            until(2 * LIMIT_S, "the new CA", lambda: read(web1.credentials, "ca.crt") == read(m2.file("ca.crt")), 0.2)


class Copies(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Lab())
        self.m1, = self.lab.found()
        self.token = self.m1.token("--agent", "--read", "/web/")
        self.web1 = Agent(self.lab, "web1").start("--join", self.token)
        self.web1.follows(self.m1, "first")
        await_states(self.m1, web1="ok")

    def test_a_copy_is_listed_and_writes_nothing_under_the_name(self):
        alive = self.m1.root("get", "_decree/alive/web1")
        start_copy(self.lab, self.web1, "web1")
        name = until(150, "the copy is listed", lambda: [name for name in hosts(self.m1) if "~" in name], 1)[0]
        self.assertIn("a copy of web1", hosts(self.m1)[name]["reason"])
        self.assertEqual(self.m1.root("get", "_decree/alive/web1"), alive)
        self.assertEqual(self.m1.attempt("hosts").returncode, 1)

    def test_with_a_token_a_copy_joins_as_itself_with_a_new_key(self):
        copy = start_copy(self.lab, self.web1, "web2", "--join", self.token)
        await_states(self.m1, web1="ok", web2="ok")
        self.assertNotEqual(read(copy.credentials, "own.key"), read(self.web1.credentials, "own.key"))
        self.m1.root("hosts", "forget", "web1")
        copy.follows(self.m1, "second")


if __name__ == "__main__":
    unittest.main()
