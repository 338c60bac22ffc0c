"""Random histories of applies, puts and rollbacks, judged by the rule in "How a rollback differs" of docs/reference/apply.md.

The model knows no records and no kept values. It notes what the hosts had when each version ended, and what each version wrote.
The host h1 is in two groups, so a value and a secret have two layers. A file may be kept, and a hook follows a key."""

import dataclasses
import random
import shlex
import shutil
import subprocess

from cluster import decree, environment
from hazards import commit_rewritten
from history_etcd import EtcdHost
from history_host import COMMANDS, Host
from history_oracle import ORIGINALS
from history_run import HOOK, Run, expect
from history_site import line_of, need
from history_team import TeamRun

HOSTS = {"h1": ["common", "eu"], "h2": ["common"]}
TEAM = "root", "ann"
EU = "/_group/eu"
WORD, COLOUR, PASSWORD = "/put/word", "/page/colour", "/db/password"
PLAIN, SECRETS = (WORD, COLOUR, EU + COLOUR), (PASSWORD, EU + PASSWORD)
TEXT, EXTRA = "text", "extra"  # a word in the template, and a file whose section comes and goes
OPTIONAL = COLOUR, EU + COLOUR, EU + PASSWORD, EXTRA


@dataclasses.dataclass
class Version:
    site: dict
    replaced: dict  # {item: its value before}, of all that this version has written
    ended: dict = None  # what the hosts had when the next version came


def headers(live, host):
    def value(key):
        return (live.get(EU + key) if "eu" in HOSTS[host] else None) or live.get(key) or "-"

    main = " ".join([live[TEXT], value(WORD), value(COLOUR), value(PASSWORD)])
    return sorted([*ORIGINALS.values(), main, *filter(None, [live.get(EXTRA)])])


def files_of(site, top):
    def yaml(path, key):
        return f"{path}: {site[key]}\n" if site.get(key) else ""

    def section(name):
        return f"\n[file {name}]\nsrc = {name}\ndest = {top}/etc/conf/{name}\nmode = 0600\n"

    main = f'{site[TEXT]} {{{{value "{WORD}"}}}} {{{{value "{COLOUR}" "-"}}}} {{{{value "{PASSWORD}"}}}}'
    own_secret = f"_group: {{eu: {{db: {{password: {site[EU + PASSWORD]}}}}}}}\n" if site.get(EU + PASSWORD) else ""
    return {"values.yaml": yaml("put/word", WORD) + "page/size: 1\n" + yaml("page/colour", COLOUR),
            "eu/values.yaml": "page/size: 2\n" + yaml("page/colour", EU + COLOUR),
            "../secrets.yaml": yaml("db/password", PASSWORD) + own_secret,
            "common/conf.d/app.conf": COMMANDS.replace("TOP", top) + section("main") + section(EXTRA) * bool(site.get(EXTRA)),
            "common/conf.d/hook.conf": HOOK.replace("TOP", top),
            "common/templates/main": line_of(main),
            "common/templates/extra": line_of(site[EXTRA]) if site.get(EXTRA) else None}


