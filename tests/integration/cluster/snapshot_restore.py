"""Backups with real processes: saved under load, checked, restored to one member and to three.
Incomplete or damaged backups are refused, and nothing is overwritten. And --force-new-cluster: a
member which has lost all other members continues alone."""

import contextlib
import hashlib
import glob
import json
import os
import select
import signal
import socket
import socketserver
import struct
import subprocess
import threading
import unittest

import api_server
from cluster import Cluster, b64, etcdctl, program, unb64, until
from writers import Load
from snapshot_restore_lab import decree, listed, restore

VALUE = "v" * 400


def pairs(reply):
    """All of a key that a restore has to keep."""
    return [(kv["key"], kv.get("value", ""), kv["create_revision"], kv["mod_revision"],
             kv["version"], kv.get("lease", "0")) for kv in reply.get("kvs", [])]


def wait_canceled(member, revision):
    """Watches all keys from this revision, until the server ends the watch. Returns its last
    message."""
    stream = api_server.Stream(member.client_port, "/v3/watch", {"create_request": {
        "key": b64("\0"), "range_end": b64("\0"), "start_revision": revision}})
    while not (message := stream.line()["result"]).get("canceled"):
        pass
    stream.close()
    return message


class Cutter(threading.Thread):
    """A proxy which closes the connection after some bytes of the reply."""

    def __init__(self, port, after):
        super().__init__()
        self.to, self.after = port, after
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]

    def run(self):
        client, _ = self.listener.accept()
        server = socket.create_connection(("127.0.0.1", self.to))
        left = self.after
        while left > 0:
            if client in select.select([client, server], [], [])[0]:
                if not (data := client.recv(65536)):
                    break
                server.sendall(data)
                continue
            data = server.recv(min(left, 65536))
            if not data:
                break
            client.sendall(data)
            left -= len(data)
        for s in (client, server, self.listener):
            s.close()


def open_bytes(pid, folder):
    """The size of a process's open files in `folder`. At its start, libraries are open too."""
    size = 0
    for fd in glob.glob(f"/proc/{pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):  # it is closed by now
            if os.readlink(fd).startswith(os.path.realpath(folder) + "/"):
                size += os.path.getsize(fd)
    return size


class Endless(threading.Thread):
    """A server with an endless snapshot, and without HTTP/2."""

    def __init__(self):
        super().__init__(daemon=True)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(20)
        self.port = self.listener.getsockname()[1]

    def run(self):
        line = json.dumps({"result": {"header": {"revision": "1"}, "remaining_bytes": "1000000",
                                      "blob": b64("x" * 3000)}}).encode() + b"\n"
        chunk = b"%x\r\n%s\r\n" % (len(line), line)
        client, _ = self.listener.accept()
        if client.recv(65536).startswith(b"PRI "):
            with client:
                client.sendall(b"HTTP/1.1 505 HTTP Version Not Supported\r\n\r\n")
                other, _ = self.listener.accept()
            client = other
            client.recv(65536)
        try:
            client.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
                           b"Transfer-Encoding: chunked\r\n\r\n")
            while True:
                client.sendall(chunk * 100)
        except OSError:
            pass
        client.close()
        self.listener.close()


