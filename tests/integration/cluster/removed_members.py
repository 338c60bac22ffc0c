"""The price of a removal, and the way of a member's host back to a plain agent."""

import re
import shlex
import shutil
import unittest

from backups_lab import await_states, hosts, restore, save
from cluster import until
from secure_lab import Agent, read
from site_lab import LIMIT_S, SiteLab


class RemovedMembers(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.member = lab.newcomer("web2")
        self.member.up("--join", lab.store.token("--group", "web"))
        self.agent = Agent(lab, "web2", "agent")
        shutil.rmtree(f"{self.agent.dir}/conf.d")
        self.agent.start("--services-from-store", "--endpoints", f"unix://{self.member.data_dir}/agent.sock")
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("{{.host}}", "agent")})
        await_states(lab.store, web2="ok")

    def remove(self):
        said = self.lab.run("member", "remove", "web2")
        self.assertEqual(self.member.wait_end(LIMIT_S), 2)
        self.assertEqual(hosts(self.lab.store)["web2"]["state"], "silent")
        self.agent.stop()
        return said

    def test_a_dry_run_says_the_price(self):
        self.lab.store.token("--agent", "--read", "/autoscaled/")
        self.assertRegex(self.lab.run("member", "remove", "web2", "--dry-run"), r"(?s)Backups: .*Logins: .*/autoscaled/")
        self.assertIn("web2", self.lab.root("member", "list"))

    def test_only_the_printed_command_gets_the_values_of_the_host(self):
        lab = self.lab
        lab.write({"hosts/web2.yaml": "web: {a: mine}"})
        lab.apply()
        command = re.search(r"decreed --role=agent (.*) --name web2 (.*)", self.remove())
        stranger = Agent(lab, "web2", "stranger").start("--join", lab.store.token("--agent", "--group", "web"))
        until(LIMIT_S, "the refusal", lambda: "another host has had the name web2" in stranger.log())
        stranger.stop()
        self.agent.start(*shlex.split(" ".join(command.groups())))
        await_states(lab.store, web2="ok")
        lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}'})
        lab.apply("--strict")
        self.assertEqual(read(self.agent.dir, "app"), "v2 mine")

    def test_a_host_without_values_takes_any_token_of_its_groups(self):
        self.remove()
        self.lab.apply(code=7)  # its only host does not run
        self.agent.start("--services-from-store", "--join", self.lab.store.token("--agent", "--group", "web"))
        until(LIMIT_S, "the host has the version", lambda: read(self.agent.dir, "app") == "v1 one\n")

    def test_a_rejected_removal_leaves_the_name_taken(self):
        lab = self.lab
        third = lab.newcomer("m3")
        third.up("--join", lab.store.token())
        until(LIMIT_S, "three voters", lambda: "isLearner" not in lab.root("member", "list", "-o", "json"))
        third.stop()
        self.assertNotEqual(lab.store.attempt("member", "remove", "web2").returncode, 0)
        self.assertNotIn("vacant", lab.value("_decree/site/hosts/web2"))

    def test_a_member_that_returns_takes_its_name_again(self):
        self.remove()
        shutil.rmtree(self.member.data_dir)
        self.member.up("--join", self.lab.store.token())
        entry = self.lab.value("_decree/site/hosts/web2")
        self.assertIn('"groups":["web"]', entry)
        self.assertNotIn("vacant", entry)

    def test_hosts_that_refuse_a_restored_ca_are_listed(self):
        lab = self.lab
        host, = lab.join("web3", allows=("--address", "127.0.0.1", "--services-from-store"))
        file, ca = save(lab.store), read(host.credentials, "ca.crt")
        self.remove()
        host.stop()
        host.start("--services-from-store")  # it asks for the CA at its start
        until(LIMIT_S, "the host has the next CA", lambda: read(host.credentials, "ca.crt") != ca)
        restore(lab.store, file)
        self.assertEqual(lab.root("ca", "show"), ca)
        until(LIMIT_S, "the host is listed", lambda: re.search(r"web3 .*refuses the cluster's CA.*new token", lab.run("status")), 0.2)
        until(LIMIT_S, "the agent says why", lambda: "refuses the CA of the store" in host.log())
        host.stop()
        host.start("--services-from-store", "--join", lab.store.token("--agent", "--group", "web"))
        await_states(lab.store, web3="ok")


if __name__ == "__main__":
    unittest.main()
