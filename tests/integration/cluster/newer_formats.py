"""Files of a newer version are refused with a message, and stay as they are. The unit tests of the
log, the snapshots and the links show the same for their formats."""

import pathlib
import unittest

from agent_host import Host
from cluster import Cluster


class NewerFormats(unittest.TestCase):
    def test_a_member_leaves_a_newer_journal_alone(self):
        with Cluster() as cluster:
            member = cluster.start()
            member.stop()
            journal = pathlib.Path(member.data_dir, "journal")
            (journal / "format").write_text("2\n")
            (journal / "keys").write_text("newer")
            with cluster.start().client() as client:
                client.put("/a", "1")
            member.stop()
            self.assertIn("a newer version of Decree wrote", member.log())
            self.assertEqual((journal / "keys").read_bytes(), b"newer")

    def test_an_agent_leaves_newer_records_alone(self):
        with Host() as host:
            host.begin()
            host.stop()
            record = pathlib.Path(host.state, "records")
            record.write_bytes(b"DECREC02" + bytes(8))
            host.put("/app/v", "two")
            self.assertIn("a newer version of Decree wrote", host.run("--once")[-1])
            self.assertEqual((record.read_bytes(), host.read("out/app")), (b"DECREC02" + bytes(8), "one\n"))
