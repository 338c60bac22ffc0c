"""Hosts without nginx and curl, under the shipped units. The operator's host is also their mirror for apt and for releases."""

import contextlib
import hashlib
import io
import tarfile
import unittest

from booted import Host, connect
from cluster import until
from shipped_units import install, wait

LIMIT_S = 90

# Packs installed packages again. nginx has modules, which the purge takes along.
REPACK = """
for name in nginx nginx-common curl; do
    top=/tmp/packages/$name; mkdir -p $top/DEBIAN
    dpkg -L $name | while read -r path; do [ -d "$path" ] && [ ! -L "$path" ] && mkdir -p "$top$path" || true; done
    dpkg -L $name | while read -r path; do [ -d "$top$path" ] || [ ! -e "$path" ] || cp -a "$path" "$top$path"; done
    dpkg -s $name | sed -e '/^Status:/d' -e '/^Conffiles:/d' -e '/^ \\//d' >$top/DEBIAN/control
    for part in conffiles config templates triggers preinst postinst prerm postrm; do
        [ ! -e /var/lib/dpkg/info/$name.$part ] || cp /var/lib/dpkg/info/$name.$part $top/DEBIAN/$part
    done
    dpkg-deb -Znone --build $top /srv/mirror >/dev/null
done
"""
STRIP = """
dpkg --purge --force-depends $(dpkg-query -W -f '${Package} ${Status}\\n' 'nginx*' 'libnginx*' curl | awk '/ installed$/ {print $1}') >/dev/null 2>&1
rm -rf /etc/nginx /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /var/lib/apt/lists/*
"""
# A release waits as long as a file RELEASE.gate exists.
MIRROR = """
import http.server, os, time
class Handler(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        with open("requests", "a") as log:
            print(self.client_address[0], self.path, file=log)
        while os.path.exists(f".{self.path}.gate"):
            time.sleep(0.05)
        super().do_GET()
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
SHOP = """
import getpass, http.server, socket, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(%d)
        self.end_headers()
        self.wfile.write(f"%s {socket.gethostname()} {getpass.getuser()}".encode())
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


class BareFleet(unittest.TestCase):
    def start_fleet(self, count):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.operator, self.hosts = self.stack.enter_context(Host("ops")), []
        ops = self.operator
        if ops.run("dpkg -s nginx nginx-common curl dpkg-dev", check=False).returncode != 0:
            self.skipTest("needs Debian's nginx, curl and dpkg-dev")
        self.spare_hosts = [self.stack.enter_context(Host(f"web{n + 1}")) for n in range(count)]
        connect(ops, *self.spare_hosts)
        install(ops, "secure = yes\n")
        ops.write("/srv/mirror.py", MIRROR)
        ops.write("/srv/site/site.conf", "")
        ops.run("systemctl start decreed; mkdir /srv/mirror; systemd-run -q --working-directory=/srv/mirror python3 /srv/mirror.py" + REPACK)
        self.index()
        self.token = ops.run("decree token create --agent --group shop").stdout.split()[-1]
        self.mirror = f"http://{ops.address}:8000"

    def join(self, count):
        for _ in range(count):
            host = self.spare_hosts.pop(0)
            host.run(STRIP + f"echo 'deb [trusted=yes] {self.mirror} ./' >/etc/apt/sources.list; ! command -v nginx && ! command -v curl")
            install(host, f"role = agent\nservices-from-store = yes\njoin = {self.token}\n")
            host.run("systemctl start decreed-agent")
            self.hosts.append(host)
        wait(self.operator, f"""test $(decree get --prefix _decree/hosts/ | grep -c '"groups":."shop"') = {len(self.hosts)}""")

    def index(self):
        self.operator.run("cd /srv/mirror; dpkg-scanpackages . >Packages 2>/dev/null")

    def add_package(self, name, files, version="1"):
        control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: none <none@example.org>\nDescription: test\n"
        for path, text in {"DEBIAN/control": control, **files}.items():
            self.operator.write(f"/tmp/packages/{name}/{path}", text)
        self.operator.run(f"cd /tmp/packages; find {name} -name postinst -exec chmod +x {{}} +; dpkg-deb --build {name} /srv/mirror")
        self.index()

    def add_release(self, version, status=200):
        """Returns the values for it."""
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w:gz") as tar:
            for name, text in ("shop.py", SHOP % (status, version)), ("cleanup.py", "open('/var/lib/shop/cleaned', 'w')"):
                entry = tarfile.TarInfo(name)
                entry.size = len(text)
                tar.addfile(entry, io.BytesIO(text.encode()))
        self.operator.run(f"cat >/srv/mirror/shop-{version}.tar.gz", input=archive.getvalue(), text=False)
        return f"shop: {{version: '{version}', mirror: '{self.mirror}', sha256: '{hashlib.sha256(archive.getvalue()).hexdigest()}'}}\n"

    def write(self, files):
        for path, text in files.items():
            self.operator.write(f"/srv/site/shop/{path}", text)

    def decree(self, line, code=0):
        done = self.operator.run(f"cd /srv/site; decree {line} 2>&1", check=False, timeout=900)
        if done.returncode != code:
            self.fail("".join(host.journal("-n 40") for host in self.hosts) + f"\ndecree {line}: {done.returncode}\n{done.stdout}")
        return done.stdout

    def start_apply(self):
        """As the unit `apply`, with its output in /tmp/said."""
        self.operator.run("systemd-run -q --collect -u apply --working-directory=/srv/site -p StandardOutput=truncate:/tmp/said decree apply --yes")

    def await_apply(self):
        until(LIMIT_S, "the apply ends", lambda: self.operator.show("apply", "ActiveState") not in ("active", "deactivating"), 0.2)
        return self.operator.run("cat /tmp/said").stdout

    def on_all(self, script):
        return [host.run(script, check=False).stdout.strip() for host in self.hosts]
