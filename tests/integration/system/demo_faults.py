"""The hosts of the quickstart under faults that its tour does not show, and the commands that it suggests."""

import itertools
import os
import re
import subprocess
import sys
import threading
import unittest

import machine
from cluster import TOP, end_process, environment, program
from transcripts import matches, transcript

sys.path.append(f"{TOP}/packaging/demo")
from demo_fleet import running_fleet, until

PROGRAMS = os.path.dirname(program("decree"))
TOUR = [sys.executable, "-B", f"{TOP}/packaging/demo/tour.py", "--bin", PROGRAMS]


class Faults(unittest.TestCase):
    def setUp(self):
        self.fleet = self.enterContext(running_fleet(PROGRAMS))
        self.fleet.write_values("hello")
        self.fleet.run("apply", "site", "--yes")

    def files(self):
        return [(host.folder / "nginx.conf").read_text() for host in self.fleet.hosts]

    def change_times(self):
        return {(host.name, (host.folder / "nginx.conf").stat().st_ctime_ns) for host in self.fleet.hosts}

    def test_a_bad_version_reaches_only_the_canary_and_a_revert_brings_the_files_back(self):
        fleet, files, times = self.fleet, self.files(), self.change_times()
        template = fleet.folder / "site/web/templates/nginx.conf.tmpl"
        good = template.read_text()
        template.write_text(good.replace("return 200", f"listen {fleet.hosts[2].address}:{fleet.taken_port}; return 500"))
        fleet.run("apply", "site", "--yes", code=6)
        self.assertEqual((self.files(), len(self.change_times() - times)), (files, 1))
        fleet.await_pages("hello")

        template.write_text(good.replace("%s from", "oops %s from"))
        fleet.run("apply", "site", "--yes")
        fleet.await_pages("oops hello")
        fleet.run("rollback", "--yes")
        fleet.await_pages("hello")
        self.assertEqual(self.files(), files)

    def test_one_host_refuses_a_broken_put_and_all_take_its_correction(self):
        def is_held():
            said = fleet.run("agent", "status", code=None).stdout
            return (said.count("): check-failed"), said.count("): held")) == (1, 2)

        fleet, files, times = self.fleet, self.files(), self.change_times()
        fleet.run("put", "/web/port", "80800")
        until("one host has refused the change, and two are held", is_held)
        self.assertEqual(self.files(), files)
        self.assertEqual(len(self.change_times() - times), 0 if machine.allows("trials") else 1)
        fleet.await_pages("hello")
        fleet.run("put", "/web/port", str(fleet.port))
        fleet.run("put", "/web/greeting", "corrected")
        fleet.await_pages("corrected")
        fleet.await_health()

    def test_acknowledged_writes_outlive_the_death_of_all_members(self):
        def write():
            for n in itertools.takewhile(lambda _: not ended.is_set(), itertools.count()):
                if fleet.run("put", f"/load/{n}", "x", code=None).returncode == 0:
                    acknowledged.add(f"/load/{n}")

        fleet, acknowledged, ended = self.fleet, set(), threading.Event()
        self.addCleanup(ended.set)
        writer = threading.Thread(target=write)
        writer.start()
        until("30 writes are acknowledged", lambda: len(acknowledged) >= 30)
        for host in fleet.hosts:
            host.kill_decreed()
        ended.set()
        writer.join()
        for host in fleet.hosts:
            host.start_decreed()
        for host in fleet.hosts:
            until(f"{host.name} has all writes", lambda: acknowledged <= set(
                fleet.run("get", "--prefix", "/load/", code=None, host=host).stdout.split()))
        fleet.run("put", "/web/greeting", "back")
        fleet.await_pages("back")


class Tour(unittest.TestCase):
    def test_it_is_short_its_commands_work_and_it_leaves_nothing(self):
        tour = self.enterContext(subprocess.Popen(TOUR, stdout=subprocess.PIPE, text=True))
        self.addCleanup(end_process, tour)
        lines = list(itertools.takewhile(lambda line: "Ctrl-C" not in line, tour.stdout))
        said = "".join(lines)
        self.assertLess(len(lines), 75, said)
        self.assertRegex(said, r"(?s)The plan has failed.*canary +web[12]: passed.*failed +web3")
        self.assertRegex(said, r"web1, web2, web3 +nginx +failed\n")
        (_, command, output), = transcript("README.md", r"\$")
        as_in_readme = re.sub(r"(?m)^   ", "", said).replace("canary   web2", "canary   web1")
        self.assertTrue(matches(f"…\n$ {command}\n{output}…", as_in_readme), said)
        commands = "".join(lines[-3:]).replace("apply site", "apply site --yes")
        subprocess.run(["sh", "-ec", commands], env=environment(no_proxy="*"), check=True)
        until("all hosts say hi", lambda: subprocess.check_output(
            lines[-1].split(), env=environment(no_proxy="*"), text=True).count("hi from web") == 3)
        folder = os.open(re.search(r"/tmp/demo\d+", said)[0], os.O_RDONLY)  # another demo may take its name
        self.addCleanup(os.close, folder)
        tour.terminate()
        self.assertEqual((tour.wait(), os.listdir(folder)), (0, []))

    @machine.needs("root", "mounts")
    def test_it_passes_as_root_without_the_permission_to_mount(self):
        subprocess.run(["setpriv", "--bounding-set=-sys_admin,-net_admin", *TOUR, "--once"], check=True)
