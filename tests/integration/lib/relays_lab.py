"""Fixtures that relays.py shares with other tests."""

import re
import ssl

from cluster import decree, until
from secure_lab import LIMIT_S, flags, read


def add_relay(lab, name):
    relay = lab.newcomer(name)
    relay.up("--join", lab.members[0].token("--relay"))
    until(LIMIT_S, f"{name} is listed", lambda: relay.url in lab.members[0].root("member", "list"))
    return relay


def ca_key(member):
    """A line from the secret part of the present key."""
    return re.search(r"BEGIN PRIVATE KEY-----\n.*\n(.*)", read(member.file("authority")))[1].encode()


def rotate(voter):
    before = read(voter.file("ca.crt"))
    voter.root("ca", "rotate")
    until(LIMIT_S, "a new CA", lambda: read(voter.file("ca.crt")) != before)
    return ca_key(voter)


def wait_serves(relay, voter):
    """For a client that knows only the newest CA."""
    until(LIMIT_S, f"{relay.name} serves", lambda: decree(
        "put", "a", "1", *flags(voter.file("")), endpoints=relay.url).returncode == 0, 0.3)


def metrics(member):
    member.client_tls = ssl.create_default_context(cafile=member.file("ca.crt"))
    member.client_tls.load_cert_chain(member.file("own.crt"), member.file("own.key"))
    return member.metrics()
