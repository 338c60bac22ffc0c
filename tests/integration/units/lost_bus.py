"""systemd closes its connections in a daemon-reexec. A relay does so at the worst moment of a change."""

import unittest

from shipped_units import wait
from systemd_fleet import FleetCase
from unit_sites import owned, sleeps

RELAY = """
import glob, os, select, socket, socketserver

def is_worst_moment(request):
    has_stopped = glob.glob("/var/lib/decree-agent/units/.to-stop/*")
    return b"GetUnitFileState" in request and has_stopped

class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        with socket.socket(socket.AF_UNIX) as systemd:
            systemd.connect("/run/real-systemd")
            while True:
                source = select.select([self.request, systemd], [], [])[0][0]
                data = source.recv(65536)
                if not data:
                    return
                if is_worst_moment(data):
                    os.rename("/run/real-systemd", "/run/systemd/private")
                    return
                (self.request if source is systemd else systemd).sendall(data)

server = socketserver.ThreadingUnixStreamServer("/run/relay", Relay)
os.link("/run/systemd/private", "/run/real-systemd")
os.rename("/run/relay", "/run/systemd/private")
server.serve_forever()
"""


class LostBus(FleetCase):
    def test_the_rollback_of_a_removal_enables_the_unit_again(self):
        host, = self.start_fleet()
        self.apply(owned({"app.service": sleeps(900), "other.service": sleeps(901)}))
        host.write("/run/relay.py", RELAY)
        host.run("systemd-run -q python3 /run/relay.py")
        wait(host, "test -e /run/real-systemd -a ! -e /run/relay")
        self.apply(owned({"other.service": sleeps(901)}), "--prune --gate false", 6)
        host.run("test ! -e /run/real-systemd; systemctl is-enabled app")
        wait(host, "systemctl is-active app")


if __name__ == "__main__":
    unittest.main()
