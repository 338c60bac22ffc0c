"""Fixtures that waiting.py shares with other tests."""

import contextlib
import os
import subprocess

from agent_host import Host
from cluster import end_process, environment, program, until
from plan_lab import run
from secure_lab import LIMIT_S

REFUSED, TOO_LATE = 6, 7


def wait(h, *words, text=""):
    return run(h, *words, "--wait", f"--wait-timeout={LIMIT_S}s", text=text)


@contextlib.contextmanager
def two_hosts(agent=None, hook="reload", more=""):
    """The service of h1 and h2 fails with a file that has "bad", and prints that line."""
    with Host() as h, contextlib.ExitStack() as stack:
        h.put("/app/v", "one")
        h.put("/app/up/1", "first")
        h.agents = {}
        for name in "h1", "h2":
            for part in "conf.d", "templates":
                os.makedirs(h.path(name, part))
            test = h.script(f"{name}/test", f"while test -e {h.path('gate')}; do sleep 0.05; done\n"
                                            f"! grep -a bad {h.dest(name)}")
            hooks = {"reload": "true", hook: test}
            h.write(f"{name}/conf.d/app.conf", "[service]\n" + more
                    + "".join(f"{key} = {value}\n" for key, value in hooks.items())
                    + f"[file a]\nsrc = a\ndest = {h.dest(name)}\nkeys = /app\n")
            h.write(f"{name}/templates/a",
                    '{{getv "/app/v"}} {{getv "/app/w" "-"}}{{range getvs "/app/up/*"}} {{.}}{{end}}')
            with open(h.log_path, "ab") as log:
                h.agents[name] = subprocess.Popen(
                    [agent or program("decreed-agent"), "--name", name, "--endpoints", h.endpoints,
                     "--conf-dir", h.path(name), "--state-dir", h.path(name, "state")],
                    stdout=log, stderr=log, env=environment())
            stack.callback(end_process, h.agents[name])
        until(LIMIT_S, "both are ok", lambda: "2 hosts, 2 ok" in run(h, "hosts").stdout)
        h.files = lambda: {h.read(f"out/{name}") for name in h.agents}
        yield h
    assert all(p.returncode == 0 for p in h.agents.values())
