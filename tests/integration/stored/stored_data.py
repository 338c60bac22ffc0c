"""What each release has stored opens whole. make_fixture.py has written the fixtures, and explains their contents."""

import base64
import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
import unittest

import machine
from backups_lab import restore
from certificates import openssl
from cluster import environment, etcdctl, program, until
from secure_lab import read, trust
from site_folder import write_files
from site_lab import LIMIT_S
from stored_lab import FIXTURES, KEPT, ORIGINALS, SET, StoredAgent, StoredLab


def renew_certificates(lab):
    """A fixture is older than the 90 days of its certificates. They keep their keys, names and numbers."""
    key = lab.path("ca.key")
    key.write_text(re.search(r"-----BEGIN PRIVATE[^\0]*", read(lab.store.file("authority"))).group())
    for path in lab.path().rglob("own.crt"):
        serial = subprocess.check_output(["openssl", "x509", "-in", path, "-noout", "-serial"], text=True).strip().split("=")[1]
        request, extensions = lab.path("request"), ("-copy_extensions", "copyall")
        openssl("x509", "-x509toreq", "-in", path, "-key", path.with_suffix(".key"), *extensions, "-out", request)
        openssl("x509", "-req", "-in", request, "-CA", lab.store.file("ca.crt"), "-CAkey", key, *extensions,
                "-set_serial", f"0x{serial}", "-days", "90", "-out", path)


def pretend_a_boot(state):
    """The fixture may have been made since the last boot of this machine."""
    boot_id = read("/proc/sys/kernel/random/boot_id").strip()
    state.write_text(state.read_text().replace(boot_id, "an earlier boot"))


def lasting_values(kvs):
    """A restore resets what Decree knows about its hosts, and keeps the users' keys and the versions."""
    values = {base64.b64decode(kv["key"]): kv.get("value") for kv in kvs}
    return {key: value for key, value in values.items() if key.startswith((b"/", b"_decree/site/versions/"))}


class StoredCase(unittest.TestCase):
    def open(self, name):
        self.lab = lab = self.enterContext(StoredLab(name))
        self.facts = lab.unpack()
        if lab.is_secure:
            renew_certificates(lab)
        if lab.kind == "etcd":
            member = lab.members[0]
            etcdctl(member.url, "snapshot", "restore", lab.path("snapshot"), "--name", "m1", "--data-dir", member.data_dir,
                    "--initial-cluster", f"m1={member.peer_url}", "--initial-advertise-peer-urls", member.peer_url).check_returncode()
        lab.start_store()
        return lab

    def for_each_fixture(self, check, pattern="*.*.?", since="0.0.9"):
        names = sorted(path.name.removesuffix(".tar.xz") for path in FIXTURES.glob(f"{pattern}.tar.xz"))
        chosen = [name for name in names if StoredLab(name).has(since)]
        self.assertTrue(chosen)
        for name in chosen:
            with self.subTest(name):
                check(self.open(name))
            self.doCleanups()

    def start_host(self, name, state="ok"):
        agent = self.lab.start_agent(StoredAgent(self.lab, name), "--services-from-store", *self.lab.drain_flags(name))
        until(LIMIT_S, f"{name} runs", lambda: "following the store" in agent.log())
        until(LIMIT_S, f"{name} is {state}", lambda: re.search(rf"^{name} +{state}\b", self.lab.attempt("hosts").stdout, re.M), 0.1)
        return agent


