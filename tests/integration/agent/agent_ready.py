"""An apply skips a host that has not reported. So `systemctl start` and a join end only after the first report."""

import socket
import unittest

from agent_host import Host, Proxy


class AgentReady(unittest.TestCase):
    def setUp(self):
        self.host = self.enterContext(Host())
        self.host.service()
        self.systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.systemd.bind(self.host.path("notify"))
        self.systemd.settimeout(60)

    def start(self):
        self.host.start(before=("env", f"NOTIFY_SOCKET={self.host.path('notify')}"))

    def messages_until(self, last):
        messages = []
        while not (message := self.systemd.recv(1000)).startswith(last):
            messages.append(message)
        return messages

    def test_the_store_knows_the_host_when_systemd_hears_of_the_start(self):
        proxy = Proxy(self.host.store.client_port)
        self.addCleanup(proxy.close)
        proxy.delayed = b"/lease/grant"
        self.host.endpoints = proxy.url
        self.start()
        self.assertNotIn(b"READY=1", self.messages_until(b"STATUS="))
        proxy.released.set()
        self.messages_until(b"READY=1")
        self.assertEqual(len(self.host.client.range("_decree/alive/h1").get("kvs", [])), 1)

    def test_an_agent_starts_without_its_store(self):
        self.host.store.stop()
        self.start()
        self.messages_until(b"READY=1")
        self.assertIsNone(self.host.agent.poll())

    def test_an_early_stop_is_no_failed_start(self):
        self.host.store.stop()
        self.start()
        self.assertEqual(self.host.stop(), 0)
        self.assertIn(b"READY=1", self.messages_until(b"STOPPING=1"))
