#!/usr/bin/env python3
"""The CPU time that an apply costs a host, for a site and for its tenfold: 20 and 200 services, each with a check and ten files.

The time includes the agent's commands. The exit code is 1 if the large site costs more than twelve times as much."""

import os
import pathlib
import statistics
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "integration/lib"))

from cluster import until
from site_lab import LIMIT_S, SiteLab

FILES, FILE_BYTES, ROUNDS, RATIO_MAX = 10, 10_000, 3, 12


def cpu_seconds(pid):
    """Of the process and of its ended children."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()
    children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii").split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK") + sum(map(cpu_seconds, children))


def site(directory, n_services, version):
    files = {"site.conf": "large_files = yes\n"}
    for i in range(n_services):
        files[f"web/conf.d/s{i}.conf"] = f"[service]\ncheck = grep -q . {directory}/s{i}/f0\n[tree t]\nsrc = s{i}\ndest = {directory}/s{i}\n"
        for k in range(FILES):
            files[f"web/files/s{i}/f{k}"] = f"{version} {i} {k}\n".ljust(FILE_BYTES, "x")
    return files


def measure(n_services):
    """Returns the seconds of the first apply, and the median for a change of all files and of one file."""
    with SiteLab() as lab:
        host, = lab.join("a")

        def cost(files):
            lab.write(files)
            before = cpu_seconds(host.process.pid)
            lab.run("apply", str(lab.site), "--yes", timeout=900)
            until(LIMIT_S, "the host rests", lambda: lab.store.attempt("hosts").returncode == 0, 0.1)
            return cpu_seconds(host.process.pid) - before

        return (cost(site(host.dir, n_services, 0)),
                statistics.median(cost(site(host.dir, n_services, 1 + i)) for i in range(ROUNDS)),
                statistics.median(cost({"web/files/s0/f0": f"{i}\n"}) for i in range(ROUNDS)))


def main():
    small, large = measure(20), measure(200)
    for name, a, b in zip(("all files are new", "all files change", "one file changes"), small, large):
        print(f"{name}: {a:.2f} s for 20 checks and 200 files, {b:.2f} s for the tenfold, ratio {b / a:.1f}")
    return int(any(b > RATIO_MAX * a for a, b in zip(small, large)))


if __name__ == "__main__":
    sys.exit(main())
