"""Random histories of two checkouts and a job, with uncommitted fixes, rebases, shallow clones, repeated old jobs and rollbacks.

The site has six settings, and each edit gives one of them a word that is new in the history. So the oracle needs none of Decree's
rules to know whose work an apply replaces:

- An apply must stop if it replaces a live word that its directory and its git history never had. If a rollback has restored
  that word, it is enough to have had the undone word, since the apply is then a correction.
- It must stop if it brings back all words of a rollback, before any other apply has succeeded.
- It must succeed if it is ordinary: each word that it replaces comes from an apply of this directory, or is in its history through a
  commit that was applied as it is. A shallow job knows only the commits that jobs have applied.
- Otherwise it may do either. A stopped apply changes nothing, and a successful one makes its words live."""

import collections
import random
import re

from hazards import STOPPED
from workplaces import Team

VALUES, LINES = ("a", "b", "c"), ("x", "y", "z")
SETTING = re.compile(r"\b([abcxyz]): (w\d+)\b")
FILES = "site/values.yaml site/web/templates/app"
# Between two settings lie lines that never change, so git can merge their edits.
SITE = {"site.conf": "", "web/conf.d/app.conf": "[file main]\nsrc = app\ndest = /etc/app\nkeys = /a, /b, /c\n",
        "values.yaml": "".join(f"# on {name}\n{name}: w0\n" for name in VALUES),
        "web/templates/app": "".join(f"# on {name}\n{name}: w0\n" for name in LINES)}
SYNC = "git diff --quiet || commit; git pull -q --rebase -X theirs"
N_STEPS = 16


def checkout_history_of(seed):
    chance, steps = random.Random(seed), ["checkouts"]
    for _ in range(N_STEPS):
        who, depth = chance.choice(["ann", "bob"]), chance.choice(["1", "1", "3", "all"])
        edit = f"edit {who} {chance.choice(VALUES + LINES)}"
        steps += chance.choice([
            [edit, f"apply {who}"],
            [f"pull {who}", edit, f"apply {who}"],
            [f"pull {who}", edit, f"commit {who}", f"apply {who}"],
            [edit, f"amend {who}", f"apply {who}"],
            [edit, f"push {who}", f"job {depth} 0"],
            [edit, f"push {who}"],
            ["push ann", "push bob", f"job {depth} 0"],
            ["push bob", "push ann", f"job {depth} 0"],
            [f"job {depth} {chance.choice([0, 1, 2])}"],
            chance.choice([["rollback"], [f"pull {who}"]])])
    return steps


Site = collections.namedtuple("Site", "words known commits head is_clean")


class CheckoutRun:
    def __init__(self, lab):
        self.done = []
        self.team = Team(lab, SITE)
        self.people = {name: self.team.person(name) for name in ("ann", "bob")}
        self.typed = {name: set() for name in self.people}
        self.job = self.team.job()
        self.job("apply")
        self.versions = [dict.fromkeys(VALUES + LINES, "w0")]
        first = self.people["ann"]("git rev-parse HEAD").strip()
        # For each setting: who has applied its live word, and from which commit if it had no changes.
        self.appliers = {name: [("job", first)] for name in VALUES + LINES}
        self.undone, self.restored, self.is_after_rollback = [], [], False

    def play(self, history):
        self.done.append(history[0])
        for step in history[1:]:
            self.done.append(step)
            verb, *words = step.split()
            getattr(self, f"do_{verb}")(*words)

    def do_edit(self, who, name):
        word = f"w{len(self.done)}"
        self.typed[who].add((name, word))
        self.people[who](f"sed -i 's/^{name}: .*/{name}: {word}/' {FILES}")

    def do_commit(self, who):
        self.people[who]("commit")

    def do_amend(self, who):
        self.people[who]("if git merge-base --is-ancestor HEAD origin/main; then commit; else git commit -qa --amend --no-edit; fi")

    def do_pull(self, who):
        self.people[who](SYNC)

    def do_push(self, who):
        self.people[who](f"{SYNC}; git push -q")

    def do_rollback(self):
        if len(self.versions) < 2 or self.is_after_rollback:
            return
        self.people["ann"](f"rollback {len(self.versions) - 1}")
        target, left = self.versions[-2:]
        self.undone.append(left.items() - target.items())
        for name, word in self.undone[-1]:
            self.restored.append(((name, target[name]), (name, word)))
            self.appliers[name] = []
        self.versions.append(target)
        self.is_after_rollback = True

    def do_apply(self, who):
        site = self.look(self.people[who], "HEAD", f"cat {FILES}", "git status --porcelain")
        self.judge(who, site._replace(known=site.known | self.typed[who]), self.people[who].tries("apply"))

    def do_job(self, depth, age):
        """With an age, somebody repeats the job of an older commit."""
        commits = self.people["ann"]("git -C ../origin rev-list main").split()
        commit = commits[min(int(age), len(commits) - 1)]
        site = self.look(self.people["ann"], commit, f"git grep -h '' {commit}", "", "cd ../origin")
        self.people["ann"](f"git -C ../origin branch -qf run {commit}")
        self.job.clone = "--branch run" + ("" if depth == "all" else f" --depth={depth}")
        self.judge("job", site, self.job.tries("apply"), is_shallow=depth != "all")

    @staticmethod
    def look(place, commit, show_files, show_changes, first=":"):
        files, log, commits, changes = place(
            f"{first}; {show_files}; echo ====; git log -p {commit}; echo ====; git rev-list {commit}; echo ====; {show_changes}").split("====\n")
        return Site(dict(SETTING.findall(files)), set(SETTING.findall(files + log)), commits.split(), commits.split()[0], not changes)

    def is_ordinary(self, who, site, name, is_shallow):
        for applier, commit in self.appliers[name]:
            if applier == who != "job" or (commit in site.commits and (applier == "job" or not is_shallow)):
                return True
        return False

    def judge(self, who, site, done, is_shallow=False):
        live = self.versions[-1]
        replaced = live.items() - site.words.items()
        returns = [undone for undone in self.undone if undone - live.items() and undone - live.items() <= site.words.items()]
        unknown = replaced - site.known - {word for word, undone in self.restored if undone in site.known}
        if unknown or (self.is_after_rollback and self.undone[-1] in returns):
            kind, codes = "harmful", [STOPPED]
        elif not returns and all(self.is_ordinary(who, site, name, is_shallow) for name, _ in replaced):
            kind, codes = "ordinary", [0]
        else:
            kind, codes = "open", [0, STOPPED]
        print(f"{self.done[-1]}: {kind}, exit code {done.returncode}")
        assert done.returncode in codes, f"this {kind} apply replaces {sorted(replaced)}, and exits with {done.returncode}\n{done.stdout}"
        if done.returncode == 0:
            self.take(who, site, replaced)
        stored = self.people["ann"](f"mkdir ../live; cd ../live; decree site export site; cat {FILES}; rm -r ../live")
        assert dict(SETTING.findall(stored)) == self.versions[-1], f"the store has\n{stored}after\n{done.stdout}"

    def take(self, who, site, replaced):
        for name, _ in replaced:
            self.appliers[name] = []
        for appliers in self.appliers.values():
            appliers.append((who, site.head if site.is_clean else None))
        if replaced:
            self.versions.append(site.words)
        self.is_after_rollback = False
