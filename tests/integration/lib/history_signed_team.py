"""Runs the history of a team with a signed site. Keys are replaced, and signing is switched off and on.

Visitors must get the same pages as with an unsigned site, and each pin must have the team's current keys."""

import random
import re
import shlex
import subprocess

from cluster import decree, environment
from hazards import commit_rewritten
from history_run import expect
from history_signed import pinned_signers
from history_site import need
from history_team import TeamRun
from history_team_site import HOSTS, SECRET, TEAM, team_history_of
from signed_lab import at_terminal


class UnsignedTarget(Exception):
    """Has the number of a version that returns only from git."""


class SignedTeamRun(TeamRun):
    def __init__(self, lab):
        self.keys, self.is_signed = {who: who for who in TEAM}, True
        self.teams = {}  # by version: the names of its signers
        super().__init__(lab)

    def signers(self):
        return sorted(self.keys.values()) if self.is_signed else []

    def variables(self, who):
        of_root = self.lab.environment(self.keys[who])
        return of_root if who == "root" else environment(DECREE_LOGIN=self.logins[who], DECREE_SIGNING_KEY=of_root["DECREE_SIGNING_KEY"])

    def run(self, who, *words, **more):
        """Follows the advice for the version of a former signer."""
        if words[0] == "apply":
            commit_rewritten(self.lab.site)
        done = decree(*words, *self.link.flags * (who == "ci"), stderr=subprocess.STDOUT, env=self.variables(who), **more)
        if refused := re.search(r"decree: the site is signed, and no present signer has signed version (\d+)", done.stdout):
            number = int(refused[1])
            assert done.returncode == 1 and self.teams[number] != self.signers(), done.stdout
            if not self.teams[number]:
                raise UnsignedTarget(number)
            done = at_terminal(self.advice(done.stdout), self.variables(who), "yy")
        print(f"{who}$ decree {shlex.join(words)}\n{done.stdout}")
        return done

    def check(self):
        super().check()
        expect(lambda: [f"{host.name} trusts {pinned_signers(host)}, not {self.signers()}"
                        for host in self.running() if self.versions and pinned_signers(host) != self.signers()])

    def take_version(self, site, fix):
        self.teams[self.lab.versions()[0]] = self.signers()
        super().take_version(site, fix)

    def write(self, site, poison=""):
        words = super().write(site, poison)
        self.lab.write({"site.conf": (self.lab.site / "site.conf").read_text() + f"clusters = {self.lab.cluster}\n",
                        **{f"hosts/{name}.yaml": "unread: 1\n" for name in HOSTS if name not in dict(site.own_values)}})
        if self.is_signed:
            self.lab.set_signers(*self.signers())
        return words + ["--secrets", "/dev/null", "--prune"] * (self.is_signed and not site.password)

    def rollback(self, who, distance=None):
        try:
            super().rollback(who, distance)
        except UnsignedTarget as target:
            self.check()
            self.apply_site(self.versions[target.args[0]], "root")

    def fix(self, edits, who):
        need(not self.is_signed)
        super().fix(edits, who)

    def undo(self, who):
        """Only present signers vouch for a merge."""
        need(all(team == self.signers() for team in list(self.teams.values())[-6:]))
        super().undo(who)

    # ---- further steps ----

    def signed(self):
        pass

    def new_key(self, who):
        """A colleague applies the change."""
        need(self.is_signed and self.versions)
        self.keys[who] += "+"
        self.apply([], "ann" if who == "root" else "root")

    def switch(self, who):
        need(self.versions)
        if self.is_signed:
            self.must(0, who, "site", "unsign", "--to", self.lab.cluster)
        self.is_signed = not self.is_signed
        self.apply([], who)

    def stray_put(self, who):
        need(self.is_signed and self.versions)
        key = SECRET if ("db", SECRET) in self.site.reads else "/page/text"
        self.must(1, who, "put", key, "stray")
        self.must(1, who, "del", key)
        self.check()


def signed_team_history_of(seed):
    chance, steps = random.Random(f"signed {seed}"), team_history_of(seed)
    further = [f"new_key {chance.choice(TEAM)}" for _ in range(2)] + [f"stray_put {chance.choice(TEAM)}"]
    for step in further + [f"switch {chance.choice(TEAM[:2])}"] * chance.choice([0, 1, 2, 2]):
        places = [i + 1 for i, before in enumerate(steps) if i > 2 and " ci" not in before and not re.fullmatch(r"lose_reply \d+", before)]
        steps.insert(chance.choice(places), step)
    return ["signed", *steps]