@machine.needs("root")
class Store(StoredCase):
    def expect_keys(self, lab):
        self.assertEqual(lab.store.contents(revision=self.facts["revision"])["kvs"], self.facts["keys"])

    def expect_users(self, lab):
        self.assertIn("reads", lab.run("user", "get", "reader"))
        self.assertIn("/k/", lab.run("role", "get", "reads"))
        self.assertIn("kept", lab.run("log", "/leased"))

    def test_keys_history_leases_and_users(self):
        def check(lab):
            self.expect_keys(lab)
            self.assertEqual(lab.store.contents(revision=self.facts["early"])["kvs"], self.facts["early_keys"])
            self.assertGreater(int(lab.store.call("/v3/lease/timetolive", {"ID": self.facts["lease"]})["TTL"]), 0)
            if lab.is_secure:
                self.expect_users(lab)
            if lab.has("0.1.1"):
                self.assertEqual(lab.versions(), self.facts["versions"])
                self.assertIn("127.0.0.9", lab.run("catalog", "shop"))
                self.assertRegex(lab.attempt("jobs").stdout, r"nightly .* ok")
            lab.run("put", "/new", "1")
        self.for_each_fixture(check)

    def test_snapshots_and_backups_restore(self):
        def check(lab):
            member = lab.store
            member.stop()
            shutil.rmtree(member.data_dir)
            lab.run("snapshot", "restore", str(lab.path("snapshot")), "--name", "m1", "--data-dir", member.data_dir,
                    "--initial-advertise-peer-urls", member.peer_url)
            lab.start_store(*["--secure"] * lab.is_secure)
            self.assertEqual(lasting_values(member.contents()["kvs"]), lasting_values(self.facts["keys"]))
            if lab.has("0.2.0"):
                lab.run("del", "--prefix", "/k/")
                restore(member, self.facts["backup"])
                trust(member)
                self.assertEqual(lasting_values(member.contents()["kvs"]), lasting_values(self.facts["keys"]))
        self.for_each_fixture(check)

    def test_logins(self):
        def get(lab, home):
            variables = lab.command_environment(HOME=str(lab.path(home)), DECREE_ENDPOINTS="", PATH=f"{lab.folder}:/usr/bin:/bin")
            return lab.attempt("get", "/k/1", "--keys-only", env=variables)

        def check(lab):
            self.assertIn("/k/1", get(lab, "direct").stdout)
            if lab.has("0.6.0"):
                write_files(lab.path(), {"ssh": '#!/bin/sh\necho "$@" >>"$0.calls"; exit 255\n'})
                lab.path("ssh").chmod(0o755)
                get(lab, "tunnel")
                self.assertIn("stored-gateway", read(lab.folder, "ssh.calls"))
        self.for_each_fixture(check, since="0.4.0")


class HostCase(StoredCase):
    def traces(self, host):
        """Each write, reload and setup changes this."""
        return {path: path.stat().st_ctime_ns for path in [*self.lab.path(host, "etc").iterdir(), *self.lab.path(host).glob("etc.*")]}

    def expect_pause_and_checkpoint(self, lab):
        before = self.traces("paused")
        self.start_host("paused", "paused")
        self.assertIn("a stored reason", lab.attempt("hosts", "paused").stdout)
        self.assertEqual(self.traces("paused"), before)
        self.start_host("killed")
        lab.await_text("killed/etc.base", lab.path("h1/etc.base").read_text())
        self.assertNotIn("d", lab.own_files("killed"))

    def expect_rollback(self, lab):
        """The version before the last had another secret. The last has overwritten an edit and a put."""
        lab.run("rollback", str(lab.versions()[1]))
        self.assertIn("first-secret", lab.path("h1/etc.base").read_text())
        self.assertEqual(lab.own_files()["a"], "hotfix" if lab.has("0.4.0") else "1")
        if lab.has("0.8.0") and lab.kind != "signed":
            self.assertEqual(lab.own_files()["c"], "standing")

    def expect_originals(self, lab):
        lab.write_site(SET + KEPT, "two", a=3, b=3, c=3)
        lab.apply_with("third-secret", "--overwrite", "--repair")
        lab.write_site("", "two", a=3)
        lab.apply_with("third-secret", "--remove-files", "--prune")
        self.assertEqual(lab.own_files(), ORIGINALS)

    def check_site(self, lab):
        before, setups = self.traces("h1"), read(lab.folder, "h1/etc.setups")
        self.start_host("h1")
        self.assertEqual(self.traces("h1"), before)
        if lab.has("0.3.0"):
            self.expect_pause_and_checkpoint(lab)
        self.expect_rollback(lab)
        if lab.has("0.2.0"):
            self.expect_originals(lab)
        else:  # this release has kept copies, but not their places
            self.assertLessEqual(set(ORIGINALS.values()), {path.read_text() for path in lab.path("h1/state/replaced").iterdir()})
        self.assertEqual(read(lab.folder, "h1/etc.setups"), setups)


