"""Three applications behind a proxy on each host of a fleet. Their backends run on the first host."""

from systemd_fleet import FleetCase

APPS = {"shop": 9001, "blog": 9002, "api": 9003}
SPARE_PORTS = range(9004, 9010)
# Each backend answers with its port, or with 503 while /srv/sickPORT exists.
BACKENDS = ("pid /run/backends.pid; events {} http { access_log off; server { "
            + "".join(f"listen {port}; " for port in (*APPS.values(), *SPARE_PORTS))
            + 'if (-f /srv/sick$server_port) { return 503; } return 200 "$server_port"; } }')


class ApplicationsCase(FleetCase):
    def start_applications(self, count):
        self.start_fleet(count)
        self.first.write("/srv/backends.conf", BACKENDS)
        self.first.run("systemd-run -q -p Type=forking nginx -c /srv/backends.conf")

    def backend(self, port):
        return f"{self.first.address}:{port}"

    def set_sick(self, port, is_sick=True):
        self.first.run(f"{'touch' if is_sick else 'rm -f'} /srv/sick{port}")
