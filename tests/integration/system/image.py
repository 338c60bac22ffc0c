"""The image of packaging/build-image, from the release build (DECREE_RELEASE_BIN).

The layer with Debian stays in the build directory for the next run. DECREE_PACKAGES names finished
packages. Most cases need no container runtime: they run the image's root in namespaces of their own.
"""

import json
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

import machine
import packages_lab
from cluster import TOP, program, until
from outputs import must, run
from packages_lab import ENTER, NETWORK

# A part of the capabilities that Podman and Docker give each container.
CAPABILITIES = ["CAP_CHOWN", "CAP_DAC_OVERRIDE", "CAP_FOWNER", "CAP_KILL", "CAP_SETGID", "CAP_SETUID"]


class Image(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        machine.require("mounts", "networks")
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        debs = os.environ.get("DECREE_PACKAGES") or packages_lab.build(cls.folder)[0].parent
        must("unshare", "--mount", f"{TOP}/packaging/build-image", "--packages", debs,
             "--base", program("../image-base.tar"), cls.folder / "image.tar")
        must("tar", "-xf", "image.tar", "--one-top-level", cwd=cls.folder)
        must("umoci", "unpack", "--image", "image:decree", "bundle", cwd=cls.folder)
        cls.root, cls.config_path = cls.folder / "bundle/rootfs", cls.folder / "bundle/config.json"
        cls.config = json.loads(cls.config_path.read_text())
        cls.env = dict(pair.split("=", 1) for pair in cls.config["process"]["env"])

    def start(self, network, *words):
        """Returns the container, and the id of its first process."""
        outer = subprocess.Popen([*network, "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", ENTER,
                                  self.root, *words], env=self.env)
        self.addCleanup(outer.wait)
        self.addCleanup(outer.kill)
        return outer, int(until(30, "the container starts", lambda: run("pgrep", "-P", str(outer.pid)).stdout))

    def test_a_store_and_a_program_under_the_agent(self):
        store, store_pid = self.start(["unshare", "--net", "sh", "-ec", NETWORK, "sh"],
                                      *self.config["process"]["args"])
        until(60, "the store has its CA", (self.root / "var/lib/decree/credentials").exists)
        decree = ["nsenter", "-t", str(store_pid), "-m", "-n", "-p", "-r", "decree"]
        until(60, "the store serves", lambda: run(*decree, "put", "/app/v", "one", env=self.env).returncode == 0)
        self.assertRegex(pathlib.Path(f"/proc/{store_pid}/status").read_text(), r"Uid:\s+2379")
        token = must(*decree, "token", "create", "--agent", "--read", "/app/", env=self.env).split()[-1]
        (self.root / "etc/decree/conf.d/app.conf").write_text("[file a]\nsrc = a\ndest = /etc/a\nkeys = /app\n")
        (self.root / "etc/decree/templates/a").write_text('{{getv "/app/v"}} ')
        seen = self.root / "seen"
        seen.touch()
        agent, agent_pid = self.start(["nsenter", "-t", str(store_pid), "-n"], "env", f"DECREE_JOIN={token}",
                                      "decreed-agent", "--name", "app", "--exec", "--",
                                      "sh", "-c", "cat /etc/a >>/seen; exec sleep 600")
        until(60, "the program starts", lambda: seen.read_text() == "one ")
        must(*decree, "put", "/app/v", "two", env=self.env)
        until(60, "the program starts again", lambda: seen.read_text() == "one two ")
        for container, pid, code in (agent, agent_pid, 128 + signal.SIGTERM), (store, store_pid, 0):
            os.kill(pid, signal.SIGTERM)
            self.assertEqual(container.wait(60), code)

    def test_the_agent_has_its_other_names(self):
        for name in "confd", "consul-template":
            said = must("unshare", "--mount", "sh", "-ec", ENTER, self.root, name, "-version", env=self.env)
            self.assertRegex(said, f"^{name} .*Decree")

    def test_a_runtime_runs_its_store(self):
        """runc, because crun rejects a machine with both versions of cgroups."""
        must("umoci", "unpack", "--image", "image:decree", "run", cwd=self.folder)
        path = self.folder / "run/config.json"
        config = json.loads(path.read_text())
        config["process"].update(terminal=False, capabilities=dict.fromkeys(
            ("bounding", "effective", "permitted"), CAPABILITIES))
        config["linux"]["namespaces"].remove({"type": "network"})
        path.write_text(json.dumps(config))
        runc, name = ("runc", "--root", self.folder / "runc"), f"decree-{os.getpid()}"
        container = self.enterContext(subprocess.Popen(
            ["unshare", "--net", "sh", "-ec", NETWORK, "sh", *runc, "run", name], cwd=path.parent,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL))
        self.addCleanup(run, *runc, "delete", "--force", name)

        until(60, "the store serves", lambda: run(*runc, "exec", name, "decree", "put", "/a", "b").returncode == 0, 0.2)
        self.assertEqual(must(*runc, "exec", name, "decree", "get", "/a").split(), ["/a", "b"])
        self.assertRegex(must(*runc, "exec", name, "cat", "/proc/1/status"), r"Uid:\s+2379")
        must(*runc, "kill", name, "TERM")
        self.assertEqual(container.wait(60), 0)