class SnapshotRestore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """Saves a backup of a cluster of three under load, for all tests."""
        cls.cluster = cls.enterClassContext(Cluster(3))
        leader = cls.cluster.start()
        cls.follower = next(m for m in cls.cluster.members if m is not leader)
        with leader.client() as client:
            for i in range(2000):
                client.put(f"/k/{i:04d}", VALUE)
            client.call("/v3/lease/grant", {"TTL": 3600, "ID": 77})
            client.put("/leased", "1", lease=77)
            client.call("/v3/kv/compaction", {"revision": 500})
        with Load([leader], 1) as load:
            until(10, "the load runs", lambda: load.count() > 50)
            cls.path = os.path.join(cls.cluster.folder, "saved.db")
            cls.before = load.revision()
            cls.said = decree("snapshot", "save", cls.path, member=leader)
            until(10, "writes continue", lambda: load.revision() > cls.before)
        cls.later = load.revision()
        cls.info = json.loads(decree("snapshot", "status", cls.path, "-o", "json"))
        cls.revision = cls.info["revision"]
        cls.kept = leader.contents(revision=cls.revision)
        cls.old = leader.call("/v3/maintenance/status", {})["header"]

    def check_restored(self, cluster, bump=1000000000):
        cluster.start()
        for member in cluster.members:
            contents = member.contents()
            header = contents["header"]
            self.assertEqual(pairs(contents), pairs(self.kept))
            self.assertEqual(int(header["revision"]), self.revision + bump)
            self.assertNotEqual(header["cluster_id"], self.old["cluster_id"])
            self.assertNotIn(header["member_id"], [m["id"] for m in self.info["members"]])
            lease = member.call("/v3/lease/timetolive", {"ID": 77, "keys": True})
            self.assertEqual((lease["grantedTTL"], lease["keys"]), ("3600", [b64("/leased")]))
            self.assertGreater(int(lease["TTL"]), 3590)
            for start in (self.revision + 1, self.later + 1, self.revision + bump - 1):
                ended = wait_canceled(member, start)
                self.assertEqual(int(ended["compact_revision"]), self.revision + bump)
        with cluster.members[-1].client() as client:
            self.assertEqual(int(client.put("/k/0000", "new")["header"]["revision"]),
                             self.revision + bump + 1)
            self.assertEqual(unb64(client.range("/k/0000")["kvs"][0]["value"]), b"new")

    def test_a_backup_holds_a_single_revision(self):
        self.assertIn("saved.db saved from", self.said)
        self.assertGreaterEqual(self.revision, self.before)
        self.assertLessEqual(self.revision, self.later)
        self.assertEqual(self.info["totalKey"], int(self.kept["count"]))
        self.assertEqual(self.info["compactRevision"], 500)
        self.assertEqual({m["name"] for m in self.info["members"]}, {"m1", "m2", "m3"})
        self.assertEqual(int(self.info["cluster"], 16), int(self.old["cluster_id"]))
        self.assertEqual(self.info["totalSize"], os.path.getsize(self.path))
        for member in self.cluster.members:
            until(10, "it has all revisions", lambda m=member: int(
                m.call("/v3/maintenance/status", {})["header"]["revision"]) >= self.later)
            self.assertEqual(member.call("/v3/maintenance/hashkv",
                                         {"revision": self.revision})["hash"],
                             self.info["hash"])
        self.assertRegex(decree("snapshot", "status", self.path),
                         rf"^[0-9a-f]{{8}}, {self.revision}, ")
        self.assertIn("CLUSTER", decree("snapshot", "status", self.path, "-o", "table"))

    def test_etcdctl_saves_the_same_backup(self):
        path = os.path.join(self.cluster.folder, "etcdctl.db")
        self.assertEqual(etcdctl(self.follower.url, "snapshot", "save", path).returncode, 0)
        info = json.loads(decree("snapshot", "status", path, "-o", "json"))
        self.assertGreaterEqual(info["revision"], self.later)

    def test_restored_to_one_member(self):
        with Cluster(1) as cluster:
            restore(self.path, cluster)
            self.check_restored(cluster)
            self.assertEqual(cluster.members[0].stop(), 0)
            new = cluster.start().call("/v3/kv/range", {"key": b64("/k/0000")})
            self.assertEqual(unb64(new["kvs"][0]["value"]), b"new")

    def test_restored_to_three_members(self):
        with Cluster(3) as cluster:
            restore(self.path, cluster, "--bump-revision", "5000")
            self.check_restored(cluster, 5000)

    def refused(self, path, words, code=1):
        with Cluster(1) as cluster:
            text = restore(path, cluster, code=code)[0]
            self.assertIn(words, text)
            self.assertEqual([n for n in os.listdir(cluster.folder) if n.startswith("m1")], [])

    def damaged(self, change):
        """Returns a changed copy of the backup."""
        path = os.path.join(self.cluster.folder, "damaged.db")
        with open(self.path, "rb") as f:
            data = bytearray(f.read())
        changed = change(data)
        data = data if changed is None else changed
        with open(path, "wb") as f:
            f.write(data)
        return path

    def test_damage_is_refused_and_leaves_nothing(self):
        def flip(at):
            def change(data):
                data[at] ^= 0x10
            return change

        size = os.path.getsize(self.path)
        for at in (3, 60, 5000, size // 2, size - 600, size - 20):
            path = self.damaged(flip(at))
            self.assertIn("SHA-256", decree("snapshot", "status", path, code=1))
            self.refused(path, "is damaged")
        for n in (0, 10, 512, size // 2, size - 1, size - 32, size - 512):
            self.refused(self.damaged(lambda data, n=n: data[:n]), "damaged.db")
        self.assertIn("No such file", decree("snapshot", "status", "/nonexistent", code=5))

    def test_a_damaged_frame_with_a_correct_digest_is_refused(self):
        """The chain of checksums in the frames is independent of the digest."""
        def change(data):
            data[20000] ^= 1
            data[-32:] = hashlib.sha256(data[:-32]).digest()

        self.refused(self.damaged(change), "checksum")

    def test_a_newer_format_is_refused(self):
        def crc32c(data):
            crc = 0xffffffff
            for byte in data:
                crc ^= byte
                for _ in range(8):
                    crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
            return crc ^ 0xffffffff

        def change(data):
            data[8:12], data[12:16] = struct.pack("<I", 2), b"\0\0\0\0"
            data[12:16] = struct.pack("<I", crc32c(data[:48]))
            data[-32:] = hashlib.sha256(data[:-32]).digest()

        self.refused(self.damaged(change), "newer version", code=5)

    def test_nothing_is_overwritten(self):
        self.assertIn("exists already",
                      decree("snapshot", "save", self.path, member=self.follower, code=2))
        with Cluster(1) as cluster:
            os.mkdir(cluster.members[0].data_dir)
            self.assertIn("exists already", restore(self.path, cluster, code=2)[0])
            self.assertEqual(os.listdir(cluster.members[0].data_dir), [])

    def test_a_restored_cluster_gets_new_ids(self):
        with Cluster(1) as cluster:
            member = self.cluster.members[0]
            text = decree("snapshot", "restore", self.path, "--name", member.name, "--data-dir",
                          cluster.members[0].data_dir, "--initial-cluster", listed(self.cluster),
                          "--initial-cluster-token", "etcd-cluster", code=2)
            self.assertIn("old and new members could be mixed", text)
            self.assertIn("no member named", decree(
                "snapshot", "restore", self.path, "--name", "other", "--data-dir",
                cluster.members[0].data_dir, "--initial-cluster", listed(cluster), code=2))

    def test_a_broken_download_leaves_no_file(self):
        path = os.path.join(self.cluster.folder, "cut.db")
        for after in (10, 5000, 100000, 800000):
            cutter = Cutter(self.follower.client_port, after)
            cutter.start()
            text = decree("snapshot", "save", path,
                          f"--endpoints=http://127.0.0.1:{cutter.port}", code=3)
            cutter.join()
            self.assertRegex(text,
                             "cut short|no decreed answers|cannot|Empty|closed|it answers|None|"
                                   "transfer|Recv|reset")
            self.assertEqual([n for n in os.listdir(self.cluster.folder) if n.startswith("cut")],
                             [])

    def test_a_reset_connection_is_named_as_the_cause(self):
        class Resetter(socketserver.BaseRequestHandler):
            def handle(self):
                self.request.recv(1)
                self.request.close()  # the rest of the request is unread, so this resets the connection

        server = self.enterContext(socketserver.TCPServer(("127.0.0.1", 0), Resetter))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        endpoint = f"--endpoints=http://127.0.0.1:{server.server_address[1]}"
        self.assertIn("reset by peer", decree("snapshot", "save", f"{self.cluster.folder}/reset.db", endpoint, code=3))

    def test_a_running_save_can_be_interrupted(self):
        path = os.path.join(self.cluster.folder, "endless.db")
        for sig in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            server = Endless()
            server.start()
            with subprocess.Popen([program("decree"), "snapshot", "save", path,
                                   f"--endpoints=http://127.0.0.1:{server.port}"],
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True) as save:
                try:
                    until(20, "a megabyte has arrived",
                          lambda: open_bytes(save.pid, self.cluster.folder) > 1 << 20)
                    save.send_signal(sig)
                    said = save.communicate(timeout=20)[0]
                except BaseException:
                    save.kill()
                    raise
            server.join()
            self.assertEqual(save.returncode, 5)
            self.assertIn("interrupted, nothing was saved", said)
            self.assertEqual([n for n in os.listdir(self.cluster.folder) if "endless" in n], [])

    def test_alarms_and_defrag_on_the_command_line(self):
        """On a cluster of its own, because an alarm stops all writes."""
        with Cluster(1) as cluster:
            member = cluster.start()
            client = member.client()
            self.assertEqual(decree("alarm", "list", member=member), "")
            for who in (0, 5):
                client.call("/v3/maintenance/alarm",
                            {"action": "ACTIVATE", "memberID": who, "alarm": "CORRUPT"})
            text = "memberID:0 alarm:CORRUPT\nmemberID:5 alarm:CORRUPT\n"
            self.assertEqual(decree("alarm", "list", member=member, code=1), text)
            own = int(client.status()["header"]["member_id"])
            client.call("/v3/maintenance/alarm",
                        {"action": "ACTIVATE", "memberID": str(own), "alarm": "CORRUPT"})
            rows = decree("alarm", "list", "-o", "table", member=member, code=1).splitlines()
            self.assertEqual(sorted(r.split() for r in rows[1:]),
                             [["CORRUPT", "-", "0"], ["CORRUPT", "-", "5"],
                              ["CORRUPT", "m1", f"{own:x}"]])
            self.assertIn("  alarm CORRUPT; alarm CORRUPT; alarm CORRUPT of m1",
                          decree("status", member=member, code=1))
            client.call("/v3/maintenance/alarm",
                        {"action": "DEACTIVATE", "memberID": str(own), "alarm": "CORRUPT"})
            self.assertIn("corrupt cluster", decree("put", "a", "b", member=member, code=4))
            self.assertEqual(decree("alarm", "disarm", member=member), text)
            self.assertEqual(decree("alarm", "list", member=member), "")
            decree("put", "a", "b", member=member)
            self.assertIn("nothing to defragment", decree("defrag", member=member))
            client.close()

    def test_a_stalled_download_does_not_delay_writes(self):
        member = self.cluster.wait_leader()
        slow = socket.create_connection(("127.0.0.1", member.client_port))
        slow.sendall(b"POST /v3/maintenance/snapshot HTTP/1.1\r\nHost: localhost\r\n"
                     b"Content-Length: 2\r\n\r\n{}")
        self.assertEqual(slow.recv(1), b"H")
        member.call("/v3/kv/put", {"key": b64("/meanwhile")})
        member.call("/v3/kv/deleterange", {"key": b64("/meanwhile")})
        slow.close()


class ForceNewCluster(unittest.TestCase):
    def test_a_single_survivor_continues_alone(self):
        with Cluster(3) as cluster:
            cluster.start()
            survivor = cluster.members[0]
            with survivor.client() as client:
                for i in range(50):
                    client.put(f"/k{i}", str(i))
            before = survivor.contents()
            for member in cluster.members:
                member.kill9()
            survivor.start()
            until(10, "it waits for the other members",
                  lambda: "recovered cluster" in survivor.log())
            self.assertFalse(survivor.leads())
            survivor.stop()

            cluster.options = ["--force-new-cluster"]
            survivor.start()
            until(10, "it leads alone", survivor.leads)
            after = survivor.contents()
            self.assertEqual(pairs(after), pairs(before))
            self.assertEqual(after["header"]["cluster_id"], before["header"]["cluster_id"])
            members = survivor.call("/v3/cluster/member/list", {})["members"]
            self.assertEqual([m["name"] for m in members], [survivor.name])
            survivor.call("/v3/kv/put", {"key": b64("/alone"), "value": b64("1")})
            self.assertIn("THIS MEMBER IS THE CLUSTER NOW", survivor.log())

            survivor.kill9()
            survivor.start()
            until(10, "it leads again", survivor.leads)
            self.assertIn("was done at an earlier start", survivor.log())
            self.assertEqual(survivor.log().count("THIS MEMBER IS THE CLUSTER NOW"), 1)

            cluster.options = []
            survivor.stop()
            survivor.start()
            until(10, "it leads without the option", survivor.leads)
            alone = survivor.call("/v3/kv/range", {"key": b64("/alone")})
            self.assertEqual(alone["kvs"][0]["value"], b64("1"))

    def test_an_empty_directory_is_refused(self):
        with Cluster(1, ["--force-new-cluster"]) as cluster:
            member = cluster.members[0]
            member.start()
            self.assertEqual(member.wait_end(), 2)
            self.assertIn("holds no cluster", member.log())


if __name__ == "__main__":
    unittest.main()
