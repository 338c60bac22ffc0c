"""Without options, decree finds the member or the agent of its host."""

import os
import pathlib
import unittest

from cluster import Cluster, decree, environment
from secure_lab import Agent, Lab


def on_host(lab, conf, *words):
    path = pathlib.Path(lab.folder, "decree.conf")
    path.write_text(conf)
    return decree(*words, env=environment(DECREE_CONFIG_FILE=str(path), HOME=lab.folder))


class ThisHost(unittest.TestCase):
    def ok(self, *args):
        done = on_host(*args)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_an_open_member_is_found_by_socket_urls_or_endpoints(self):
        with Cluster() as lab:
            m = lab.start()
            self.ok(lab, f"data-dir = {m.data_dir}", "put", "/a", "found")
            for key in ("listen-client-urls", "endpoints"):
                self.assertIn("found", self.ok(lab, f"data-dir = /none\n{key} = {m.url}", "get", "/a"))

    def test_members_and_agents_lend_their_logins(self):
        with Lab(2) as lab:
            m = lab.found()[0]
            agent = Agent(lab, "web").start("--join", m.token("--agent", "--read", "/web/"))
            agent.follows(m, "found")
            of_member = f"data-dir = {m.data_dir}"
            of_agent = f"data-dir = /none\nstate-dir = {agent.dir}/state"
            for conf in (of_member, of_agent):
                self.assertIn("m2", self.ok(lab, conf, "status"))
                self.assertIn("found", self.ok(lab, conf, "agent", "render", "--conf-dir", agent.dir))
            self.assertIn("permission denied", on_host(lab, of_agent, "get", "/db").stderr)

    def test_a_fifo_in_the_data_directory_holds_nobody_up(self):
        with Lab() as lab:
            m = lab.found()[0]
            for name in ("endpoints", "ca.crt", "own.crt", "own.key"):
                trap = pathlib.Path(lab.folder, name, "credentials")
                trap.mkdir(parents=True)
                os.mkfifo(trap / name)
                for other in {"ca.crt", "own.crt", "own.key"} - {name}:
                    os.link(m.file(other), trap / other)
                done = on_host(lab, f"data-dir = {trap.parent}", "--endpoints", m.url, "put", "/a", "1")
                self.assertEqual(done.returncode == 0, name == "endpoints", done.stderr)
