"""A team upgrades three hosts from the previous release, by the list "What you must do" in CHANGES.md.

Ann works on a laptop, and keeps the site in git. The user ci runs the job of the previous release's guide there, and
visitors reach the hosts through HAProxy there. The shop has a drain, and the hosts have enabled decree-reboot.
"""

import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tarfile
import tempfile
import textwrap
import unittest

from booted import ENVIRONMENT
from cluster import TOP, program, until
from rebooting_shop import Server, start_firmware
from releases import PREVIOUS, programs_of
from shipped_units import WAIT_S, wait
from shop_fleet import CHECKED_SERVERS, HAPROXY
from ssh_hosts import SshCase

SITE = {
    "site.conf": "clusters = production\nsecret = /shop/key\n",
    "values.yaml": "shop: {page: one}\n",
    "web/conf.d/shop.conf": """[service]
check = nginx -t -q
reload = systemd:reload-or-restart nginx.service
verify = http://127.0.0.1:8080/
drain = 1500ms
[file page]
src = page
dest = /etc/nginx/conf.d/shop.conf
[file key]
src = key
dest = /etc/nginx/shop-key.conf
""",
    "web/templates/page": """server {
    listen 8080;
    include shop-key.conf;
    location = /health { if (-f /run/decree/drained) { return 503; } return 200; }
    location / { return 200 {{value "/shop/page"}}; }
}
""",
    "web/templates/key": 'location /key { return 200 {{value "/shop/key"}}; }\n',
    "web/conf.d/banner.conf": "[template]\nsrc = banner\ndest = /srv/banner\n",
    "web/templates/banner": '{{value "/shop/page"}}\n',
    "web/conf.d/tick.conf": "[job tick]\non = *:*:0/5\nshell = yes\nrun = echo ran >>/srv/log\n",
}
MANAGED_FILES = "/etc/nginx/conf.d/shop.conf /etc/nginx/shop-key.conf /srv/banner /etc/systemd/system/tick.*"

# The visitors leave at the end of their standard input, and print how often they have got each answer.
VISITORS = """
import collections, json, select, sys, urllib.request
answers = collections.Counter()
while not select.select([sys.stdin], [], [], 0.01)[0]:
    try:
        answers[urllib.request.urlopen("http://127.0.0.1:8001/", timeout=60).read().decode()] += 1
    except Exception as error:
        answers[repr(error)] += 1
print(json.dumps(answers))
"""


def pack(programs, source, path):
    """Makes a tarball with the installer and the units of the source. Its programs use the libraries of the host."""
    tree, packaging = path.with_suffix(""), source / "packaging"
    places = {"bin": [programs / "decree"],
              "sbin": [programs / name for name in ("decreed", "decreed-agent", "decreed-trial")],
              "lib/decree": [packaging / "tarball/setup"],
              "lib/systemd/system": packaging.glob("systemd/decree*.*"),
              "share/decree": [packaging / "decree.conf"],
              ".": [packaging / "tarball/install", packaging / "tarball/install-hosts"]}
    for place, files in places.items():
        (tree / place).mkdir(parents=True, exist_ok=True)
        for file in files:
            shutil.copy(file, tree / place)
    for unit in tree.glob("lib/systemd/system/*"):
        unit.write_text(re.sub(r"([=-])/usr/(s?bin|lib)/", r"\1/usr/local/\2/", unit.read_text()))
    for script in tree / "install", tree / "install-hosts", tree / "lib/decree/setup":
        script.write_text(script.read_text().replace("@GLIBC@", "2.34").replace("@NAME@", tree.name))
        script.chmod(0o755)
    (tree / "loader-offsets").touch()
    with tarfile.open(path, "w") as tarball:
        tarball.add(tree, tree.name)
    return path


def ci_job_of(source):
    guide = (source / "docs/guides/team.md").read_text(encoding="utf-8")
    return textwrap.dedent(re.search(r"^    mkdir -p ~/\.ssh.*\n(    .*\n)*", guide, re.M)[0])


def release_of(programs):
    return subprocess.run([programs / "decree", "version"], capture_output=True, text=True, check=True).stdout.split()[1]


