"""A signed site with 10,000 host files and 100 groups fits the store's default limits. Prints the sizes."""

import shutil
import unittest

from signed_lab import SignedLab

N_HOSTS, N_GROUPS = 10_000, 100
COMMAND_LIMIT_S = 600


class LargeSite(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SignedLab())
        shutil.rmtree(lab.site / "web")
        lab.write({"site.conf": "clusters = production\nlarge_files = yes\n"})
        for n in range(N_GROUPS):
            lab.write({f"g{n}/conf.d/app{n}.conf": lab.service(f"app{n}", f"/web, /g{n}"), f"g{n}/templates/app{n}": '{{getv "/web/a"}}\n'})

    def apply(self, title):
        before = self.lab.store.metrics()["etcd_disk_wal_write_bytes_total"]
        self.assertTrue(self.lab.report(timeout=COMMAND_LIMIT_S)["written"])
        written = self.lab.store.metrics()["etcd_disk_wal_write_bytes_total"] - before
        print(f"{title}: {written / 1000:,.0f} KB of log", flush=True)

    def sign_and_change(self, key_of):
        lab, own_key = self.lab, f"/_host/h1/{key_of(1)}"
        lab.write({f"hosts/h{n}.yaml": f"{key_of(n)}: v{n}\n" for n in range(N_HOSTS)})
        lab.set_signers("ann")
        self.apply("the first version")
        self.assertEqual(sum(key.endswith(b"/.site/list") for key in lab.dump(b"/_host/")), N_HOSTS)
        lab.set_value("two")
        self.apply("a shared value")
        lab.write({"hosts/h1.yaml": f"{key_of(1)}: new\n"})
        self.apply("one host's value")
        self.assertEqual(lab.value(own_key), "new")
        lab.run("rollback", timeout=COMMAND_LIMIT_S)
        self.assertEqual((lab.value("/web/a"), lab.value(own_key)), ("two", "v1"))

    def test_each_group_reads_the_values_of_its_own_hosts(self):
        self.sign_and_change(lambda n: f"g{n % N_GROUPS}/own")

    def test_each_group_can_read_the_values_of_all_hosts(self):
        """Every bundle then has a digest for every host."""
        self.sign_and_change(lambda _: "web/own")
