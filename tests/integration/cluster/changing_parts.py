"""A host changes its part without systemd: an agent becomes a member, a member is replaced, a host is rebuilt."""

import json
import os
import re
import shutil
import subprocess
import unittest

from cluster import end_process, environment, program, until
from secure_lab import Agent, SecureMember, read
from site_lab import LIMIT_S, SiteLab


class MemberWithAgent(SecureMember):
    """It has the directories of an agent, and no --name."""

    def __init__(self, lab, agent):
        super().__init__(lab, f"store-of-{os.path.basename(agent.dir)}")
        self.agent = agent
        lab.members.append(self)

    def arguments(self):
        return [program("decreed"), "--data-dir", self.data_dir, "--listen-client-urls", self.url,
                "--listen-peer-urls", self.peer_url, "--conf-dir", self.agent.dir,
                "--state-dir", f"{self.agent.dir}/state", "--services-from-store"]


class ChangingParts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def groups_of(self, host):
        return json.loads(self.lab.value(f"_decree/site/hosts/{host}"))["groups"]

    def member_names(self):
        return sorted(m["name"] for m in json.loads(self.lab.root("member", "list", "-o", "json"))["members"])

    def test_an_agent_becomes_a_member_with_its_name_groups_and_values(self):
        lab = self.lab
        web2, = lab.join("web2")
        lab.write({"hosts/web2.yaml": "web:\n  a: mine\n"})
        lab.apply()
        web2.stop()
        member = MemberWithAgent(lab, web2)
        member.up("--join", lab.store.token("--group", "lb,web"))
        self.assertEqual(self.member_names(), sorted([lab.store.name, "web2"]))
        self.assertEqual(self.groups_of("web2"), ["web", "lb"])
        self.assertNotIn("host:web2", lab.root("user", "list") + lab.root("role", "list"))
        self.assertFalse(os.path.exists(web2.credentials))

        member.stop()
        member.up()
        lab.root("put", "/_host/web2/web/a", "still mine")
        until(LIMIT_S, "the member has its values", lambda: read(web2.dir, "app") == "v1 still mine\n")

    def test_a_member_on_another_machine_revokes_no_agent_of_its_name(self):
        lab = self.lab
        lab.join("web2")
        other = MemberWithAgent(lab, Agent(lab, "web2", "other"))
        lab.agents.pop()
        said = other.refusal("--name", "web2", "--join", lab.store.token("--group", "web"))
        self.assertIn("another host has had the name web2", said)
        self.assertIn("host:web2", lab.root("user", "list"))

    def test_a_successor_gets_the_consent_and_the_groups(self):
        lab = self.lab
        web2, = lab.join("web2")
        lab.apply()
        web2.stop()
        MemberWithAgent(lab, web2).up("--join", lab.store.token())
        agent = Agent(lab, "web5")
        shutil.rmtree(f"{agent.dir}/conf.d")
        lab.agents.pop()
        successor = MemberWithAgent(lab, agent)
        replace = subprocess.Popen(
            [program("decree"), "member", "replace", "web2", "--name", "web5", "--peer-urls", successor.peer_url],
            env=environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock"), stdout=subprocess.PIPE, text=True)
        self.enterContext(replace)
        self.addCleanup(end_process, replace)
        printed = next(line for line in replace.stdout if "--join" in line)
        self.assertIn("--services-from-store", printed)
        successor.up("--name", "web5", "--join", re.search(r"--join (\S+)", printed)[1])
        self.assertEqual(replace.wait(LIMIT_S), 0)
        self.assertEqual(lab.members[1].wait_end(LIMIT_S), 2)
        until(LIMIT_S, "the successor has the files", lambda: read(agent.dir, "app") == "v1 one\n")

    def test_a_rebuilt_host_joins_when_its_name_is_forgotten(self):
        lab = self.lab
        old, = lab.join("web1")
        old.stop()
        words = "--join", lab.store.token("--agent", "--read", "/web/")
        rebuilt, impatient = Agent(lab, "web1", "rebuilt").start(*words), Agent(lab, "web1", "once").start("--once", *words)
        self.assertEqual(impatient.process.wait(LIMIT_S), 2)
        until(LIMIT_S, "the refusal", lambda: "keeps trying" in rebuilt.log())
        self.assertIn("decree hosts forget web1", rebuilt.log())
        lab.root("hosts", "forget", "web1")
        rebuilt.follows(lab.store, "back")
        self.assertEqual(rebuilt.stop(), 0)

    def test_the_wait_for_a_name_ends_with_the_token(self):
        lab = self.lab
        lab.join("web1")
        token = lab.store.token("--agent")
        second = Agent(lab, "web1", "second").start("--join", token)
        until(LIMIT_S, "the refusal", lambda: "keeps trying" in second.log())
        lab.root("token", "revoke", token)
        self.assertEqual(second.process.wait(LIMIT_S), 2)

    def test_an_address_behind_nat_gets_its_remedy(self):
        lab = self.lab
        head = lab.store.token("--agent", "--read", "/web/").split("@")[0]
        # libcurl takes any name below localhost for the loopback address.
        foreign = Agent(lab, "foreign").start("--join", f"{head}@nat.localhost:{lab.store.client_port}")
        closed = Agent(lab, "closed").start("--join", f"{head}@127.0.0.1:{lab.newcomer('unused').client_port}")
        self.assertEqual([agent.process.wait(LIMIT_S) for agent in (foreign, closed)], [2, 2])
        self.assertIn("add this address to host-whitelist", foreign.log())
        self.assertIn("replace the addresses after the @", closed.log())
        lab.store.stop()
        lab.store.up("--host-whitelist", "nat.localhost")
        foreign.start("--join", f"{head}@nat.localhost:{lab.store.client_port}").follows(lab.store, "through")


if __name__ == "__main__":
    unittest.main()
