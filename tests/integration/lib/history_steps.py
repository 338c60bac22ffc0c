"""Makes a random history: a list of lines, each the name of a method of history_run.Run with its words.

    apply --keep-files: rename_service app1 app7, toggle s3 a
    stop h2
"""

import contextlib
import itertools
import random

from history_site import CONDITIONS, DIRECTORIES, ENTRIES, GROUPS, HOST_LISTS, SINGLE_DESTS, SINGLE_KINDS, Impossible, Site
from history_store import WAYS

HOSTS = {"h1": ["web", "db"], "h2": ["web"], "h3": ["web", "db"], "h4": ["db"]}
FICKLE_HOSTS = "h2", "h3", "h4"  # h1 always runs, so each version has a tester
PEOPLE = "ann", "bob", "ci", "dan"


class Generator:
    def __init__(self, seed):
        self.chance, self.numbers = random.Random(seed), itertools.count(1)
        self.sites, self.away = [Site(False)], {}
        self.n_saved = 0  # the store will go back to so many sites

    def pick(self, choices):
        return self.chance.choice(list(choices))

    def weighted(self, **weights):
        return self.chance.choices(list(weights), weights.values())[0]

    def addition(self, site):
        n, kind = next(self.numbers), self.pick([*SINGLE_KINDS, *DIRECTORIES, *DIRECTORIES])
        service = self.pick([*site.groups, f"app{n}"])
        group = site.groups.get(service, self.pick(["web", *GROUPS]))
        dest = self.pick(DIRECTORIES.get(kind, SINGLE_DESTS))
        return f"add s{n} {group}/{service} {kind} {dest} {self.pick(['', '', '', '', *CONDITIONS])}".strip()

    def comeback(self):
        """A dest of an earlier version gets a section again."""
        old = self.pick(self.sites[1:] or self.sites)
        if not old.sections:
            return self.addition(old)
        s = self.pick(old.sections.values())
        return f"add s{next(self.numbers)} {old.groups[s.service]}/{s.service} {s.kind} {s.dest}"

    def edit(self, site):
        if len(site.sections) < 3:
            return self.addition(site)
        n, (name, s) = next(self.numbers), self.pick(site.sections.items())
        return self.pick([
            self.addition(site), self.addition(site), self.comeback(), self.comeback(), self.comeback(),
            f"remove {name}", f"remove {name}", f"prune {s.service}", f"regroup {s.service}",
            f"change {name} text v{n}", f"change {name} text v{n}", f"change {name} mode {self.pick(['0600', '0640'])}",
            f"change {name} dest {self.pick(DIRECTORIES.get(s.kind, SINGLE_DESTS))}",
            f"toggle_own {name} {self.pick(HOSTS)}", f"toggle_own {name} {self.pick(HOSTS)}",
            f"change {name} when {self.pick(HOST_LISTS)}",
            f"change {name} when {self.pick(['', *CONDITIONS])}".strip(), f"flip {self.pick(site.flags)}",
            *(f"toggle {name} {entry}" for entry in ENTRIES), f"extract {name} {self.pick(ENTRIES)} s{n}",
            f"absorb {name}", f"rename {name} s{n}", f"rename {name} s{n}", f"move {name} {self.pick([*site.groups, f'app{n}'])}",
            f"rename_service {s.service} app{n}", f"rename_service {s.service} app{n}"])

    def edits(self, stays=True):
        site, edits = self.sites[-1], []
        count = self.pick([1, 1, 2, 3]) if site.sections else 5
        while len(edits) < count:
            with contextlib.suppress(Impossible):
                edit = self.edit(site)
                site = self.sites[-1].edited([*edits, edit])
                edits.append(edit)
        if stays:
            self.sites.append(site)
        return ", ".join(edits)

    def revert(self):
        distance = min(self.pick([1, 1, 1, 2, 3, 5]), len(self.sites) - 2)
        self.sites.append(self.sites[-1 - distance])
        return f"revert {distance} {self.pick([''] * 7 + ['--keep-files'])}"

    def absence(self, host):
        if host in self.away:
            return f"{self.away.pop(host)} {host}"
        leave, self.away[host] = self.pick([("stop", "start"), ("kill", "start"), ("stop", "fail_late"), ("pause", "unpause")])
        return f"{leave} {host}"

    def store_step(self):
        return self.pick(["kill_store", "replace_member 0", "replace_member 1"])

    def save(self):
        self.n_saved = len(self.sites)
        return f"save {self.pick(WAYS)}"

    def go_back(self):
        ending = self.pick(["accept", "accept", "apply", "apply: "])
        if ending == "apply: ":
            ending += self.edits()
        self.sites[self.n_saved:] = [self.sites[self.n_saved - 1 if ending == "accept" else -1]]
        self.n_saved = 0
        return f"go_back_and_{ending}"

    def step(self):
        host, n = self.pick(FICKLE_HOSTS), next(self.numbers)
        paths = sorted(path for s in self.sites[-1].sections.values() for path in s.paths())
        flag = self.pick(["", "", "", " --remove-files", " --remove-files", " --keep-files", " --write-first"])
        steps = {
            "apply": lambda: f"{'apply' if n % 5 else 'apply_while_compacting'}{flag}: {self.edits()}",
            "bad": lambda: f"bad_apply {self.pick(['check', 'verify', 'gate', 'gate'])}: {self.edits(stays=False)}",
            "crash": lambda: f"crash_in_apply {host} {self.chance.randrange(1, 12)}: {self.edits()}",
            "revert": self.revert,
            "put": lambda: self.pick([f"put /put/word w{n}", f"put /live/backend b{n}", "switch", "bad_put"]),
            "absence": lambda: self.absence(host),
            "by_hand": lambda: f"edit {self.pick(HOSTS)} {self.pick(paths)} hand{n}",
            "group": lambda: f"regroup {host} {self.pick(GROUPS)}",
            "store": self.store_step,
            "time": self.go_back if self.n_saved else self.save}
        return steps[self.weighted(apply=40, bad=6, crash=3, revert=15, put=8, absence=16, by_hand=8, group=3, store=4,
                                   time=25 if self.n_saved else 12)]().strip()


