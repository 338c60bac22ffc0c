"""Three servers get random differences. After `decree adopt`, an apply and its rollback must change nothing.

DECREE_ROUNDS and DECREE_SEED choose the rounds."""

import json
import os
import random
import unittest

from shipped_units import wait
from systemd_fleet import FleetCase
from workstation import Workstation

PATHS = ["main.conf", "a.b", "a-b", "with blank", "conf.d/one", "conf.d/two", "ssl/key", "ssl/deep/er"]
TEXTS = ["", "no", "one\n", "two\n", "{{value}}\n", "\0\1binary"]
MODES = [0o644, 0o644, 0o644, 0o755, 0o640, 0o600]
# Only web2 has the user "lone", and the user "app" has another number on each host.
OWNERS = ["root", "root", "root", "app", "lone"]
DAEMON = "[Service]\nExecStart=/bin/sh -c 'exec sleep infinity' {}\n"
# No edit removes a file, or changes only its owner or mode, since a running agent would undo that.
PLANT = """import json, os, pathlib, shutil, sys
top, changes = json.load(sys.stdin)
for name, file in changes.items():
    path, new = pathlib.Path(top, name), pathlib.Path("/etc/planted")
    path.parent.mkdir(parents=True, exist_ok=True)
    if not file:
        continue
    is_plain = path.is_file() and not path.is_symlink()
    if is_plain and path.read_text() == file.get("text"):
        continue
    if "link" in file:
        new.symlink_to(file["link"])
    else:
        new.write_text(file["text"])
        new.chmod(file["mode"])
        shutil.chown(new, file["owner"], file["owner"])
    new.rename(path)
"""
LIST = "find . ! -type d -printf '%p %y %l\\n' | sort; find . -type f -exec md5sum {} + | sort; find . -type f -printf '%p %m\\n' | sort"


def random_file(chance):
    kind = chance.random()
    if kind < 0.15:
        return None
    if kind < 0.3:
        return {"link": chance.choice(("main.conf", "/nowhere"))}
    return {"text": chance.choice(TEXTS), "mode": chance.choice(MODES), "owner": chance.choice(OWNERS)}


def vary(chance, file, host):
    """Mostly the same file, or the same in all but one respect."""
    other = random_file(chance)
    if chance.random() < 0.3:
        is_partial = file and other and file.keys() == other.keys() and chance.random() < 0.7
        field = chance.choice(sorted(file)) if is_partial else None
        file = {**file, field: other[field]} if is_partial else other
    if file and file.get("owner") == "lone" and host.name != "web2":
        return {**file, "owner": "root"}
    return file


class Rounds(FleetCase):
    def setUp(self):
        self.type = Workstation(self, self.start_fleet(3)).type
        for number, host in enumerate(self.hosts):
            host.run(f"useradd -u {2000 + number} app" + ("; useradd lone" if host.name == "web2" else ""))
            host.write("/srv/plant", PLANT)
        self.type("printf 'ControlMaster auto\\nControlPath ~/.ssh/%%h\\nControlPersist 60\\n' >.ssh/config")

    def plant(self, chance, top, names, hosts):
        files = {name: random_file(chance) for name in names}
        for host in hosts:
            changes = {name: vary(chance, file, host) for name, file in files.items()}
            host.run("python3 /srv/plant", input=json.dumps([top, {**changes, "always": {"text": "1", "mode": 0o644, "owner": "root"}}]))

    def state(self, top):
        """Any write changes a ctime, and any restart the invocation."""
        return ([host.run(f"find {top} ! -type d -printf '%p %i %C@\\n' | sort").stdout for host in self.hosts],
                {host.name: host.show("daemon", "InvocationID") for host in self.hosts})

    def apply_unchanged(self, top, command, edited=()):
        """An edited host may restart, since its program may not have loaded the edit. It must do so in its turn."""
        files, invocations = self.state(top)
        said = self.type(command)
        wait(self.first, "decree hosts | grep '3 hosts, 3 ok'")
        files_now, invocations_now = self.state(top)
        self.assertEqual(files_now, files, said)
        for name in invocations:
            if invocations_now[name] != invocations[name]:
                self.assertIn(name, [host.name for host in edited], said)
                self.assertRegex(said, rf"(?m)^(canary|wave).*{name}")

    def assert_site_has_all(self, site, top):
        for host in self.hosts:
            rendered = self.type(f"rm -rf out; decree render {site} $SECRETS --host {host.name} --out out >/dev/null; cd out{top}; {LIST}"
                                 .replace("$SECRETS", self.secrets(site)))
            self.assertEqual(rendered, host.run(f"cd {top}; {LIST}").stdout, host.name)

    @staticmethod
    def secrets(site):
        return f"$(test ! -d {site}-secrets || echo --secrets {site}-secrets)"

    def base(self):
        """Each round has a directory of its own, which has not seen the earlier versions."""
        versions = json.loads(self.type("decree site log -o json"))["versions"]
        return f"--base {max(v['version'] for v in versions if v.get('written', True))}"

    def play(self, seed, is_first):
        chance, top, site = random.Random(seed), f"/etc/shop{seed}", f"site{seed}"
        apply = f"decree apply {site} --yes --strict {self.secrets(site)}"
        self.plant(chance, top, PATHS, self.hosts)
        for host in self.hosts:
            host.write("/etc/systemd/system/daemon.service", DAEMON.format(top))
            host.run(f"chmod {chance.choice((755, 755, 700))} {top}/ssl; systemctl daemon-reload; systemctl restart daemon")
        self.assertIn("reload = systemd:restart daemon.service", self.type(f"decree adopt web1,web2,web3:{top} {site}"))
        self.assert_site_has_all(site, top)
        self.apply_unchanged(top, apply if is_first else f"{apply} {self.base()}")
        self.apply_unchanged(top, "decree rollback --yes --strict" + (" 0" if is_first else ""))
        self.type(f"echo after_rollback = warning >>{site}/site.conf")
        self.apply_unchanged(top, apply)

        edited = chance.sample(self.hosts, chance.randint(1, 3))
        self.plant(chance, top, chance.sample(PATHS, 3), edited)
        named = edited if chance.random() < 0.5 else self.hosts
        self.type(f"decree adopt {','.join(host.name for host in named)}:{top} {site}")
        self.assert_site_has_all(site, top)
        self.apply_unchanged(top, apply, edited)
        self.assertIn("The site stays as it is", self.type(f"decree adopt web1,web2,web3:{top} {site}"))
        self.type(f"mkdir -p none; touch none/site.conf; decree apply none --yes --prune --keep-files {self.base()}")

    def test_no_byte_changes_and_nothing_restarts(self):
        first = int(os.environ.get("DECREE_SEED", 1))
        for seed in range(first, first + int(os.environ.get("DECREE_ROUNDS", 2))):
            try:
                self.play(seed, seed == first)
            except AssertionError as failure:
                site = self.type(f"tail -n+1 site{seed}/web/conf.d/* && find site{seed}* ! -type d || true")
                self.fail(f"DECREE_SEED={seed}\n{failure}\n{site}")


if __name__ == "__main__":
    unittest.main()
