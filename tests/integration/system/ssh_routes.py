"""The rarer ways through SSH: odd ports and keys, and shared connections that fail."""

import os
import signal
import subprocess

from cluster import Cluster, end_process, free_ports, killed_at_end, until
from secure_lab import read
from site_folder import write_files
from site_lab import LIMIT_S
from sshd_lab import UNREACHABLE, SshdCase


class Routes(SshdCase):
    def test_a_key_whose_command_never_ends_still_forwards(self):
        self.assertEqual(self.hosts_used_by("status", "--ssh", "menu"), ["menu"])

    def test_settings_for_a_shell_or_for_other_tunnels_do_no_harm(self):
        busy = f"LocalForward {self.port} localhost:1\nExitOnForwardFailure yes"
        for text in "RemoteCommand tmux\nRequestTTY force", busy, "ForkAfterAuthentication yes", "ControlPath /nonexistent/%C":
            write_files(self.top, {"more": text + "\n"})
            for host in "one", "shared":
                self.type("status", "--ssh", host)

    def test_a_missing_decree_is_named_behind_the_noise_of_a_shell(self):
        write_files(self.top, {"keys": 'restrict,command="echo welcome >&2; PATH=/nonexistent; decree connect" ' + self.key_line("plain")})
        self.assertRegex(self.type("get", "/a", code=UNREACHABLE), "(?s)forbids forwarding.*decree.*not found.*Install or upgrade")

    def test_large_values_pass_in_both_directions(self):
        value = os.urandom(500_000).hex()
        write_files(self.top, {f"tree/{i}": value for i in range(5)})
        self.type("import", "/big/", f"{self.top}/tree", "--in-parts", "--ssh", "ci")
        self.assertEqual(self.type("get", "--prefix", "/big/", "--ssh", "ci").count(value), 5)

    def test_a_port_that_the_host_does_not_know_is_forwarded(self):
        write_files(self.top, {"decree.conf": ""})
        self.type("status")
        self.assertIn("neither in listen-client-urls", self.type("get", "/a", "--ssh", "ci", code=UNREACHABLE))

    def test_a_write_without_tls_passes_over_a_dead_endpoint(self):
        with Cluster(1) as cluster, killed_at_end(cluster):
            endpoints = f"http://127.0.0.1:{free_ports(1)[0]},{cluster.start().url}"
            write_files(self.top, {"decree.conf": f"endpoints = {endpoints}\n"})
            self.type("put", "/a", "b", "--endpoints", endpoints, "--ssh", "ci")

    def start_master(self, host):
        master = subprocess.Popen(["ssh", "-MN", host], env=self.env, stdin=subprocess.DEVNULL)
        self.addCleanup(end_process, master)
        until(LIMIT_S, "the master listens", (self.top / f"master-{host}").exists)
        return master

    def test_a_shared_connection_that_cannot_run_connect_still_leads_to_the_store(self):
        self.start_master("old")
        self.type("status", "--ssh", "old")

    def test_a_shared_connection_that_hangs_is_passed_over(self):
        master = self.start_master("one")
        with open(self.top / "seen", "w", encoding="utf-8") as seen:
            watch = self.start("watch", "/a", "--rev", "1", "--ssh", "one", stdout=seen)
        self.lab.root("put", "/a", "first")
        until(LIMIT_S, "the watch runs", lambda: "first" in read(self.top, "seen"))
        master.send_signal(signal.SIGSTOP)
        self.lab.root("put", "/a", "second")
        self.assertIn("second", self.type("get", "/a"))
        until(LIMIT_S, "the watch has a new connection", lambda: "second" in read(self.top, "seen"))
        watch.kill()
        master.kill()

    def test_the_timeout_of_the_user_wins(self):
        write_files(self.top, {"more": "Host two\nConnectTimeout 77\n", "calls": ""})
        for host, has_ours in ("two", False), ("one", True):
            self.type("status", "--ssh", host)
            self.assertEqual("ConnectTimeout" in read(self.top, "calls"), has_ours)