class SignedGenerator(Generator):
    """Adds the steps of history_signed.SignedRun."""

    def __init__(self, seed):
        super().__init__(seed)
        self.signers, self.tokens = [], []

    def sign(self):
        """A current signer stays and signs. Any other key may come or go."""
        signer = self.pick(self.signers or PEOPLE)
        self.signers = [signer, *(name for name in PEOPLE if name != signer and self.chance.random() < 0.5)]
        if len(self.sites) == 1 or self.pick([True, False]):
            return f"sign_edits {' '.join(self.signers)}: {self.edits()}"
        self.sites.append(self.sites[-1])
        return f"sign {' '.join(self.signers)}"

    def token(self):
        self.tokens.append(f"n{next(self.numbers)}")
        return f"token {self.tokens[-1]} {self.pick(['web', 'db', 'web,db', 'db,web'])} {self.pick(['pinned', 'pinned', 'plain'])}"

    def step(self):
        if not self.signers:
            return super().step()
        steps = {
            "usual": super().step, "sign": self.sign, "token": self.token,
            "join": lambda: f"join {self.tokens.pop(0)}",
            "key": lambda: f"use_key {self.pick(self.signers)}",
            "stray": lambda: f"stray_put {next(self.numbers)}",
            "group": lambda: f"regroup {self.pick(FICKLE_HOSTS)} {self.pick(GROUPS)}"}
        return steps[self.weighted(usual=62, sign=12, key=7, stray=6, group=3, token=0 if self.n_saved else 10,
                                   join=8 if self.tokens and not self.n_saved else 0)]()


def signed_history_of(seed, length=21):
    """About half of the histories are signed from their first version."""
    generator = SignedGenerator(seed)
    n_unsigned = generator.pick([0, generator.chance.randrange(1, length // 2)])
    steps = [generator.step() if i else f"apply: {generator.edits()}" for i in range(n_unsigned)]
    steps += [generator.sign()] + [generator.step() for _ in range(length - n_unsigned - 1)]
    return ["signed", *complete(seed, generator, ["grow", *steps]), *(f"join {name}" for name in generator.tokens)]


def history_of(seed, length=21):
    generator = Generator(seed)
    steps = ["grow", f"apply: {generator.edits()}"] + [generator.step() for _ in range(length - 1)]
    return complete(seed, generator, steps)


def complete(seed, generator, steps):
    """Each second history has the default of remove_files, and a third each has URLs in verify, a hook, or setups."""
    return ["remove_files"] * (seed % 2) + [["urls"], ["hooks"], ["setups"]][seed % 3] + steps + ([generator.go_back()] if generator.n_saved else [])


def shorter(history):
    """The histories with one step, or one edit of a step, less."""
    for i in reversed(range(len(history))):
        if history[i] not in ("signed", "team", "etcd"):
            yield history[:i] + history[i + 1:]
    for i, step in enumerate(history):
        head, _, tail = step.partition(": ")
        edits = tail.split(", ")
        for k in range(len(edits) if len(edits) > 1 else 0):
            yield [*history[:i], f"{head}: {', '.join(edits[:k] + edits[k + 1:])}", *history[i + 1:]]


def shrink(history, fails):
    n_tried = 0
    while candidate := next(itertools.islice(shorter(history), n_tried, None), None):
        if fails(candidate):
            history = candidate
        else:
            n_tried += 1
    return history
