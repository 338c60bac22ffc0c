"""Runs a history of an honest team with a signed site. The hosts must satisfy the same oracles as with an unsigned site.

Such a history begins with the step `signed`. The first `sign` or `sign_edits` switches signing on."""

import json
import re

from history_host import Host, make_token
from history_oracle import Rules
from history_run import Run, expect
from history_site import ENTRIES, need
from secure_lab import read
from site_lab import REFUSED


def pinned_signers(host):
    return sorted(re.findall(r"(?m)^signer \S+ (.*)", read(host.top, "state/pin")))


def sets_of(site):
    return {(site.groups[s.service], s.dest) for s in site.sections.values() if s.kind == "set"}


class SignedRun(Run):
    def __init__(self, lab):
        self.signers = []
        self.teams, self.n_saved_teams = [[]], 0  # each list of signers that the store knows
        self.known = {}  # by stopped host or pinned token: the signers that it can verify after a restore
        self.stranded = set()  # these hosts may need a change of signers that a restore has lost
        self.sources = {}  # by version: its key, and for a revert also the sources of its target
        self.signers_of = {}  # by version
        self.strays = set()  # the keys of stray_put
        self.tokens = {}  # by the name of the future host: its groups and its token
        super().__init__(lab)

    def signed(self):
        """Adds the colleague who reverts."""
        self.lab.root("user", "add", "colleague", "--no-password")
        self.lab.root("user", "grant-role", "colleague", "root")

    def untrue_reports(self, reports):
        yield from super().untrue_reports(reports)
        for host in self.running():
            if self.signers and host.oracle.wanted and "pin" not in reports.get(host.name, {}):
                yield f"{host.name} is not pinned"
            elif "pin" in reports.get(host.name, {}) and (pinned := pinned_signers(host)) != self.signers:
                yield f"{host.name} trusts {pinned}, but the signers are {self.signers}"

    def move_backend(self):
        self.put("/live/backend", self.keys["/live/backend"] + "m")

    # ---- versions ----

    def delete_strays(self, site):
        """Signing begins for a key when a group first reads it. A put of such a key stops an apply."""
        listed = {f"/{path}" for s in self.site.sections.values() if s.kind == "set" for path in s.paths()}
        for _, name in sets_of(site) - sets_of(self.site):
            for key in self.strays - listed:
                if key.startswith(f"/{name}/"):
                    self.lab.root("del", key, "--force")

    def write(self, site, poison=None):
        self.delete_strays(site)
        super().write(site, poison)
        settings = (self.lab.site / "site.conf").read_text() + f"clusters = {self.lab.cluster}\n"
        self.lab.write({"site.conf": settings + "unsigned = /put/\n" * bool(self.signers)})
        if self.signers:
            self.lab.set_signers(*self.signers)

    def take_version(self, site, rules, report):
        if report["written"]:
            number = int(report["version"])
            self.signers_of[number] = self.signers
            self.sources[number] = {self.lab.signer if self.signers else None, *self.sources.get(rules.target, ())}
            if rules.target and self.signers_of[rules.target] != self.signers:  # the last version supplies the file signers
                self.sources[number] |= self.sources[number - 1]
        super().take_version(site, rules, report)

    def apply_site(self, site, *flags):
        """A removed key comes back only on request."""
        removed = {name for team in self.teams for name in team} - {*self.teams[-1]}
        if removed & {*self.signers}:
            flags += ("--restore-signer", ",".join(sorted(removed)))
        if self.signers != self.teams[-1]:
            self.teams.append(self.signers)
        super().apply_site(site, *flags)

    def use_key(self, name):
        need(name in self.signers)
        self.lab.signer = name

    def sign_edits(self, edits, *signers):
        """Replaces the signers. The first of them signs."""
        need(not self.signers or signers[0] in self.signers)
        site = self.site.edited(edits)
        self.signers, self.lab.signer = sorted(signers), signers[0]
        self.apply_site(site)

    def sign(self, *signers):
        self.sign_edits([], *signers)

    def log_in(self):
        """Returns the environment of the colleague, who has a key and no checkout."""
        lab = self.lab
        variables = lab.environment(lab.signer, HOME=f"{lab.folder}/colleague")
        del variables["DECREE_ENDPOINTS"]
        lab.run("login", lab.store.token("--for", "colleague"), env=variables)
        return variables

    def revert_to(self, number, site, *flags):
        self.use_key(self.signers[self.signers.index(self.lab.signer) - 1])
        report = json.loads(self.lab.run("rollback", str(number), "--wait-timeout=40s", "-o", "json", *flags, env=self.log_in()))
        self.take_version(site, Rules(not flags, not flags, number), report)

    def revert(self, distance, *flags):
        """An unsigned version, or a version of a removed signer without a terminal, comes back only from git."""
        need(0 < int(distance) < len(self.versions))
        number, site = self.versions[-1 - int(distance)]
        if not self.signers:
            super().revert(distance, *flags)
        elif self.sources[number] <= {*self.signers}:
            self.revert_to(number, site, *flags)
        else:
            done = self.lab.store.attempt("rollback", str(number), env=self.log_in())
            told = done.stdout + done.stderr
            assert done.returncode != 0 and re.search("no present signer has signed|is not a signer on this host", told), told
            self.check()
            self.apply_site(site)

    def stray_put(self, number):
        """Changes a signed key, or adds an entry to a set. The put stays in the store."""
        sections = self.hosts["h1"].oracle.wanted.values()
        puts = {(s.when, "") for s in sections if s.when in self.site.flags}
        puts |= {(f"/{s.dest}/{entry}", f"stray{number}") for s in sections if s.kind == "set" for entry in ENTRIES}
        need(self.signers and puts)
        key, value = sorted(puts)[int(number) % len(puts)]
        self.strays.add(key)
        told = self.lab.run("put", key, value, "--force", "--wait", "--wait-timeout=40s", code=REFUSED)
        assert f"{key} is ignored" in told, told
        self.move_backend()

    # ---- the store ----

    def use_tokens(self):
        """A backup has no tokens, and the removal of a member revokes them."""
        for name in list(self.tokens):
            self.join(name)

    def replace_member(self, index):
        self.use_tokens()
        super().replace_member(index)

    def save(self, way):
        if way != "disk":
            self.use_tokens()
        super().save(way)
        self.n_saved_teams = len(self.teams)
        self.known = dict.fromkeys(self.known, self.signers)

    def lose_versions(self):
        super().lose_versions()
        if self.teams[self.n_saved_teams:]:
            self.stranded |= {name for name, signers in self.known.items() if self.lab.signer not in signers}
        del self.teams[self.n_saved_teams:]

    def go_back_and_accept(self):
        """Only a signer can take the hosts back: with a revert, or from git if the backup has other signers."""
        if not self.signers:
            super().go_back_and_accept()
            return
        has_same_signers = len(self.teams) == self.n_saved_teams
        self.lose_versions()
        number, site = self.versions[-1]
        self.lab.store.attempt("backup", "accept")
        assert int(self.lab.versions()[0]) == number, "backup accept has written an unsigned version"
        if has_same_signers:
            self.revert_to(number, site)
        else:
            self.apply_after_restore(site)

    # ---- hosts ----

    def note_signers(self, name):
        if self.signers:
            self.known[name] = self.signers

    def stop(self, name):
        super().stop(name)
        self.note_signers(name)

    def kill(self, name):
        super().kill(name)
        self.note_signers(name)

    def welcome(self, host):
        """No signature leads a stranded host to the current signers. It must say so, and `decree pin` must release it."""
        self.known.pop(host.name, None)
        if host.name in self.stranded:
            self.stranded.remove(host.name)
            self.await_hosts()
            if self.reports()[host.name].get("pin") == "other-signer":
                assert "decree pin" in self.lab.store.attempt("hosts", "show", host.name).stdout, "the remedy is missing"
            if pinned_signers(host) != self.signers:
                self.lab.pin(host.agent, "--yes")
        self.check()

    def start(self, name):
        self.host(name, "stopped").start()
        self.welcome(self.hosts[name])

    def fail_late(self, name):
        if name in self.stranded:
            self.start(name)
        else:
            super().fail_late(name)
            self.known.pop(name, None)

    def token(self, name, groups, kind):
        need(self.signers and not self.saved)
        groups = groups.split(",")
        self.write(self.site)
        self.tokens[name] = groups, make_token(self.lab, groups, *["--site", self.lab.site] * (kind == "pinned"))
        if kind == "pinned":
            self.note_signers(name)

    def join(self, name):
        need(name in self.tokens and not self.saved)
        self.hosts[name] = Host(self.lab, name, *self.tokens.pop(name))
        self.hosts[name].oracle.follow(self.site, self.keys, self.rules)
        self.welcome(self.hosts[name])

    def change_group(self, verb, group, name):
        """A pinned host keeps its files until `decree pin`. It gets backends meanwhile, unless it has lost the permission."""
        host, is_pinned = self.hosts[name], "pin" in self.reports()[name]
        had_groups = bool(self.reports()[name]["groups"])
        super().change_group(verb, group, name)
        if not is_pinned:
            return
        field, waits = ("unpinned_groups", True) if verb == "add" and had_groups else ("pin", "other-host")
        expect(lambda: [f"{name} accepts other groups"] * (self.reports()[name].get(field) != waits))
        host.is_held = field == "pin"
        if verb == "add":
            self.move_backend()
        self.check()
        self.lab.pin(host.agent, "--yes")
        expect(lambda: [f"{name} leaves out its new group"] * ("unpinned_groups" in self.reports()[name]))
        host.is_held = False
