"""The members of a history: they grow to three, are replaced, and go back in the three ways of the manual.

A new member takes the ports of a lost member, so that absent hosts find the cluster again."""

import re
import shutil
import subprocess

import backups_lab
from cluster import end_process, environment, program, until
from secure_lab import read
from site_lab import LIMIT_S

WAYS = "backup", "disk", "force"


class Members:
    def __init__(self, lab):
        self.lab, self.way, self.file = lab, None, None

    def others(self):
        return [member for member in self.lab.members if member is not self.lab.store]

    def await_service(self):
        """After the loss of a member, the cluster also needs its next CA."""
        def serves(member):
            ca = member.attempt("ca", "show")
            return ca.returncode == 0 and ca.stdout == read(member.file("ca.crt")) and member.attempt("del", "/probe").returncode == 0
        until(LIMIT_S, "the members serve", lambda: all(serves(m) for m in self.lab.members if m.process), 0.1)

    def join(self, member):
        shutil.rmtree(member.data_dir, ignore_errors=True)
        member.up("--join", self.lab.store.token())

    def grow(self):
        for name in "m2", "m3":
            self.join(self.lab.newcomer(name))

    def start_all(self):
        for member in self.lab.members:
            member.start()
        self.await_service()

    def kill_all(self):
        for member in self.lab.members:
            member.kill9()

    def replace(self, index):
        lab, member = self.lab, self.others()[index]
        member.kill9()
        shutil.rmtree(member.data_dir)
        self.await_service()
        with open(f"{lab.folder}/replace", "wb") as out:
            command = subprocess.Popen([program("decree"), "member", "replace", member.name], stdout=out, stderr=out,
                                       env=environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock"))
        lab.cleanups.callback(end_process, command)
        until(LIMIT_S, "the command to join", lambda: "Waiting" in read(out.name) or command.poll() is not None)
        assert command.poll() is None, read(out.name)
        member.up("--join", re.search(r"--join (decree-member\S+)", read(out.name))[1])
        assert command.wait(LIMIT_S) == 0, read(out.name)
        self.await_service()

    def save(self, way):
        """go_back returns to this moment."""
        self.way = way
        if way == "backup":
            self.file = backups_lab.save(self.lab.store)
        elif way == "disk":
            self.kill_all()
            for member in self.lab.members:
                shutil.copytree(member.data_dir, member.data_dir + ".old", ignore=shutil.ignore_patterns("*.sock"))
            self.start_all()
        else:
            self.await_service()
            self.others()[0].stop()
            self.await_service()

    def go_back(self):
        lab, way = self.lab, self.way
        self.way = None
        self.kill_all()
        if way == "disk":
            for member in lab.members:
                shutil.rmtree(member.data_dir)
                shutil.move(member.data_dir + ".old", member.data_dir)
            self.start_all()
            return
        if way == "backup":
            backups_lab.restore(lab.store, self.file)
        else:
            lab.store = self.others()[0]
            lab.root = lab.store.root
            lab.store.up("--force-new-cluster")
        for member in self.others():
            self.join(member)