class TeamUpgrade(SshCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        old, new = pathlib.Path(programs_of(PREVIOUS)), pathlib.Path(program("decree")).parent
        cls.tarball = pack(old, old.parents[2], folder / "old.tar")
        cls.new_tarball = pack(new, pathlib.Path(TOP), folder / "new.tar")
        cls.old_release, cls.new_release = release_of(old), release_of(new)
        cls.ci_job = ci_job_of(old.parents[2])

    # ---- the team ----

    def make_server(self, name):
        return Server(name, self.laptop)

    def type(self, script, code=0):
        """Stops at the first command that fails."""
        return super().type(f"set -e; {script}", code)

    def commit(self, script):
        self.type(f"cd team; ({script}); git add -A; git commit -q -m 'Change the shop'")

    def apply_secret(self, secret):
        self.type(f"echo 'shop: {{key: {secret}}}' >secrets.yaml; cd team; decree apply --yes --secrets ~/secrets.yaml")

    def install_old_release(self):
        for host in self.boot(3):
            host.catch_reboots()
            host.run("systemctl enable -q ssh nginx")
        self.type("tar -xf old.tar; old/install-hosts --yes --name production --group web web1 web2 web3")

    def enable_reboots(self):
        self.type("decree role grant-permission _group:web readwrite --prefix _decree/locks/groups/reboot/")
        for host in self.hosts:
            host.run("systemctl enable -q decree-reboot")

    def write_site(self):
        for path, text in SITE.items():
            self.type(f"mkdir -p team/site/{os.path.dirname(path)}; printf %s {shlex.quote(text)} >team/site/{path}")
        self.type("git config --global user.name ann; git config --global user.email ann@laptop; git init -q -b main team")
        self.commit("true")

    def add_ci(self):
        self.laptop.run("useradd -m ci")
        self.type("ssh-keygen -q -t ed25519 -N '' -C ci -f ci-ssh")
        self.ci_variables = {"DECREE_LOGIN": self.type("decree token create --for ci --role _deploy --print").split()[-1],
                             "SSH_KEY": self.type("cat ci-ssh"), "SSH_KNOWN_HOSTS": self.type("cat .ssh/known_hosts")}
        restricted_key = 'restrict,command="decree connect" ' + self.type("cat ci-ssh.pub")
        for host in self.hosts[:2]:
            host.run("useradd -m -p '*' tunnel")
            host.write("/home/tunnel/.ssh/authorized_keys", restricted_key)

    def let_ci_write_values(self):
        self.type("decree role add values; decree role grant-permission values readwrite --prefix /")
        self.type("decree user grant-role ci values")

    def let_ann_and_ci_sign(self):
        self.type("ssh-keygen -q -t ed25519 -N '' -C ci -f ci-signer")
        self.ci_variables["DECREE_SIGNING_KEY"] = self.type("cat ci-signer")
        self.commit("cat ~/.ssh/id_ed25519.pub ~/ci-signer.pub >site/signers")

    def grant_what_ci_lacks(self):
        refused = self.run_ci()
        self.assertEqual(refused.returncode, 4, refused.stdout)
        self.type("\n".join(re.findall(r"^  (decree .*)", refused.stdout, re.M)))

    def run_ci(self):
        """Each run has an empty home directory and a new clone."""
        self.type("git -C team bundle create -q /tmp/team.bundle main")
        variables = " ".join(shlex.quote(f"{name}={value}") for name, value in self.ci_variables.items())
        script = f"cd; find . -mindepth 1 -delete; git clone -q -b main /tmp/team.bundle team; cd team\n{self.ci_job}"
        return self.laptop.run(f"runuser -u ci -- env HOME=/home/ci PATH=/usr/bin:/bin {variables} "
                               f"sh -ec {shlex.quote(script)} 2>&1", check=False, timeout=600)

    def deploy_from_ci(self, script):
        """Returns the number of the new version."""
        self.commit(script)
        done = self.run_ci()
        self.assertEqual(done.returncode, 0, done.stdout)
        return re.search(r"Version (\d+) is live on 3 of 3 hosts", done.stdout)[1]

    def deploy_page(self, page):
        return self.deploy_from_ci(f"echo 'shop: {{page: {page}}}' >site/values.yaml")

    # ---- observations ----

    def start_visitors(self):
        servers = "".join(f"    server {host.name} {host.address}:8080\n" for host in self.hosts)
        checks = CHECKED_SERVERS % ("http", "inter 200ms fall 2 rise 2")
        self.laptop.write("/etc/haproxy/haproxy.cfg", HAPROXY + checks + servers)
        self.laptop.run("systemctl restart haproxy")
        wait(self.laptop, "curl -sf 127.0.0.1:8001/")
        command = [*self.laptop.prefix, "python3", "-c", VISITORS]
        return self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT))

    def expect_visitors_saw_only(self, visitors, pages):
        answers = json.loads(visitors.communicate()[0])
        print(f"the visitors' requests: {answers}")
        self.assertEqual(set(answers), pages)

    def expect_shop(self, page, secret):
        """Old workers of nginx answer for a moment after a reload."""
        for host in self.hosts:
            wait(host, f"test $(curl -s localhost:8080/),$(curl -s localhost:8080/key) = {page},{secret}")

    def expect_release(self, release):
        wait(self.hosts[0], f"test $(/usr/local/bin/decree hosts | grep -c '^web.* ok .*{release}') = 3")

    def count_job_runs(self):
        return sum(host.run("cat /srv/log", check=False).stdout.count("ran") for host in self.hosts)

    def expect_job_to_run(self):
        before = self.count_job_runs()
        until(WAIT_S, "the timer has run the job twice more", lambda: self.count_job_runs() >= before + 2, 0.3)
        until(WAIT_S, "the job is ok", lambda: json.loads(self.type("decree jobs -o json"))[0]["state"] == "ok", 0.3)

    def files(self):
        return [host.run(f"stat -c '%n %i %z' {MANAGED_FILES}; sha256sum {MANAGED_FILES}").stdout for host in self.hosts]

    def nginx_processes(self):
        for host in self.hosts:
            wait(host, "! pgrep -f '^nginx: .* shutting down'")
        return [host.run("pgrep -x nginx").stdout for host in self.hosts]

    # ---- the story ----

    def upgrade(self):
        """These are the steps of docs/operations/upgrades.md."""
        self.hosts[0].run("/usr/local/bin/decree backup save")
        self.laptop.copy(self.new_tarball, "/home/ann/")
        self.type("tar -xf new.tar; new/install-hosts --yes web1 web2 web3")
        self.expect_release(self.new_release)
        self.assertEqual(self.type("decree version").split()[1], self.new_release)

    def upgrade_without_a_trace(self):
        files, processes = self.files(), self.nginx_processes()
        self.upgrade()
        self.type("cd team; decree plan --yes")
        self.expect_job_to_run()
        self.assertEqual(self.files(), files)
        self.assertEqual(self.nginx_processes(), processes)

    def write_history(self):
        """Returns the version with the page two and the second secret. Later versions replace both."""
        self.apply_secret("second-secret")
        version = self.deploy_page("two")
        self.apply_secret("third-secret")
        self.deploy_page("three")
        return version

    def deploy_with_new_release(self):
        self.deploy_page("four")
        self.assertEqual(self.laptop.run("/home/ci/decree-cli/bin/decree version").stdout.split()[1], self.new_release)
        self.expect_shop("four", "third-secret")

    def reboot_after_unattended_upgrades(self):
        order_of_boots = start_firmware(self, self.hosts)
        for host in self.hosts:
            host.run("touch /run/reboot-required; systemctl start --no-block decree-reboot")
        until(10 * WAIT_S, "each host has rebooted", lambda: len(order_of_boots) == 3 and not any(h.is_down for h in self.hosts))
        for host in self.hosts:
            until(2 * WAIT_S, f"{host.name} has passed its tests", lambda host=host: host.state() == "rebooted", 0.3)

    def work_through_the_list(self):
        self.expect_shop("one", "first-secret")
        visitors = self.start_visitors()
        old_version = self.write_history()
        self.expect_job_to_run()

        self.expect_release(self.old_release)
        self.upgrade_without_a_trace()
        self.deploy_with_new_release()

        self.type(f"decree rollback {old_version} --yes")
        self.expect_shop("two", "second-secret")
        self.reboot_after_unattended_upgrades()
        self.expect_shop("two", "second-secret")
        self.expect_job_to_run()
        self.type("decree status")
        self.expect_visitors_saw_only(visitors, {"one", "two", "three", "four"})

    def setUp(self):
        self.install_old_release()
        self.enable_reboots()
        self.write_site()
        self.add_ci()

    def test_an_unsigned_site(self):
        self.let_ci_write_values()
        self.apply_secret("first-secret")
        self.work_through_the_list()

    def test_a_signed_site(self):
        self.let_ann_and_ci_sign()
        self.apply_secret("first-secret")
        self.grant_what_ci_lacks()
        self.work_through_the_list()


if __name__ == "__main__":
    unittest.main()