@machine.needs("root")
class Hosts(HostCase):
    def test_a_local_service_goes_on(self):
        def check(lab):
            lab.start_agent(agent := StoredAgent(lab, "local"))
            until(LIMIT_S, "the agent runs", lambda: "following the store" in agent.log())
            lab.run("put", "/local/a", "two")
            lab.await_text("local/etc/a", "two")
            lab.await_text("local/etc.reloads", "\n\n")
        self.for_each_fixture(check)

    def test_a_site_goes_on(self):
        self.for_each_fixture(self.check_site, since="0.1.1")

    def test_maintenance_goes_on(self):
        def check(lab):
            self.start_host("h1")
            self.assertIn("/granted/", lab.run("role", "get", "_group:web"))
            lab.path("drained/out").unlink()
            self.start_host("drained", "paused")
            until(LIMIT_S, "the host is out again", lab.path("drained/out").exists)
            lab.run("unpause", "drained")
            self.assertFalse(lab.path("drained/out").exists())

            self.assertIn("web.reboot", lab.run("locks"))
            pretend_a_boot(lab.path("rebooting/state/reboot"))
            self.start_host("rebooting", r"\w+")
            lab.run_reboot("rebooting", "--booted", "--", "/bin/true")
            self.assertRegex(lab.run("log"), "rebooted.*a stored reboot")
            self.assertNotIn("web.reboot", lab.attempt("locks").stdout)
        self.for_each_fixture(check, since="0.10.0")

    def test_an_apply_stops_for_an_older_agent_and_a_rollback_warns(self):
        """The killed agent still has its sign of life."""
        lab = self.open("0.7.0")
        lab.write_site(SET, "two", a=2, b=1, c=1)
        done = lab.attempt("apply", str(lab.site), "--yes")
        self.assertEqual((done.returncode, lab.versions()), (1, self.facts["versions"]))
        self.assertIn("the agent is older than 0.9.0 on killed", done.stderr)
        done = lab.attempt("rollback", "3", "--dry-run", "--wait-timeout=1s")
        self.assertIn("warning: the agent is older than 0.9.0 on killed", done.stdout + done.stderr)

    def test_a_signed_site_goes_on(self):
        self.for_each_fixture(self.check_site, "*-signed")

    def test_a_site_on_etcd_goes_on(self):
        if not shutil.which("etcd"):
            self.skipTest("needs etcd")
        self.for_each_fixture(self.check_site, "*-etcd")


@machine.needs("root")
class Conversion(HostCase):
    def survives_conversion(self, call, n):
        """Kills the agent at the nth such system call, unless its first line, which follows the conversion, comes earlier."""
        home = self.lab.path("h1")
        line = ["strace", "-o", "/dev/null", "-e", f"inject={call}:signal=KILL:when={n}", program("decreed-agent"),
                "--name", "h1", "--conf-dir", home, "--state-dir", home / "state", "--services-from-store"]
        with subprocess.Popen(line, stderr=subprocess.PIPE, env=environment(), start_new_session=True) as agent:
            has_started = any(b"agent starts" in said for said in agent.stderr)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(agent.pid, signal.SIGKILL)
        return has_started

    def test_a_kill_at_any_step_loses_nothing(self):
        if not shutil.which("strace"):
            self.skipTest("needs strace")
        for call in "write", "linkat", "unlinkat", "/renameat":
            for n in itertools.count(1):
                lab = self.open("0.4.0")
                has_survived = self.survives_conversion(call, n)
                self.check_site(lab)
                self.doCleanups()
                if has_survived:
                    break
            self.assertGreater(n, 1, call)


if __name__ == "__main__":
    unittest.main()
