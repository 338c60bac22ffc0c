"""The examples for sshd, PostgreSQL, Prometheus and static files, on hosts under systemd."""

import contextlib
import json
import tempfile
import unittest

from booted import Host, connect
from cluster import until
from packages_lab import BOTH, LIMIT_S, bring, build, join_command
from site_lab import REFUSED

GROUPS = "ssh,db,monitor,static"
APPLY = "decree apply /root/site --yes --strict --wait-timeout 2m"
RULES = "cd /; runuser -u postgres -- psql -XAtc 'select address, auth_method from pg_hba_file_rules order by line_number'"


class RealPrograms(unittest.TestCase):
    def test_the_programs_take_the_files_that_site_render_gives(self):
        with contextlib.ExitStack() as stack:
            debs = build(stack.enter_context(tempfile.TemporaryDirectory()))
            first, db = hosts = [stack.enter_context(Host(name)) for name in ("first", "db1")]
            connect(*hosts)
            for host in hosts:
                bring(host, debs)
                host.run(f"dpkg -i {BOTH}")
            db.run("useradd -m -p '*' deploy; pg_dropcluster 15 main || true; pg_createcluster --start 15 main")
            db.run(join_command(first, f"--agent --group {GROUPS},web"))
            first.run("cd /root; cp -r /usr/share/decree/examples site; ssh-keygen -qt ed25519 -N '' -f key;"
                      'sed -i "s,ssh-ed25519 .* second,$(cat key.pub)," site/ssh/values.yaml')
            until(LIMIT_S, "the host reports", lambda: '"takes_site"' in first.run("decree get --prefix _decree/hosts/").stdout)
            first.run(APPLY)

            self.assertEqual(first.run("ssh -i /root/key -o BatchMode=yes -o StrictHostKeyChecking=no "
                                       f"deploy@{db.address} id -un").stdout, "deploy\n")
            rules = db.run(RULES).stdout.split()
            self.assertEqual((len(rules), rules[2], rules[-1]), (12, "|peer", "0.0.0.0|reject"))
            until(LIMIT_S, "Prometheus has its target", lambda: [f"{db.address}:9100"] == [
                target["labels"]["instance"] for target in json.loads(
                    db.run("curl -s 127.0.0.1:9090/api/v1/targets").stdout)["data"]["activeTargets"]], 0.5)
            first.run(f"curl -s {db.address}:8082/assets/dot.png | cmp - /root/site/static/files/www/assets/dot.png")

            first.run("decree hosts -o json >/root/hosts.json;"
                      f"decree render /root/site --host db1 --group {GROUPS} --hosts /root/hosts.json --out /root/out")
            paths = first.run("cd /root/out; find . ! -type d").stdout.split()
            digests = f"for f in {' '.join(paths)}; do readlink $f || sha256sum $f; done"
            self.assertEqual(len(paths), 10)
            self.assertEqual(first.run(f"cd /root/out; {digests}").stdout, db.run(f"cd /; {digests}").stdout)

            done = first.run(f"sed -i 's/method: reject/method: rejet/' /root/site/db/values.yaml; {APPLY}", check=False)
            self.assertEqual((done.returncode, db.run(RULES).stdout.split()), (REFUSED, rules))
            first.run(f"mv /root/site/hosts/db2.yaml /root/site/hosts/db1.yaml; {APPLY}")
            self.assertEqual(db.run(RULES).stdout.split(), ["|peer", "0.0.0.0|reject"])
