"""No answer of a member makes a usual client send a write again that may have happened."""

import contextlib
import signal
import socket
import unittest

from api_grpc_lab import field
from cluster import Cluster, b64, until
from grpc_client import DEADLINE_EXCEEDED, OK, UNKNOWN, Connection, RepeatingClient

PUT, RANGE, TXN = (f"/etcdserverpb.KV/{name}" for name in ("Put", "Range", "Txn"))
LARGE = "v" * 1000 * 1000
READS = 3  # their reply fills the sockets, but does not keep the member from taking further calls


def refuses_connections(member):
    with socket.socket() as probe:
        return probe.connect_ex((member.host, member.client_port)) != 0


def times_written(member, key):
    member.call("/v3/kv/put", {"key": b64("after all earlier writes")}, 60)
    return sum(int(kv["version"]) for kv in member.call("/v3/kv/range", {"key": b64(key)}, 60).get("kvs", []))


class WriteOnce(unittest.TestCase):
    def connect(self, member):
        return self.enterContext(contextlib.closing(Connection(member.host, member.client_port)))

    @contextlib.contextmanager
    def without_commits(self):
        """Yields a cluster's leader, which takes writes into its log while its follower is stopped."""
        cluster = self.enterContext(Cluster(2, ["--heartbeat-interval=100", "--election-timeout=5000"]))
        leader = cluster.start(60)
        follower, = (m for m in cluster.members if m is not leader)
        until(60, "it serves", leader.serves)
        follower.process.send_signal(signal.SIGSTOP)
        try:
            yield leader
        finally:
            follower.process.send_signal(signal.SIGCONT)

    def test_a_client_that_is_late_does_not_repeat_a_write_at_its_deadline(self):
        with self.without_commits() as leader:
            client = self.enterContext(contextlib.closing(RepeatingClient([(leader.host, leader.client_port)])))
            status, _ = client.call(PUT, field(1, b"once"), timeout_s=0.5, lateness_s=60)
            read = self.connect(leader)
            read.send(RANGE, field(1, b"once"), "50m")
            self.assertEqual(read.receive()[0], DEADLINE_EXCEEDED)
        self.assertLessEqual(times_written(leader, "once"), 1)
        self.assertIn(status, (UNKNOWN, DEADLINE_EXCEEDED))  # the latter if the member was too slow to begin the call

    def test_a_write_without_time_left_is_not_proposed(self):
        member = self.enterContext(Cluster(1)).start()
        connection = self.connect(member)
        for timeout in "0n", "0S", "1n":
            connection.send(PUT, field(1, b"late"), timeout)
            self.assertEqual(connection.receive()[0], DEADLINE_EXCEEDED)
        self.assertEqual(times_written(member, "late"), 0)
        connection.send(PUT, field(1, b"late"), "99999999H")
        self.assertEqual(connection.receive()[0], OK)

    def test_a_write_without_room_for_its_reply_is_not_called_unavailable(self):
        member = self.enterContext(Cluster(1)).start()
        member.call("/v3/kv/put", {"key": b64("big"), "value": b64(LARGE)})
        reads = field(2, field(4, field(2, field(1, field(1, b"big"))) * 30))
        connection = self.connect(member)
        connection.send(TXN, field(2, field(2, field(1, b"once"))) + reads * 50)
        self.assertEqual(connection.receive()[0], UNKNOWN)
        self.assertEqual(times_written(member, "once"), 1)

    def test_a_member_that_stops_takes_no_write_that_its_goaway_disowns(self):
        """The GOAWAY waits behind replies that the client does not read, while further calls arrive."""
        member = self.enterContext(Cluster(1)).start()
        member.call("/v3/kv/put", {"key": b64("big"), "value": b64(LARGE)})
        connection = self.connect(member)
        connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.open_windows()
        connection.send(TXN, field(2, field(1, field(1, b"big"))) * READS)
        until(60, "the reply is under way", lambda: len(connection.socket.recv(4096, socket.MSG_PEEK)) > 1000)
        member.process.send_signal(signal.SIGTERM)
        until(60, "it takes no connection", lambda: refuses_connections(member))
        connection.send(PUT, field(1, b"once"))
        self.assertEqual(member.wait_end(60), 0)
        member.start()
        until(60, "it serves", member.serves)
        self.assertEqual(times_written(member, "once"), 0)


if __name__ == "__main__":
    unittest.main()
