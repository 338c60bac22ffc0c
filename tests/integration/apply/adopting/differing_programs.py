"""Servers that must differ are adopted without an edit by hand. A shared change then reaches each, and their programs judge."""

import glob
import os
import unittest

from shipped_units import wait
from systemd_fleet import FleetCase
from workstation import Workstation

APPLY = "decree apply --yes --strict $(test ! -d site-secrets || echo --secrets site-secrets)"
PSQL = "cd /; runuser -u postgres -- psql -XAtc "
VIRTUAL_HOST = """server {{
    server_name {name}.example;
    listen 443 ssl; # managed by Certbot
    ssl_certificate /etc/letsencrypt/live/{name}/fullchain.pem; # managed by Certbot
    ssl_certificate_key /etc/letsencrypt/live/{name}/privkey.pem; # managed by Certbot
    include snippets/shop.conf;
    {more}
}}
"""
VRRP = """vrrp_instance shop {{
    state {state}
    priority {priority}
    interface eth0
    virtual_router_id 7
    advert_int 0.2
    version 3
    unicast_src_ip {own}
    unicast_peer {{
        {peer}
    }}
    include addresses.conf
}}
"""


class Pairs(FleetCase):
    def setUp(self):
        self.type = Workstation(self, self.start_fleet(2)).type

    def adopt(self, path, unit):
        if not os.path.exists(path):
            self.skipTest(f"needs the package of {path}")

        def state():
            return [host.run(f"find {path} ! -type d -printf '%p %i %C@\\n'; systemctl show -p InvocationID -p ExecReload {unit}").stdout
                    for host in self.hosts]

        before = state()
        said = self.type(f"decree adopt web1,web2:{path}; {APPLY}")
        self.assertNotIn("only a comment", said)
        self.assertEqual(state(), before)
        return said

    def test_nginx_keeps_its_certificates_and_its_denial(self):
        for host, more in zip(self.hosts, ("", "location /admin { deny all; }")):
            host.run(f"mkdir -p /etc/letsencrypt/live/{host.name}; cd /etc/letsencrypt/live/{host.name}; openssl req -x509 -newkey ec "
                     f"-pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN={host.name} -keyout privkey.pem -out fullchain.pem")
            host.write("/etc/nginx/snippets/shop.conf", 'location / { return 200 "old\\n"; }\n')
            host.write("/etc/nginx/conf.d/shop.conf", VIRTUAL_HOST.format(name=host.name, more=more))
            host.run("systemctl restart nginx")
        said = self.adopt("/etc/nginx", "nginx")
        self.assertIn("verify = http://localhost/\n", said)
        self.assertRegex(said, "not in verify: https://web2.example.*not all hosts serve it")
        self.type(f"test ! -e site/web/files/nginx/nginx.conf; sed -i s/old/new/ site/web/files/nginx/snippets/shop.conf; {APPLY}")
        for host, status in zip(self.hosts, ("200", "403")):
            wait(host, "curl -sk https://localhost | grep new")
            self.assertEqual(host.run("curl -sko /dev/null -w '%{http_code}' https://localhost/admin").stdout, status)
            host.run(f"openssl s_client -connect localhost:443 </dev/null | grep 'subject=CN *= *{host.name}'")

    @unittest.skipUnless(os.path.exists("/etc/keepalived"), "needs keepalived")
    def test_a_pair_of_keepalived_keeps_its_roles(self):
        master, backup = self.hosts
        for host, peer, state, priority in (master, backup, "MASTER", 150), (backup, master, "BACKUP", 100):
            host.write("/etc/keepalived/keepalived.conf", VRRP.format(state=state, priority=priority, own=host.address, peer=peer.address))
            host.write("/etc/keepalived/addresses.conf", "virtual_ipaddress {\n192.0.2.1/32\n}\n")
            host.run("systemctl start keepalived")
        wait(master, "ip address | grep 192.0.2.1/")
        self.adopt("/etc/keepalived", "keepalived")
        self.type(f"sed -i s/192.0.2.1/192.0.2.2/ site/web/files/keepalived/addresses.conf; {APPLY}")
        wait(master, "ip address | grep 192.0.2.2/")
        wait(backup, "! ip address | grep 192.0.2.")
        master.run("systemctl stop keepalived")
        wait(backup, "ip address | grep 192.0.2.2/")

    @unittest.skipUnless(glob.glob("/etc/postgresql/*/main"), "needs PostgreSQL")
    def test_a_replica_goes_on(self):
        primary, replica = self.hosts
        conf = glob.glob("/etc/postgresql/*/main")[0]
        data, unit = conf.replace("/etc", "/var/lib"), f"postgresql@{conf.split('/')[3]}-main"
        for host in self.hosts:
            host.run(f"""cd {conf}; echo "listen_addresses = '*'" >conf.d/shop.conf; echo host replication postgres samenet trust >>pg_hba.conf""")
        primary.run(f"systemctl start {unit}")
        replica.run(f"""rm -r {data}; cd /; runuser -u postgres -- pg_basebackup -c fast -h {primary.address} -D {data}
                    runuser -u postgres touch {data}/standby.signal
                    echo "primary_conninfo = 'host={primary.address}'" >>{conf}/postgresql.conf; systemctl start {unit}""")
        self.adopt("/etc/postgresql", unit)
        self.type(f"ls site/web/files/postgresql/*/main/pg_hba.conf; echo work_mem = 4711kB | tee -a site/web/files/*/*/main/conf.d/shop.conf; {APPLY}")
        for host in self.hosts:
            wait(host, PSQL + "'show work_mem' | grep 4711")
        primary.run(PSQL + "'create table later ()'")
        wait(replica, PSQL + "'table later'")


if __name__ == "__main__":
    unittest.main()