class RollbackRun:
    play, must, compact, add_deployer = Run.play, TeamRun.must, TeamRun.compact, TeamRun.add_deployer

    def __init__(self, lab, is_signed=False, is_on_etcd=False):
        self.lab, self.done, self.is_signed = lab, [], is_signed
        self.versions, self.live = {}, {}
        self.put_since = set()  # the keys that somebody has put since a version last wrote them
        self.hosts = [(EtcdHost if is_on_etcd else Host)(lab, name, groups) for name, groups in HOSTS.items()]
        self.logins = {}
        if not is_on_etcd:  # there, only root applies
            lab.root("role", "add", "values")
            for prefix in "/page/", "/put/", "/db/":
                lab.root("role", "grant-permission", "values", "readwrite", "--prefix", prefix)
            self.logins["ann"] = self.add_deployer("ann")

    def rollbacks(self):
        """Marks the history."""

    signed = etcd = rollbacks

    def run(self, who, *words, **more):
        key = {"DECREE_SIGNING_KEY": self.lab.environment(who)["DECREE_SIGNING_KEY"]} if self.is_signed else {}
        if who in self.logins:
            done = decree(*words, stderr=subprocess.STDOUT, env=environment(DECREE_LOGIN=self.logins[who], **key), **more)
        elif self.is_signed:
            done = decree(*words, stderr=subprocess.STDOUT, env=self.lab.environment(who), **more)
        else:
            done = self.lab.store.attempt(*words, stderr=subprocess.STDOUT, **more)
        print(f"{who}$ decree {shlex.join(words)}\n{done.stdout}")
        return done

    # ---- judging ----

    @property
    def head(self):
        return max(self.versions, default=0)

    @property
    def site(self):
        return self.versions[self.head].site if self.versions else {}

    def faults(self):
        for host in self.hosts:
            if host.served() != headers(self.live, host.name):
                yield f"visitors of {host.name} get {host.served()}, not {headers(self.live, host.name)}"
            if host.hooked_words()[-1:] != [self.live[WORD]]:
                yield f"the hook of {host.name} has got {host.hooked_words()}, not {self.live[WORD]}"

    def check(self):
        expect(lambda: list(self.faults()))

    def take_version(self, site, live):
        number = self.lab.versions()[0]
        changed = {item for item in {*site, *self.site} if site.get(item) != self.site.get(item)}
        written = {item for item in {*live, *self.live} if live.get(item) != self.live.get(item)}
        if number != self.head:
            if self.versions:
                self.versions[self.head].ended = dict(self.live)
            self.versions[number] = Version(site, {item: self.live.get(item) for item in changed | written})
        self.put_since -= written | {item for item in changed if site.get(item) == live.get(item)}
        self.live = live
        self.check()

    # ---- applies and puts ----

    def apply_site(self, site, who, overwrites):
        shutil.rmtree(self.lab.site)
        files = files_of(site, self.lab.folder + "/{{.host}}")
        self.lab.write({path: text for path, text in files.items() if text is not None})
        self.lab.write({"site.conf": f"secret = {PASSWORD}\nremove_files = no\n" + (f"clusters = {self.lab.cluster}\n" if self.is_signed else "")})
        if self.is_signed:
            self.lab.set_signers(*TEAM)
        commit_rewritten(self.lab.site)
        self.must(0, who, "apply", str(self.lab.site), "--yes", "--prune", "--secrets", f"{self.lab.folder}/secrets.yaml",
                  *["--overwrite"] * overwrites)
        live = dict(self.live)
        for item in {*site, *self.site}:
            is_changed = site.get(item) != self.site.get(item)
            is_named = site.get(item) or self.site.get(item)
            is_kept_file = item == EXTRA and not site.get(item)
            is_overwritten = overwrites and is_named and item not in SECRETS  # a renewed secret stays
            if (is_changed or is_overwritten) and not is_kept_file:
                live[item] = site.get(item)
        self.take_version(site, live)

    def apply(self, edits, who):
        """An edit is an item with its new value, or alone if it goes. An edit of a put key needs --overwrite."""
        site = {**self.site, **{item: value or None for item, _, value in (edit.partition(" ") for edit in edits)}}
        need(site != self.site and site.get(TEXT))
        edited = [key for key in PLAIN + SECRETS if site.get(key) != self.site.get(key)]
        self.apply_site(site, who, any(self.live.get(key) != self.site.get(key) for key in edited))

    def copy(self, who):
        """The puts become values of the site."""
        site = {**self.site, **{key: self.live.get(key) for key in PLAIN + SECRETS}}
        need(any(site[key] != self.site.get(key) for key in PLAIN + SECRETS))
        self.apply_site(site, who, False)

    def put(self, key, value):
        need(self.versions and (key in PLAIN or self.site.get(key)))
        if self.is_signed:  # the hosts ignore it
            need(self.site.get(key))
            self.run("root", "put", key, value)
        else:
            self.must(0, "root", "put", key, value, "--wait")
            self.live = {**self.live, key: value}
            self.put_since.add(key)
        self.check()

    # ---- rollbacks ----

    def had(self, item, target, undone):
        """What the hosts had when the target ended, as far as the rule says that it is known."""
        if item not in SECRETS and (target.site.get(item) or item == EXTRA):
            return target.ended.get(item)
        return next(version.replaced[item] for version in undone if item in version.replaced)

    def is_conflict(self, key, target):
        values = {target.site.get(key), self.site.get(key), self.live.get(key)}
        return key in PLAIN and len(values - {None}) == 3

    def stop(self, who, words, advice):
        said = self.must(1, who, *words)
        assert advice in said and self.lab.versions()[0] == self.head, said
        self.check()

    def undo(self, who, words, target, undone):
        site, live, has_conflict = dict(self.site), dict(self.live), False
        for item in {item for version in undone for item in version.replaced}:
            had = self.had(item, target, undone)
            is_conflict = item in self.put_since and had != live.get(item) and self.is_conflict(item, target)
            stays = item in self.put_since and not is_conflict
            has_conflict |= is_conflict
            if not stays:
                live[item] = had
            if not (stays and item in SECRETS):
                site[item] = target.site.get(item)
        self.compact()
        if has_conflict:
            self.stop(who, words, "--overwrite")
        self.must(0, who, *words, *["--overwrite"] * has_conflict)
        self.take_version(site, live)

    def rollback(self, who, distance):
        target = self.head - int(distance)
        need(target in self.versions)
        self.undo(who, ["rollback", str(target)], self.versions[target], [v for n, v in self.versions.items() if n > target])

    def only(self, who, distance):
        """The version has written nothing that a later version has written too."""
        number = self.head - int(distance)
        need(number - 1 in self.versions)
        target, undone = self.versions[number - 1], self.versions[number]
        later = {item for n, version in self.versions.items() if n > number for item in version.replaced}
        need(not later & undone.replaced.keys())
        words, secret = ["rollback", "--only", str(number)], EU + PASSWORD
        deletes_secret = secret in undone.replaced and not undone.replaced[secret] and secret not in self.put_since
        has_new_service = any(self.site.get(item) != undone.site.get(item) for item in (TEXT, EXTRA))
        manages_kept_file = undone.site.get(EXTRA) and not target.site.get(EXTRA) and target.ended.get(EXTRA)
        if deletes_secret and has_new_service:
            self.stop(who, words, "--keep-secrets")
        elif manages_kept_file and number != self.head:
            self.stop(who, words, f"decree rollback {number - 1}")
        else:
            self.undo(who, words, target, [undone])

    def finish(self):
        for host in self.hosts:
            assert host.agent.stop() == 0, f"the agent of {host.name} has not ended cleanly"


def rollback_history_of(seed, kind="", length=16):
    """kind: "signed", "etcd" or empty."""
    chance = random.Random(seed)

    def edit(n):
        item = chance.choice([*PLAIN, *SECRETS, *OPTIONAL, TEXT, EXTRA])
        return item if item in OPTIONAL and chance.random() < 0.4 else f"{item} horse-{n}-{chance.randrange(1000)}"

    def step(n):
        who = chance.choice(TEAM)
        steps = {f"apply {who}: {edit(n)}, {edit(n)}": 38, f"put {chance.choice(PLAIN + SECRETS)} put-value-{n}": 24, f"copy {who}": 6,
                 f"rollback {who} {chance.choice([1, 1, 2, 3, 5])}": 18, f"only {who} {chance.choice([0, 1, 1, 2])}": 14}
        return chance.choices(list(steps), steps.values())[0]

    first = f"apply root: text t0, {WORD} w0, {PASSWORD} first-secret, extra e0"
    return ["rollbacks", *filter(None, [kind]), first, *map(step, range(1, length)), "rollback ann 2"]
