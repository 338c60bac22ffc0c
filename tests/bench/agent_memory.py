#!/usr/bin/env python3
"""The memory of a real agent whose site copies a large file, after each of several versions.

Needs: packaging/install-dependencies test"""

import argparse
import pathlib
import random
import re
import time

import sides
from site_lab import SiteLab

REST_S = 5


def megabytes(status, field):
    return int(re.search(rf"{field}:\s+(\d+) kB", status)[1]) / 1000


def measure(lab, title, change):
    process = pathlib.Path(f"/proc/{lab.agents[0].process.pid}")
    (process / "clear_refs").write_text("5")  # resets the peak
    lab.write(change)
    lab.apply("--strict")
    time.sleep(REST_S)
    status = (process / "status").read_text()
    print(f"| {title} | {megabytes(status, 'VmRSS'):.0f} MB | {megabytes(status, 'VmHWM'):.0f} MB |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--megabytes", type=int, default=20, help="the size of the file")
    size = parser.parse_args().megabytes * 1_000_000
    sides.installed()
    with SiteLab() as lab:
        lab.join("a")
        print("| after a version with | at rest | peak |\n|---|---|---|")
        measure(lab, "a small template", {"site.conf": "large_files = yes\n"})
        measure(lab, "the large file", {"web/conf.d/large.conf": f"[file f]\ncopy = f\ndest = {lab.folder}/f\n",
                                        "web/files/f": random.Random(1).randbytes(size)})
        measure(lab, "new contents of the file", {"web/files/f": random.Random(2).randbytes(size)})
        measure(lab, "a change of another service", {"web/templates/app": "another word\n"})


if __name__ == "__main__":
    main()
