"""decree announce, announcements in service files, decree catalog, and their names in DNS."""

import json
import pathlib
import signal
import subprocess
import tempfile
import unittest

import machine
from agent_host import Host
from cluster import Cluster, b64, decree, end_process, free_ports, program, until
from gateway_process import LIMIT_S, Backend, Gateway, query, running


def instances(url, service):
    return json.loads(decree("catalog", service, "-o", "json", endpoints=url).stdout)["instances"]


def key_of(member, service):
    prefix = f"_decree/catalog/services/{service}"
    with member.client() as client:
        return client.range(prefix + "/", prefix + "0").get("kvs", [{}])[0]


def flapping_backend(n):
    """Passes ten times, flaps n times, and is steady then."""
    class Flapping(Backend.Handler):
        def do_GET(self):
            self.server.is_steady = not statuses
            self.server.status = statuses.pop(0) if statuses else 200
            super().do_GET()

    statuses, backend = 10 * [200] + n * [500, 200], Backend()
    backend.RequestHandlerClass, backend.is_steady = Flapping, False
    return backend


class Command(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.member = cls.enterClassContext(Cluster()).start()
        cls.dns = cls.enterClassContext(Gateway(cls.member.url, "--catalog-domains=d"))

    def announce(self, service, *words, **more):
        return self.enterContext(running(
            program("decree"), "announce", service, "--endpoints", self.member.url, "--node=N1",
            "--address=127.0.0.1", *words, stderr=subprocess.DEVNULL, **more))

    def test_health_follows_the_check(self):
        backend = self.enterContext(Backend())
        process = self.announce("Web", "--port", backend.port, "--check=/health", "--interval=100ms",
                                "--tags=v1.2, eu")
        self.dns.await_answer("web.service.d", ["127.0.0.1"])
        for name in "v1.2.web.service.dc1.d", "7f000001.addr.d", "n1.node.d", "_web._eu.service.d":
            self.assertEqual(self.dns.lookup(name), ["127.0.0.1"], name)
        for name in "us.web.service.d", "web.service.dc2.d", "n2.node.d", "7f.addr.d", "web.d":
            self.assertEqual(self.dns.lookup(name), "NXDOMAIN", name)
        self.assertEqual([self.dns.lookup("web.service.d", "AAAA"), self.dns.lookup("service.d")], [[], []])
        reply = query(self.dns.dns_port, "_web._tcp.service.d", "SRV")
        self.assertEqual(str(reply.answer[0][0]), f"1 1 {backend.port} 7f000001.addr.dc1.d.")
        self.assertEqual(str(reply.additional[0]), "7f000001.addr.dc1.d. 0 IN A 127.0.0.1")

        backend.status = 503
        self.dns.await_answer("web.service.d", "NXDOMAIN")
        done = decree("catalog", "web", endpoints=self.member.url)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, r"Web +N1 +127.0.0.1 +\d+ +critical +v1.2,eu +HTTP GET .*: 503")
        backend.status = 429
        self.dns.await_answer("web.service.d", ["127.0.0.1"])
        self.assertEqual(instances(self.member.url, "web")[0]["health"], "warning")
        self.assertEqual(end_process(process), 0)
        self.assertEqual(instances(self.member.url, "web"), [])

    def test_an_instance_that_flaps_stays_out_and_returns_when_it_is_steady(self):
        backend = self.enterContext(flapping_backend(3))
        self.announce("flaps", "--port", backend.port, "--check=/health", "--interval=100ms")
        until(LIMIT_S, "the reason", lambda: any("flaps" in x["reason"] for x in instances(self.member.url, "flaps")), 0.2)
        self.dns.await_answer("flaps.service.d", ["127.0.0.1"])
        self.assertLessEqual(int(key_of(self.member, "flaps")["version"]), 5)

    @machine.needs("networks")
    def test_a_host_without_an_address_says_so_and_takes_the_address_that_comes(self):
        def addresses():
            return [x["address"] for x in instances(self.member.url, "late")]

        with tempfile.NamedTemporaryFile() as log, running(
                "unshare", "--net", program("decree"), "announce", "late", "--port=1", "--node=n",
                "--endpoints", f"unix://{self.member.data_dir}/agent.sock", stderr=log) as process:
            until(LIMIT_S, "loopback", lambda: addresses() == ["127.0.0.1"], 0.1)
            self.assertIn("no address that other hosts reach", pathlib.Path(log.name).read_text("utf-8"))
            subprocess.run(["nsenter", f"--target={process.pid}", "--net", "ip", "-batch", "-"], text=True, check=True,
                           input="link add e0 up type veth peer name e1\naddress add 10.9.9.9/24 dev e0\n")
            until(LIMIT_S, "the new address", lambda: addresses() == ["10.9.9.9"], 0.1)

    def test_an_instance_returns_after_its_lease_was_lost(self):
        self.announce("lost", "--port=1")
        lease = until(LIMIT_S, "the instance", lambda: key_of(self.member, "lost"))["lease"]
        self.member.call("/v3/lease/revoke", {"ID": lease})
        self.assertNotEqual(until(LIMIT_S, "its return", lambda: key_of(self.member, "lost"), 0.2)["lease"], lease)

    def test_an_instance_outlives_a_second_start(self):
        self.announce("twice", "--port=1")
        lease = until(LIMIT_S, "the instance", lambda: key_of(self.member, "twice"))["lease"]
        second = self.announce("twice", "--port=1")
        until(LIMIT_S, "the takeover", lambda: key_of(self.member, "twice")["lease"] != lease, 0.1)
        self.assertEqual(end_process(second), 0)
        until(30, "its return, before all keys are put again", lambda: instances(self.member.url, "twice"), 0.2)

    def test_a_failing_check_and_an_absent_store_are_told(self):
        port = free_ports(1)[0]
        with tempfile.NamedTemporaryFile() as log, running(
                program("decree"), "announce", "web", "--port", port, "--address=127.0.0.1",
                "--check=tcp", f"--endpoints=http://127.0.0.1:{port}", stderr=log):
            for text in "announces web as critical", "cannot announce, and tries again":
                until(LIMIT_S, text, lambda text=text: text in pathlib.Path(log.name).read_text(), 0.1)

    def test_the_instance_leaves_before_its_command_is_stopped(self):
        script = (f"trap '{program('decree')} catalog job -o json --endpoints {self.member.url}; exit 7' TERM;"
                  "echo ready; while sleep 0.1; do :; done")
        process = self.announce("job", "--port=1", "--", "sh", "-c", script, stdout=subprocess.PIPE)
        process.stdout.readline()
        self.dns.await_answer("job.service.d", ["127.0.0.1"])
        process.send_signal(signal.SIGTERM)
        self.assertEqual(json.loads(process.communicate(timeout=LIMIT_S)[0]), {"instances": []})
        self.assertEqual(process.returncode, 7)

    def test_a_key_cannot_pose_as_another_service(self):
        record = {"service": "db", "address": "127.0.0.1", "port": 1, "leased": True}
        for path, service in ("a/n/../../db/n/1", "db"), ("last/n/1", "last"):
            self.member.call("/v3/kv/put", {"key": b64("_decree/catalog/services/" + path),
                                            "value": b64(json.dumps({**record, "service": service}))})
        self.dns.await_answer("last.service.d", ["127.0.0.1"])
        self.assertEqual(self.dns.lookup("db.service.d"), "NXDOMAIN")

    def test_mistakes(self):
        for words, message in (("web", "name the port"), ("a;b --port=1", "invalid service name"),
                               ("web --port=70000", '--port: "70000" is not a port'),
                               ("web --port=1 --address=a:80", "--address: invalid address"),
                               ("web --port=1 --check=health", '--check: "health" is not a check')):
            done = decree("announce", *words.split(), endpoints=self.member.url)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(message, done.stderr)


