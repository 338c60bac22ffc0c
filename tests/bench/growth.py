#!/usr/bin/env python3
"""Grows a site tenfold in each direction, and prints the ratios of CPU time and memory for each command and for an agent.

A ratio near 10 or below is fine. The last column names each ratio above 15 whose larger run takes over 0.2 s, since such a cost
grows faster than the site. One member and one agent run on loopback, and all commands of the services are `true`.

Needs: packaging/install-dependencies test"""

import argparse
import dataclasses
import pathlib
import re
import resource
import subprocess
import tempfile
import time

import sides  # finds the modules below
from cluster import program
from large_fleet import ANSWER_LEASE_S
from simulated_fleet import CANARIES, Swarm, site_on
from site_folder import write_files
from site_lab import SiteLab

RATIO_MAX, NOTICEABLE_S = 15, 0.2
RELOAD = "[service]\nreload = true\n"
COMMANDS = "check", "plan", "apply", "rollback --only", "rollback", "why", "adopt"

# ---- the directions ----
# Each returns the files of a site with n parts. Each part has the word, so another word changes them all.
# @ stands for the directory of the agent's files.


def section(name, more=""):
    return f"[file {name}]\nsrc = t\ndest = @/{name}\n{more}"


def listed(top, n, text):
    return f"{top}:\n" + "".join(f"  k{i}: {text}\n" for i in range(n))


def groups(n, word):
    return {path: text for i in range(n - 1) for path, text in {
        f"g{i}/templates/t": f'{word} {{{{value "/web/a"}}}}\n',
        **{f"g{i}/conf.d/g{i}s{k}.conf": RELOAD + section(f"g{i}s{k}") for k in range(10)}}.items()}


def services(n, word):
    """The agent's cost grows faster. The services of a host take a version together, so after each step of any service it looks at
    all others. It also offers each changed key of a group to each service."""
    return {"web/values.yaml": "".join(listed(f"s{i}", 10, word) for i in range(n)),
            **{f"web/templates/s{i}": f'{{{{range value "/s{i}"}}}}{{{{.}}}}{{{{end}}}}\n' for i in range(n)},
            **{f"web/conf.d/s{i}.conf": f"{RELOAD}[file f]\nsrc = s{i}\ndest = @/s{i}\n" for i in range(n)}}


def sections(n, word):
    return {"web/templates/t": word, "web/conf.d/many.conf": RELOAD + "".join(section(f"f{i}") for i in range(n))}


def entries_of_a_set(n, word):
    return {"web/values.yaml": listed("set", n, word), "web/templates/t": "{{.value}}\n",
            "web/conf.d/set.conf": RELOAD + "[files f]\nsrc = t\neach = /set\ndest = @/{{.name}}.conf\n"}


def files_of_a_tree(n, word):
    return {"web/conf.d/tree.conf": RELOAD + "[tree t]\nsrc = t\ndest = @/t\n",
            **{f"web/files/t/{i // 100}/{i}": word * 100 for i in range(n)}}


def own_files(n, word):
    return {**files_of_a_tree(3, "all"), **{f"web/hosts/h{i}/t/0/{i % 3}": f"{word} {i}\n" for i in range(n)}}


def only_on(n, word):
    parts = (f"[file f{i}]\nsrc = t\ndest = @/f\nonly_on = h{i}\n" for i in range(n))
    return {"web/templates/t": word, "web/conf.d/many.conf": RELOAD + section("f") + "".join(parts)}


def values(n, word):
    return {"web/values.yaml": listed("many", n, word), "web/templates/t": '{{range value "/many"}}{{.}}\n{{end}}',
            "web/conf.d/many.conf": RELOAD + section("f")}


def derived_values(n, word):
    return {**values(0, word), "web/values.yaml": f"base: {word}\n", "defaults.d/many.yaml": listed("many", n, """!template '{{value "/base"}}'""")}


def values_of_hosts(n, word):
    return {**values(1, "all"), **{f"hosts/h{i}.yaml": listed("many", 3, word) for i in range(n)}}


def secrets(n, word):
    return {**values(0, word), "web/values.yaml": "", "site.conf": "secret = /many/\n",
            "../secrets.yaml": "many:\n" + "".join(f"  k{i}: {word}-password-{i * 7919}\n" for i in range(n))}


def keys_of_a_hook(n, word):
    return {"web/values.yaml": listed("many", n, word * 1000), "web/conf.d/hook.conf": RELOAD + "keys = /many\n"}


def jobs(n, word):
    """Their group has no host, since a job needs systemd."""
    return {f"batch/conf.d/j{i}.conf": f"[job j{i}]\non = @daily\nrun = /bin/echo {word}\n" for i in range(n)}


def kept_versions(n, word):
    """The measurement applies n versions first."""
    return {**services(20, word), "web/templates/versions": str(n)}


def hosts():
    """They are simulated, and have the site of simulated_fleet.py. large_fleet.py measures what they cost the store."""


