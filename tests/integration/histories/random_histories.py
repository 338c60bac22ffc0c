#!/usr/bin/env python3
"""Drives three members, four agents and four nginx through random histories of a site. DECREE_BIN names the programs.

    random_histories.py 1-300 -j 4     runs these seeds
    random_histories.py 1-9 --signed   runs seeds with a signed site
    random_histories.py 1-9 --team     runs seeds in which three users apply and roll back; --signed-team signs their site
    random_histories.py 1-9 --etcd     runs seeds on three members of the first etcd on the PATH, with TLS
    random_histories.py 1-9 --rollbacks [signed|etcd]   runs seeds with puts and secrets between versions and their rollbacks
    random_histories.py 1-9 --drains   gives each service a drain; it also goes with --signed and --etcd
    random_histories.py 1-9 --checkouts   runs seeds with two checkouts of git and a job; they need no host
    random_histories.py 17 --shrink    prints the fewest steps that still fail
    random_histories.py FILE --logs    replays the steps in a file, and prints the logs of a failure
    random_histories.py FILE --record DIR   writes the output and the writes of each command to DIR; compare two builds with diff -r

DECREE_PATIENCE is the number of seconds after which a wrong file counts as a fault."""

import argparse
import concurrent.futures
import contextlib
import functools
import io
import os
import pathlib
import subprocess
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))

import machine
from etcd_lab import EtcdLab, use_etcd_3_5
from history_checkouts import CheckoutRun, checkout_history_of
from history_etcd import EtcdRun, etcd_history_of
from history_record import recording
from history_rollback import RollbackRun, rollback_history_of
from history_run import Run
from history_signed import SignedRun
from history_signed_team import SignedTeamRun, signed_team_history_of
from history_steps import history_of, shrink, signed_history_of
from history_team import TeamRun
from history_team_site import team_history_of
from signed_lab import SignedLab
from site_lab import SiteLab


def failure_of(history, shows_logs=False, record=None):
    """The steps up to the fault, and the fault; or None."""
    run = None
    make_lab, alone, as_team = (SignedLab, SignedRun, SignedTeamRun) if "signed" in history else (SiteLab, Run, TeamRun)
    make_run = as_team if "team" in history else alone
    if "etcd" in history:
        make_lab, make_run = functools.partial(EtcdLab, 3, has_tls=True), EtcdRun
    if "rollbacks" in history:
        make_run = functools.partial(RollbackRun, is_signed="signed" in history, is_on_etcd="etcd" in history)
    if "checkouts" in history:
        make_run = CheckoutRun
    try:
        with contextlib.redirect_stdout(sys.stdout if shows_logs else io.StringIO()), make_lab() as lab:
            run = make_run(lab)
            with recording(lab, record) if record else contextlib.nullcontext():
                run.play(history)
    except AssertionError as fault:
        return run.done if run else [], str(fault)
    except subprocess.TimeoutExpired as fault:
        return run.done if run else [], f"{fault}\n{(fault.output or b'').decode()}"
    return None


def judge(name, shrinks=False, shows_logs=False, generate=history_of, records=None):
    """Returns the report of a failure, or an empty text."""
    history = generate(name) if isinstance(name, int) else pathlib.Path(name).read_text().strip().splitlines()
    record = records and records / pathlib.Path(str(name)).name
    failure = failure_of([step.strip() for step in history if not step.startswith("#")], shows_logs, record)
    if failure and shrinks:
        failure = failure_of(shrink([step for step in failure[0] if step != "finish"], failure_of)) or failure
    return "\n    ".join([f"history {name}:", *failure[0]]) + f"\n{failure[1]}\n" if failure else ""


def with_drains(generate, seed):
    return ["drains", *generate(seed)]


def expand(word):
    first, _, last = word.partition("-")
    return range(int(first), int(last or first) + 1) if first.isdigit() else [word]


class Histories(unittest.TestCase):
    def hold(self, names, generate=history_of):
        machine.require("trials")
        for name in names:
            with self.subTest(name):
                if report := judge(name, shows_logs=True, generate=generate):
                    self.fail(report)

    def test_random_histories_hold(self):
        self.hold(expand(os.environ.get("DECREE_SEEDS", "1-4")))

    def test_signed_histories_hold(self):
        self.hold(expand(os.environ.get("DECREE_SEEDS", "1-3")), signed_history_of)

    def test_drained_histories_hold(self):
        self.hold(expand(os.environ.get("DECREE_SEEDS", "5")), functools.partial(with_drains, history_of))

    def test_team_histories_hold(self):
        self.hold(expand(os.environ.get("DECREE_SEEDS", "1-3")), team_history_of)

    def test_signed_team_histories_hold(self):
        self.hold(expand(os.environ.get("DECREE_SEEDS", "1-2")), signed_team_history_of)

    def test_rollback_histories_hold(self):
        for kind in "", "signed":
            self.hold(expand(os.environ.get("DECREE_SEEDS", "1-2")), functools.partial(rollback_history_of, kind=kind))

    def test_checkout_histories_hold(self):
        self.hold(expand(os.environ.get("DECREE_SEEDS", "1-3")), checkout_history_of)

    def test_etcd_histories_hold(self):
        with use_etcd_3_5():
            self.hold(expand(os.environ.get("DECREE_SEEDS", "1-2")), etcd_history_of)
            self.hold(expand(os.environ.get("DECREE_SEEDS", "1-2")), functools.partial(rollback_history_of, kind="etcd"))

    def test_the_histories_of_fixed_bugs_hold(self):
        self.hold(sorted(pathlib.Path(__file__).with_name("scripts").iterdir()))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("histories", nargs="+")
    parser.add_argument("-j", type=int, default=1)
    parser.add_argument("--shrink", action="store_true")
    parser.add_argument("--logs", action="store_true")
    parser.add_argument("--record", type=pathlib.Path)
    parser.add_argument("--signed", dest="generate", action="store_const", const=signed_history_of, default=history_of)
    parser.add_argument("--team", dest="generate", action="store_const", const=team_history_of)
    parser.add_argument("--signed-team", dest="generate", action="store_const", const=signed_team_history_of)
    parser.add_argument("--etcd", dest="generate", action="store_const", const=etcd_history_of)
    parser.add_argument("--checkouts", dest="generate", action="store_const", const=checkout_history_of)
    parser.add_argument("--rollbacks", nargs="?", const="", choices=["", "signed", "etcd"])
    parser.add_argument("--drains", action="store_true")
    args = parser.parse_args()
    if args.drains:
        args.generate = functools.partial(with_drains, args.generate)
    if args.rollbacks is not None:
        args.generate = functools.partial(rollback_history_of, kind=args.rollbacks)
    if args.record:
        args.record.mkdir(parents=True, exist_ok=True)
    with concurrent.futures.ProcessPoolExecutor(args.j) as pool:
        runs = [pool.submit(judge, name, args.shrink, args.logs, args.generate, args.record) for word in args.histories for name in expand(word)]
        for run in concurrent.futures.as_completed(runs):
            print(run.result(), end="", flush=True)
    n_failed = sum(bool(run.result()) for run in runs)
    print(f"{len(runs) - n_failed} of {len(runs)} histories hold")
    return int(n_failed > 0)


if __name__ == "__main__":
    sys.exit(main())