class ServiceFile(unittest.TestCase):
    def test_the_agent_announces_the_program_of_a_service(self):
        def await_instances(*wanted):
            until(LIMIT_S, wanted, lambda: tuple(
                (x["node"], x["health"], *x["tags"]) for x in instances(h.endpoints, "app")) == wanted, 0.2)

        with Host() as h:
            with Backend() as backend:
                names = {"announce": "app", "announce_port": backend.port,
                         "announce_address": "127.0.0.1", "announce_interval": "100ms"}
                h.begin(**names)
                await_instances(("h1", "passing"))
                before = key_of(h.store, "app")
                h.service(**names, announce_tags="new")
                h.hup()
                await_instances(("h1", "passing", "new"))
                self.assertEqual(h.stop(), 0)
                self.assertEqual(key_of(h.store, "app")["create_revision"], before["create_revision"])
                h.start()
            await_instances(("h1", "critical", "new"))
            h.service(announce="app")
            h.hup()
            h.wait_log("needs both announce = NAME and announce_port")
            h.service()
            h.hup()
            await_instances()

    def test_a_change_is_judged_by_the_check_itself_and_ends_the_wait_after_flaps(self):
        def health():
            return [x["health"] for x in instances(h.endpoints, "app")]

        with Host() as h, flapping_backend(7) as backend:
            h.begin(announce="app", announce_port=backend.port, announce_address="127.0.0.1",
                    announce_check="/health", announce_interval="100ms", reload="true")
            until(LIMIT_S, "the flaps are over", lambda: backend.is_steady)
            self.assertEqual(health(), ["critical"])
            h.wait_applied(h.put("/app/v", "next"), 20)
            until(20, "its return, before the minute is over", lambda: health() == ["passing"], 0.1)