DIRECTIONS = {hosts: 2000, groups: 100, services: 1000, sections: 5000, entries_of_a_set: 5000, files_of_a_tree: 9900, own_files: 5000, only_on: 5000,
              values: 49000, derived_values: 30000, values_of_hosts: 5000, secrets: 2000, keys_of_a_hook: 400, jobs: 1000, kept_versions: 20}

# ---- a measurement ----


@dataclasses.dataclass
class Cost:
    cpu_s: float
    kb: int


def cost_of_process(pid):
    threads = pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")
    peak = re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text())
    return Cost(sum(int(path.read_text().split()[0]) for path in threads) / 1e9, int(peak[1]))


class Run:
    """`costs` has each command, and "agent" for all of them together."""

    def __init__(self, lab):
        self.lab, self.agent, self.costs = lab, lab.agents[0], {}

    def write(self, files):
        self.lab.write({path: text.replace("@/", f"{self.agent.dir}/") for path, text in files.items()})
        return ("--secrets", f"{self.lab.folder}/secrets.yaml") if "../secrets.yaml" in files else ()

    def measure(self, name, *words):
        """A command that runs twice counts with its dearer run."""
        with tempfile.NamedTemporaryFile("r") as usage:
            done = subprocess.run(["/usr/bin/time", "-o", usage.name, "-f%U %S %M", program("decree"), *map(str, words)],
                                  env=self.lab.command_environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
            assert done.returncode == 0, f"{name}: {done.stdout[-1000:]}{done.stderr[-1000:]}"
            user_s, system_s, kb = map(float, usage.read().split())
        cost = Cost(max(user_s + system_s, 0.01), int(kb))
        self.costs[name] = max(cost, self.costs.get(name, cost), key=lambda c: c.cpu_s)

    def play(self, direction, n):
        site, agreed = self.lab.site, ("--yes", "--wait-timeout=10m")
        for i in range(n if direction is kept_versions else 0):
            self.lab.apply(*self.write(direction(n, f"v{i}")))
        before = cost_of_process(self.agent.process.pid)
        for word in "four", "five":
            supplied = self.write(direction(n, word))
            self.measure("check", "check", site, *supplied)
            self.measure("plan", "plan", site, *agreed, *supplied)
            self.measure("apply", "apply", site, *agreed, *supplied)
        changed = self.lab.versions()[0]
        self.write({"values.yaml": "web:\n  a: two\n"})
        self.measure("apply", "apply", site, *agreed)
        self.measure("why", "why", "/web/a")
        self.measure("rollback --only", "rollback", "--only", changed, *agreed)
        self.measure("rollback", "rollback", changed, *agreed)
        after = cost_of_process(self.agent.process.pid)
        self.costs["agent"] = Cost(after.cpu_s - before.cpu_s, after.kb)
        if direction is files_of_a_tree:
            write_files(pathlib.Path(self.lab.folder), {f"server/{i // 100}/{i}": f"{i}\n" for i in range(n)})
            self.measure("adopt", "adopt", f"{self.lab.folder}/server", f"{self.lab.folder}/adopted", "--group=web")
        return self.costs

    def play_with_hosts(self):
        self.write({"web/templates/s0": "changed\n"})
        for name, *words in (("plan", self.lab.site, "--yes"), ("apply", self.lab.site, "--yes"), ("why", "/s0/v"),
                             ("rollback --only", 2, "--yes"), ("rollback", 2, "--yes")):
            time.sleep(ANSWER_LEASE_S)
            self.measure(name, *name.split(), *words)
        return self.costs


def costs_of(direction, n):
    sides.say(f"{n} {direction.__name__}")
    if direction is hosts:
        with site_on(1) as lab, Swarm(lab, n - CANARIES).running([lab.store.client_port]):
            return Run(lab).play_with_hosts()
    with SiteLab() as lab:
        lab.join("a")
        lab.apply()
        return Run(lab).play(direction, n)


# ---- the table ----


def row(title, n, small, large):
    cells, steep = [], []
    for name in *COMMANDS, "agent":
        if name not in large:
            cells.append("")
            continue
        cpu, memory = large[name].cpu_s / small[name].cpu_s, large[name].kb / small[name].kb
        cells.append(f"{large[name].cpu_s:.2f} s, {cpu:.0f} / {memory:.0f}")
        if max(cpu, memory) > RATIO_MAX and large[name].cpu_s > NOTICEABLE_S:
            steep.append(name)
    return f"| {n:,} {title} | {' | '.join(cells)} | {', '.join(steep)} |"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="DIRECTION[=SIZE]", help=", ".join(d.__name__ for d in DIRECTIONS))
    wanted = dict(word.partition("=")[::2] for word in parser.parse_args().names)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print("Each cell has the CPU time of the larger run, and its ratios of CPU / memory to a tenth of the size.\n")
    print(f"| | {' | '.join(COMMANDS)} | the agent | too steep |\n|{'---|' * (len(COMMANDS) + 3)}")
    for direction, n in DIRECTIONS.items():
        if not wanted or direction.__name__ in wanted:
            n = int(wanted.get(direction.__name__) or n)
            print(row(direction.__name__.replace("_", " "), n, costs_of(direction, n // 10), costs_of(direction, n)), flush=True)


if __name__ == "__main__":
    main()
