"""Shows Decree at work on this machine. Real requests to nginx judge each step."""

import argparse
import concurrent.futures
import os
import secrets
import shlex
import signal
import subprocess
import sys

from demo_fleet import Failed, Fleet, Host, running_fleet, until

REFUSED = 6


def say(text: str) -> None:
    print(text, flush=True)


def quote(output: str) -> None:
    for line in filter(None, output.splitlines()):
        say("   " + line)


def show(fleet: Fleet, *words: str, code: int = 0) -> str:
    quote(f"$ decree {shlex.join(words)}")
    output = fleet.run(*words, code=code).stdout
    quote(output)
    return output


def show_pages(fleet: Fleet, greeting: str, hosts: list[Host] | None = None) -> None:
    quote("Visitors get: " + ", ".join(fleet.await_pages(greeting, hosts)))


def first_version(fleet: Fleet) -> None:
    fleet.write_values("hello")
    fleet.run("apply", "site", "--yes")
    show_pages(fleet, "hello")


def good_version(fleet: Fleet) -> None:
    say("\n1. A good version. All hosts check it, one host tries it as the canary, and the others follow.")
    fleet.write_values("welcome")
    if "not checked" in show(fleet, "apply", "site", "--yes"):
        quote('(This machine allows no mounts, so the plan says "untested", and nginx -t runs before each reload.)')
    show_pages(fleet, "welcome")


def version_that_the_plan_stops(fleet: Fleet) -> None:
    say("\n2. A mistyped port. The plan, a dry run on all hosts, stops it before any file changes.")
    fleet.write_values("welcome", "80 80")
    show(fleet, "apply", "site", "--yes", code=REFUSED)
    show_pages(fleet, "welcome")


def version_that_a_later_host_stops(fleet: Fleet) -> None:
    say("\n3. A port that is in use on web3 alone. The canary passes, web3 fails, and all hosts roll back.")
    fleet.await_health()
    fleet.write_values("welcome", fleet.taken_port)
    show(fleet, "apply", "site", "--yes", code=REFUSED)
    show_pages(fleet, "welcome")


def job_on_one_host(fleet: Fleet) -> None:
    say("\n4. A job. All three hosts start the same command, as cron would, and only one runs it.")
    words = ("once", "report", "--every", "24h", "--", "echo", "writing the report")

    def start_on(host: Host) -> str:
        return fleet.run(*words, host=host).stdout

    quote(f"$ decree {shlex.join(words)}")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        outputs = list(pool.map(start_on, fleet.hosts))
    for host, output in zip(fleet.hosts, outputs):
        quote(f"{host.name}: {output or '(does nothing)'}")
    if "".join(outputs).count(words[-1]) != 1:
        raise Failed("the job has not run exactly once")


def loss_of_the_leader(fleet: Fleet) -> None:
    leader = fleet.leader()
    say(f"\n5. The store's leader, {leader.name}, is killed. The other hosts go on.")
    leader.kill_decreed()
    until("another member leads", lambda: fleet.run("get", "/web/greeting", code=None).returncode == 0)
    show(fleet, "put", "/web/greeting", "still here")
    show_pages(fleet, "still here", [host for host in fleet.hosts if host is not leader])
    quote(f"{leader.name} starts again, and catches up.")
    leader.start_decreed()
    show_pages(fleet, "still here")
    fleet.await_health()
    # The directory is the truth again, so that the reader's first apply meets no conflict.
    fleet.write_values("still here")
    fleet.run("apply", "site", "--yes")


def invite(fleet: Fleet) -> None:
    password = secrets.token_hex(8)
    fleet.run("user", "add", "demo", text=password + "\n")
    fleet.run("user", "grant-role", "demo", "root")
    lines = [f"cd {fleet.folder}", f'export PATH={shlex.quote(fleet.programs)}:"$PATH"',
             *(f"export {name}={value}" for name, value in fleet.login().items())]
    (fleet.folder / "env").write_text("\n".join(lines) + "\n")
    say(f"\nThe status page: {fleet.hosts[0].url}/ (user demo, password {password})")
    say("Your browser will warn, since the demo has made its own certificates.")
    say(f"Try these in another terminal{', as root' if os.geteuid() == 0 else ''}:")
    quote(f". {fleet.folder}/env && decree status")
    quote("sed -i 's/still here/hi/' site/values.yaml && decree apply site")
    quote("curl " + " ".join(f"http://{host.address}:{fleet.port}/" for host in fleet.hosts))


STEPS = (first_version, good_version, version_that_the_plan_stops, version_that_a_later_host_stops, job_on_one_host,
         loss_of_the_leader, invite)
SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def interrupt(*_: object) -> None:
    for number in SIGNALS:  # a second Ctrl-C would leave processes behind
        signal.signal(number, signal.SIG_IGN)
    raise KeyboardInterrupt


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, help="the directory of the built programs")
    parser.add_argument("--once", action="store_true", help="exit after the last step")
    arguments = parser.parse_args()
    for number in SIGNALS:
        signal.signal(number, interrupt)
    say("Starting three hosts on this machine, each with a member of the store, an agent and nginx.")
    try:
        with running_fleet(arguments.bin) as fleet:
            for step in STEPS:
                step(fleet)
            if arguments.once:
                say("All steps have worked. To try these commands, run the demo without --once.")
                return 0
            say("Ctrl-C stops the demo, and removes its files.")
            while True:
                signal.pause()
    except (Failed, OSError, subprocess.TimeoutExpired) as reason:
        say(f"\nFAILED: {reason}")
        return 1
    except KeyboardInterrupt:
        return 130 if arguments.once else 0


if __name__ == "__main__":
    sys.exit(main())
