"""A good version passes although the command and the agents are far from the store."""

import absent_hosts_lab
from long_link import LongLink

ROUND_TRIP_S = 0.5


class DistantStore(absent_hosts_lab.AbsenceCase):
    def test_a_strict_apply_passes(self):
        lab = self.lab
        self.begin(*"abc")
        link = LongLink(lab.store.client_port, ROUND_TRIP_S)
        self.addCleanup(link.close)
        url = link.url
        for agent in lab.agents:
            self.connect(agent, url)
        process = lab.start_apply("--yes", "--strict", "--endpoints", url, *lab.login("deployer", "root"), stdout=None)
        self.assertEqual((process.wait(), lab.files()), (0, ["v1 two"] * 3))
