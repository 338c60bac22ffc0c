"""Fixtures that fleet.py shares with other tests."""

import os
import subprocess

from cluster import end_process, environment, program


class Agent:
    """An agent with a directory of its own, as on a host of its own."""

    def __init__(self, cluster, name, endpoints=None, directory=None):
        self.name, self.endpoints = name, endpoints or cluster.endpoints()
        self.top = os.path.join(cluster.folder, directory or name)
        self.process = None
        for part in ("conf.d", "templates"):
            os.makedirs(os.path.join(self.top, part), exist_ok=True)
        self.write("templates/app.tmpl", '{{getv "/app"}}\n')
        self.write("conf.d/app.conf", f"[service]\ncheck = grep -qv bad {self.top}/app\n"
                                      f"[file app]\nsrc = app.tmpl\ndest = {self.top}/app\n"
                                      "keys = /app\n")

    def write(self, path, text):
        with open(os.path.join(self.top, path), "w", encoding="utf-8") as f:
            f.write(text)

    def read(self, name):
        try:
            with open(os.path.join(self.top, name), encoding="utf-8") as f:
                return f.read()
        except FileNotFoundError:
            return ""

    def start(self, *wrap):
        command = [*wrap, program("decreed-agent"), "--name", self.name, "--endpoints",
                   self.endpoints, "--conf-dir", self.top, "--state-dir", f"{self.top}/state"]
        with open(os.path.join(self.top, "log"), "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, env=environment())

    def kill9(self):
        self.process.kill()
        self.process.wait()
        self.process = None

    def stop(self):
        if self.process is not None:
            end_process(self.process)
            self.process = None
