"""Nomad on decree-consul: a job with HTTP and gRPC checks and a tagged address. conda-forge has nomad."""

import json
import os
import pathlib
import shutil
import tempfile
import unittest

from cluster import Cluster, free_ports, until
from gateway_process import ConsulGateway, listens, request, running

LIMIT_S = 90
SECOND_NS = 10**9


def agent_config(folder, ports, consul_port):
    """Nomad talks to loopback only: it asks no cloud for metadata, and looks for no update."""
    return {
        "data_dir": f"{folder}/data", "disable_update_check": True, "bind_addr": "127.0.0.1",
        "ports": dict(zip(("http", "rpc", "serf"), ports)),
        "advertise": dict.fromkeys(("http", "rpc", "serf"), "127.0.0.1"),
        "server": {"enabled": True, "bootstrap_expect": 1},
        "client": {"enabled": True, "network_interface": "lo", "cpu_total_compute": 1000, "options": {
            "fingerprint.denylist": "env_aws,env_gce,env_azure,env_digitalocean", "driver.allowlist": "raw_exec"}},
        "plugin": [{"raw_exec": {"config": {"enabled": True}}}],
        "consul": {"address": f"127.0.0.1:{consul_port}"}}


def job(web_port, grpc_port):
    check = {"Interval": SECOND_NS, "Timeout": 5 * SECOND_NS, "FailuresBeforeWarning": 1, "FailuresBeforeCritical": 2}
    return {"ID": "app", "TaskGroups": [{
        "Name": "app", "Update": {"MinHealthyTime": SECOND_NS, "HealthCheck": "checks"},
        "Networks": [{"ReservedPorts": [{"Label": "web", "Value": web_port}, {"Label": "grpc", "Value": grpc_port}]}],
        "Services": [{"Name": "app", "PortLabel": "web", "TaggedAddresses": {"public": "127.0.0.9"}, "Checks": [
            {"Name": "web", "Type": "http", "Path": "/usr", **check},  # a directory: the server redirects
            {"Name": "grpc", "Type": "grpc", "PortLabel": "grpc", **check}]}],
        "Tasks": [{"Name": "app", "Driver": "raw_exec", "Resources": {"MemoryMB": 100}, "Config": {
            "command": "/usr/bin/python3", "args": ["-m", "http.server", "-b", "127.0.0.1", "-d", "local", str(web_port)]},
            "Templates": [{"DestPath": "local/usr/index.html", "EmbeddedTmpl": '{{key "app/greeting"}}'}]}]}]}


@unittest.skipUnless(shutil.which("nomad"), "nomad is not on PATH; conda-forge has it")
class Nomad(unittest.TestCase):
    def start_nomad(self, gateway):
        """Without root, so it touches neither cgroups nor mounts. Returns the port of its API."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="decree-nomad-")))
        ports = free_ports(3)
        (folder / "nomad.json").write_text(json.dumps(agent_config(folder, ports, gateway.port)))
        as_nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if os.geteuid() == 0 else []
        if as_nobody:
            os.chown(folder, 65534, 65534)
        log = self.enterContext(open(folder / "log", "wb"))
        self.log = (folder / "log").read_text
        self.enterContext(running(*as_nobody, shutil.which("nomad"), "agent", "-config", folder / "nomad.json",
                                  stdout=log, stderr=log, cwd=folder))
        until(LIMIT_S, "Nomad listens", lambda: listens(ports[0]), 0.2)
        return ports[0]

    def test_a_job_becomes_healthy_and_is_registered_once(self):
        def nomad(method, path, body=None):
            status, text, _ = request(port, method, "/v1/" + path, body)
            self.assertEqual(status, 200, text)
            return json.loads(text)

        def stop_job():
            nomad("DELETE", "job/app")
            until(LIMIT_S, "the service leaves", lambda: not g.get("catalog/service/app"), 0.2)
            until(LIMIT_S, "the task ends", lambda: not listens(web_port), 0.2)

        member = self.enterContext(Cluster(1, ["--enable-consul"])).start()  # also the job's gRPC server
        g = self.enterContext(ConsulGateway(member.url, "--node=n1"))
        g.put("kv/app/greeting", "hello")
        port, web_port = self.start_nomad(g), free_ports(1)[0]
        until(LIMIT_S, "a node is ready", lambda: b'"ready"' in request(port, "GET", "/v1/nodes")[1], 0.5)
        nomad("PUT", "jobs", {"Job": job(web_port, member.client_port)})
        self.addCleanup(stop_job)
        try:
            until(LIMIT_S, "the deployment succeeds", lambda: (
                nomad("GET", "job/app/deployment") or {}).get("Status") == "successful", 0.5)
        except AssertionError:
            print(self.log()[-4000:], g.get("agent/checks"))
            raise
        instance, = g.get("health/service/app?passing")
        self.assertEqual(instance["Service"]["TaggedAddresses"], {"public": {"Address": "127.0.0.9", "Port": web_port}})
        self.assertEqual(sorted(c["Type"] for c in instance["Checks"]), ["", "grpc", "http"])
        self.assertEqual(request(web_port, "GET", "/usr/")[1], b"hello")
        self.assertNotRegex(self.log(), r"\[(WARN|ERROR)\] +consul")
