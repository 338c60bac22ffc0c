"""The agent on a member's host uses the other members while its own member is away."""

import json
import os
import pathlib
import unittest

from absent_hosts_lab import WebMembers, await_log, frozen, is_on_socket, start_agent, stopped
from cluster import until
from secure_lab import Agent
from site_lab import LIMIT_S


def alive_since(lab):
    """Each report rewrites the value."""
    key, = json.loads(lab.root("get", "_decree/alive/m3", "-o", "json"))["kvs"]
    return key["create_revision"], key["lease"]


class AbsentMembers(unittest.TestCase):
    def test_a_host_takes_a_version_without_its_member_and_returns(self):
        with WebMembers() as lab:
            lab.deploy()
            alive = alive_since(lab)
            with stopped(lab.members[2]):
                self.assertIn("3 of 3 hosts", lab.apply("--strict"))
                self.assertEqual(lab.files(), ["v1 two"] * 3)
                self.assertTrue(json.loads(lab.value("_decree/hosts/m3").splitlines()[0])["beside_member"])
            await_log(lab.agents[2], "returns to its member")
            until(LIMIT_S, "the agent follows its member", lambda: is_on_socket(lab.agents[2]), 0.1)
            self.assertEqual(alive_since(lab), alive)

    def test_an_agent_leaves_a_frozen_member(self):
        with WebMembers() as lab:
            agent = start_agent(Agent(lab, "web"), lab.members[2])
            await_log(agent, "the store has members=")
            with frozen(lab.members[2]):
                agent.follows(lab.store, "x")

    def test_an_agent_starts_without_its_member_unless_its_endpoint_is_given(self):
        with WebMembers() as lab:
            member = lab.members[2]
            agent = start_agent(Agent(lab, "web"), member)
            await_log(agent, "the store has members=")
            self.assertNotIn(member.url, agent.log())
            agent.stop()
            member.stop()
            start_agent(agent, member).follows(lab.store, "x")
            self.expect_no_store(agent, member, "--endpoints", f"unix://{member.data_dir}/agent.sock")

            # The store's user must not lead root to another key.
            key = pathlib.Path(member.file("own.key"))
            key.symlink_to(key.rename(f"{lab.folder}/key"))
            self.expect_no_store(agent, member)

    def expect_no_store(self, agent, member, *words):
        agent.stop()
        os.remove(f"{agent.dir}/log")
        await_log(start_agent(agent, member, *words), "waiting for the store on this host")
        self.assertNotIn("https://", agent.log())


if __name__ == "__main__":
    unittest.main()
