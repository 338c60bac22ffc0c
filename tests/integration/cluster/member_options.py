"""A new member gets the options of the cluster, and `decree status` compares them."""

import json
import pathlib
import re
import shlex
import subprocess
import unittest

from backups_lab import restore, save
from cluster import TOP, Cluster, decree
from relays_lab import add_relay
from site_lab import SiteLab

HOOK = "/opt/it's $(here)/copy"
OF_ONE_MACHINE = r".*-(urls|file|dir|socket)|initial-.*|role|name|user|secure|join|force-new-cluster"


class MemberOptions(unittest.TestCase):
    def start(self):
        lab = self.enterContext(SiteLab())
        conf = pathlib.Path(lab.folder, "m1.conf")
        conf.write_text("quota-backend-bytes = 4G\nenable-v2 = yes\nmax-txn-ops = 128\nbackup-dir = /mnt/own\n")
        lab.store.stop()
        lab.store.up("--config-file", str(conf), "--auth-token-ttl", "600")
        conf.write_text(conf.read_text() + f"backup-hook = {HOOK}\n")  # needs no restart
        return lab

    def test_a_token_from_a_workstation_has_the_options(self):
        lab = self.start()
        command = json.loads(lab.run("token", "create", "-o", "json", user=lab.login("admin", "root")))["command"]
        words = subprocess.check_output(["sh", "-c", f"printf '%s\\n' {command}"], text=True).splitlines()[1:]
        self.assertEqual(dict(zip(words[:-2:2], words[1::2])),
                         {"--quota-backend-bytes": "4G", "--enable-v2": "yes", "--auth-token-ttl": "600", "--backup-hook": HOOK})
        lab.newcomer("m2").up(*words)
        self.assertNotIn("differ", lab.run("status"))
        self.assertNotIn("quota", lab.root("token", "create", "--agent"))

    def test_a_token_from_a_relay_has_the_options_of_a_voter(self):
        self.assertIn("--quota-backend-bytes 4G", add_relay(self.start(), "r1").root("token", "create"))

    def test_a_boolean_of_the_file_is_spelled_as_a_flag_needs_it(self):
        lab = self.start()
        for word, flags in ("On", ["yes"]), ("off", []):
            pathlib.Path(lab.folder, "m1.conf").write_text(f"backup-unencrypted = {word}\n")
            self.assertEqual(re.findall(r"--backup-unencrypted (\S+)", lab.root("token", "create")), flags)

    def test_status_names_the_members_that_differ_but_only_to_root(self):
        lab = self.start()
        lab.newcomer("m2").up("--join", lab.store.token(), "--enable-v2")
        save(lab.store)
        said = lab.run("status")
        self.assertIn("differ in quota-backend-bytes: m1 has 4G, m2 has the default.", said)
        self.assertIn("two voters", said)
        self.assertNotIn("enable-v2", said)
        self.assertNotIn("4G", lab.run("status", "-o", "json", user=lab.login("ci")))

    def test_a_restore_names_the_options_of_its_backup(self):
        lab = self.start()
        said = restore(lab.store, save(lab.store, services_from_store="yes"))
        for line in "quota-backend-bytes = 4G", "services-from-store = yes", f"Set backup-hook again. It was: {HOOK}":
            self.assertIn(line, said)

    def test_a_cluster_without_a_ca_passes_its_options_on(self):
        with Cluster(1, ["--max-txn-ops=500"]) as cluster:
            leader = cluster.start()
            cluster.wait_published()
            said = decree("member", "add", "m2", "--learner", "--peer-urls", "http://127.0.0.1:1", endpoints=leader.url).stdout
            self.assertIn("--max-txn-ops 500", " ".join(shlex.split(said)))

    def test_each_option_of_the_store_is_shared_or_describes_one_machine(self):
        options = re.findall(r'"([a-z0-9-]+)", FOR_(?:STORE|BOTH|MEMBER)', pathlib.Path(TOP, "daemon/options/options.h").read_text())
        shared = re.findall(r'"([a-z0-9-]+)"', pathlib.Path(TOP, "base/keys/member_options.h").read_text())
        self.assertEqual(shared, sorted(name for name in options if not re.fullmatch(OF_ONE_MACHINE, name)))


if __name__ == "__main__":
    unittest.main()
