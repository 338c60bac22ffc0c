"""Handshakes of TLS, and the calls of a cluster with its own CA."""

import contextlib
import os
import resource
import socket
import subprocess

from meter import killed_at_end

# pylint: disable=wrong-import-order
from certificates import Authority, costly_handshake
from cluster import until
from secure_lab import Agent, Lab


@contextlib.contextmanager
def founded(meter):
    with Lab() as lab, killed_at_end(lab):
        meter.start(lab.members, "--secure")
        until(30, "the member is ready", lambda: "ready name=" in lab.members[0].log())
        yield lab, lab.members[0]


def shake_hands(port, *words):
    """The server may refuse."""
    done = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{port}", *words],
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert b"CONNECTED" in done.stdout, done.stderr


def case_handshakes(meter):
    with founded(meter) as (lab, member):
        stranger = Authority(lab.folder, "stranger").path
        for name, port in ("client", member.client_port), ("peer", member.peer_port):
            shake_hands(port)  # OpenSSL loads its algorithms
            with meter.step(f"a handshake with a certificate on the {name} port"):
                shake_hands(port, "-cert", member.file("own.crt"), "-key", member.file("own.key"))
            for n in 70, 230:
                with open(stranger + ".crt", "rb") as one, open(stranger + ".chain", "wb") as chain:
                    chain.write(one.read() * n)
                with meter.step(f"a chain of {n} certificates on the {name} port"):
                    shake_hands(port, "-cert", stranger + ".crt", "-key", stranger + ".key",
                                "-cert_chain", chain.name)


def case_waiting_handshakes(meter):
    n = meter.size(9000)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with founded(meter) as (lab, member), contextlib.ExitStack() as stack:
        hello, _ = costly_handshake(Authority(lab.folder, "stranger"), 0)
        strangers = [stack.enter_context(socket.create_connection(
            ("127.0.0.1", member.client_port), 20, ("127.0.0.66", 0))) for _ in range(n)]
        for stranger in strangers:
            stranger.sendall(hello)
        with meter.step(f"a handshake behind {n} of another address"):
            shake_hands(member.client_port, "-cert", member.file("own.crt"), "-key", member.file("own.key"))


def case_calls(meter):
    with founded(meter) as (lab, member):
        token = member.token("--agent")
        with meter.step("a host joins"):
            agent = Agent(lab, "h").start("--join", token)
            until(30, "it has a certificate", lambda: os.path.exists(agent.credentials + "/ca.crt"))
        agent.stop()
        prefixes = ",".join(f"/{i}".ljust(700, "\\") for i in range(10))
        tries = [member.attempt("token", "create", "--agent", "--read", prefixes) for _ in range(10)]
        assert tries[0].returncode == 0 and "takes no more" in tries[-1].stderr, tries[-1].stderr
        assert "control" in member.attempt("token", "create", "--agent", "--read", "/\1").stderr
        with meter.step("a list of tokens with as many prefixes as they take"):
            member.root("token", "list")
        with meter.step("a new CA"):
            member.root("ca", "rotate")
            until(30, "the member has a new certificate", lambda: "ca=2" in member.log())
