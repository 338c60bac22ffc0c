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

    def test_every_bundle_has_a_digest_for_every_host(self):
        lab, own_key = self.lab, "/_host/h1/web/own"
        lab.write({f"hosts/h{n}.yaml": f"web/own: v{n}\n" for n in range(N_HOSTS)})
        lab.set_signers("ann")
        self.apply("the first version")
        self.assertEqual(sum(key.endswith(b"/.site/list") for key in lab.dump(b"/_host/")), N_HOSTS)
        lab.set_value("two")
        self.apply("a shared value")
        lab.write({"hosts/h1.yaml": "web/own: new\n"})
        self.apply("one host's value")
        self.assertEqual(lab.value(own_key), "new")
        lab.run("rollback", "--yes", timeout=COMMAND_LIMIT_S)
        self.assertEqual((lab.value("/web/a"), lab.value(own_key)), ("two", "v1"))
