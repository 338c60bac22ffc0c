#!/usr/bin/env python3
"""A good change of nginx on five hosts: this build with URLs in verify, beside the previous release.

The rounds alternate, and the table has medians. The processor time is that of the whole machine, so nothing else may run."""

import argparse
import contextlib
import pathlib
import shutil
import statistics
import subprocess
import time

from beside_ansible import AFTERMATH_S, busy_s  # also finds the modules below
from cluster import end_process, free_ports, until
from releases import PREVIOUS, release
from site_lab import LIMIT_S, SiteLab

HOSTS = [str(n) for n in range(11, 16)]  # each has the address 127.0.0.NAME
NGINX = "daemon off; pid nginx.pid; error_log error.log; events {} http { access_log off; server { listen 127.0.0.%s:%d; return 200 v%d; } }\n"
SERVICE = """[service]
check = nginx -t -q -p TOP -c nginx.conf
reload = nginx -s reload -p TOP -c nginx.conf
pidfile = TOP/nginx.pid
verify = %s
[file main]
src = nginx.conf
dest = TOP/nginx.conf
"""


class Side:
    def __init__(self, stack, programs, verify):
        self.programs, self.port, self.results = programs, free_ports(1)[0], []
        with programs():
            self.lab = lab = stack.enter_context(SiteLab())
            for agent in lab.join(*HOSTS):
                pathlib.Path(agent.dir, "nginx.conf").write_text(NGINX % (agent.name, self.port, 0), "ascii")
                stack.callback(end_process, subprocess.Popen(["nginx", "-p", agent.dir, "-c", "nginx.conf"]))
                until(LIMIT_S, "nginx runs", pathlib.Path(agent.dir, "nginx.pid").exists)
        shutil.rmtree(lab.site)
        lab.write({"web/conf.d/nginx.conf": (SERVICE % verify).replace("TOP", lab.folder + "/{{.host}}")
                   .replace("URL", f"http://127.0.0.{{{{.host}}}}:{self.port}/")})

    def change(self, number):
        self.lab.write({"web/templates/nginx.conf": NGINX % ("{{hostname}}", self.port, number)})
        with self.programs():
            began, cpu = time.monotonic(), busy_s()
            self.lab.apply("--strict")
            took = time.monotonic() - began
        time.sleep(AFTERMATH_S)
        self.results.append((took, busy_s() - cpu))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--previous", default=PREVIOUS, help="a revision, or a directory with programs")
    parser.add_argument("--rounds", type=int, default=9)
    given, quick = parser.parse_args(), "\nverify_interval = none\nsettle = 0"
    with contextlib.ExitStack() as stack:
        previous = release(given.previous)
        sides = {"one URL, the previous release": Side(stack, lambda: previous, "URL" + quick),
                 "curl": Side(stack, contextlib.nullcontext, "curl -fsS -o /dev/null URL" + quick),
                 "one URL": Side(stack, contextlib.nullcontext, "URL" + quick),
                 "twenty URLs": Side(stack, contextlib.nullcontext, " ".join(f"URL{n}" for n in range(20)) + quick)}
        for number in range(1, given.rounds + 2):
            for side in sides.values():
                side.change(number)
    for name, side in sides.items():
        took, cpu = map(statistics.median, zip(*side.results[1:]))
        print(f"{name:32} {took:.2f} s, and {cpu:.2f} s of processor time")


if __name__ == "__main__":
    main()
