"""Runs a history in which root, a deployer and a CI job take turns, and any of them may roll back.

A rollback gives visitors the pages of its target, or fails and advises one command that does. The store is compacted before
each. No host can ever read a secret that its services do not name."""

import dataclasses
import json
import pathlib
import re
import shlex
import shutil
import subprocess

from cluster import decree, end_process, environment, free_ports, until
from hazards import commit_rewritten
from history_host import NGINX, Host
from history_run import Run, expect
from history_site import need
from history_team_site import HOSTS, SECRET, TEAM, TeamSite, is_worse
from long_link import FlakyLink
from secure_lab import flags
from signed_lab import typed
from site_folder import write_files
from site_lab import LIMIT_S, REFUSED

# It gives each host a URL, and plays the applications. An application runs while its file exists.
FRONT = """root TOP/apps; }
    server { listen 127.0.0.1:PORT; location / { proxy_pass http://unix:FOLDER/$host/http:$uri; }"""


def nginx_with(lines):
    return NGINX.replace("include etc/*/*; return 200;", lines).replace("daemon off;", "daemon off; user root;")


class TeamHost(Host):
    nginx_conf = nginx_with("include etc/web*; include etc/db*; location = / { return 200; } location / { return 404; }")
    site = None  # of its files


class TeamRun:
    play, reports, running = Run.play, Run.reports, Run.running

    def __init__(self, lab):
        self.lab, self.done, self.has_urls, self.is_frozen = lab, [], True, False
        self.versions, self.failed = {}, set()  # the sites by their numbers; the users whose last apply has failed
        self.is_forced = False
        self.fixes = {}  # the directory's value of `fix`, by version
        self.applied = set()  # the versions that are no rollbacks
        self.link = FlakyLink(lab.store.client_port)  # of the CI job
        lab.cleanups.callback(self.link.close)
        self.start_front()
        self.hosts = {name: TeamHost(lab, name, groups) for name, groups in HOSTS.items()}
        lab.root("role", "add", "values")
        for prefix in "/page/", "/db/":
            lab.root("role", "grant-permission", "values", "readwrite", "--prefix", prefix)
        self.logins = {name: self.add_deployer(name) for name in TEAM[1:]}

    def add_deployer(self, name):
        login = self.lab.root("token", "create", "--for", name, "--role", "_deploy", "--print").split()[-1]
        user, = [user for user in self.lab.root("user", "list").split() if user.startswith(name)]
        self.lab.root("user", "grant-role", user, "values")
        return login

    def start_front(self):
        self.port, = free_ports(1)
        top = pathlib.Path(self.lab.folder, "front")
        conf = nginx_with(FRONT).replace("TOP", str(top)).replace("FOLDER", self.lab.folder).replace("PORT", str(self.port))
        write_files(top, {"nginx.conf": conf, "apps/shop0": ""})
        self.apps = top / "apps"
        self.lab.cleanups.callback(end_process, subprocess.Popen(["nginx", "-p", top, "-c", "nginx.conf", "-e", "error.log"]))
        until(LIMIT_S, "the applications run", (top / "http").exists)

    def run(self, who, *words, **more):
        if words[0] == "apply":
            commit_rewritten(self.lab.site)
        if who == "root":
            done = self.lab.store.attempt(*words, stderr=subprocess.STDOUT, **more)
        else:
            done = decree(*words, *self.link.flags * (who == "ci"), stderr=subprocess.STDOUT,
                          env=environment(DECREE_LOGIN=self.logins[who]), **more)
        print(f"{who}$ decree {shlex.join(words)}\n{done.stdout}")
        return done

    def must(self, code, who, *words):
        done = self.run(who, *words)
        if code == 0 and "This stops the apply" in done.stdout:
            assert all("brings back" in cause for cause in re.findall(r"(?m)^  - (.*)", done.stdout)), done.stdout
            with typed("yyyy") as terminal:
                done = self.run(who, *words, stdin=terminal)
        has_no_host = code == 0 and done.returncode == 7 and "no running host has taken it" in done.stdout
        assert done.returncode == code or has_no_host, f"{who}: decree {shlex.join(words)} exits with {done.returncode}, not with {code}\n{done.stdout}"
        return done.stdout

    # ---- judging ----

    @property
    def site(self):
        return self.versions[max(self.versions)] if self.versions else TeamSite()

    def await_end_of(self, state):
        expect(lambda: [f"{name} is still {state}: {row.get('reason')}" for name, row in self.reports().items() if row["state"] == state])

    def wrong_pages(self):
        return [f"visitors of {host.name} get {host.served()}, not {self.site.headers(host.name)}"
                for host in self.running() if host.served() != self.site.headers(host.name)]

    def check(self):
        expect(self.wrong_pages)
        for host in self.running():
            host.site = self.site

    def check_secret(self):
        """The permission would also show the earlier values of a deleted secret."""
        if not any(site.password for site in self.versions.values()):
            return
        for name, groups in HOSTS.items():
            if not any((group, SECRET) in self.site.reads for group in groups):
                done = decree("get", SECRET, *flags(self.hosts[name].agent.credentials), endpoints=self.lab.store.url)
                assert "permission denied" in done.stderr, f"{name} may read {SECRET}: {done.stdout}{done.stderr}"

    def take_version(self, site, fix):
        number = self.lab.versions()[0]
        self.versions[number], self.fixes[number] = site, fix
        self.check()
        self.check_secret()

    def harms(self, current, target):
        return is_worse(current, target, {path.name for path in self.apps.iterdir()}, self.has_urls)

    # ---- applies ----

    def team(self):
        pass

    def commands(self):
        """verify is a command, in place of URLs."""
        self.has_urls = False

    def lose_reply(self, n):
        """The CI job loses its connection after so many replies."""
        self.link.replies_left = int(n)

    def write(self, site, poison=""):
        """Returns the words of its apply."""
        files = site.files(self.lab.folder, self.port, self.has_urls)
        files["db/templates/main"] += poison
        shutil.rmtree(self.lab.site)
        self.lab.write({**files, "../secrets.yaml": f"db: {{password: {site.password}}}\n"})
        return ["apply", str(self.lab.site), "--yes", *["--secrets", f"{self.lab.folder}/secrets.yaml"] * bool(site.password)]

    def apply(self, edits, who):
        self.apply_site(self.site.edited(edits), who)

    def apply_site(self, site, who):
        if self.is_frozen and who == "ci":
            self.must(1, who, *self.write(site))
            self.failed.add(who)
            return
        self.start_applications(site)
        self.start_applications(self.site)
        self.await_end_of("down")
        self.must(0, who, *self.write(site), "--ignore-freeze")
        self.failed, self.is_forced = set(), False
        earlier = set(self.versions)
        self.take_version(site, site.fix)
        self.applied |= set(self.versions) - earlier  # an unchanged site writes none

    def fix(self, edits, who):
        """An emergency put is copied into the site, together with another change."""
        need(self.versions and not self.is_frozen)
        self.start_applications(self.site)
        self.await_end_of("down")
        self.versions[max(self.versions)] = self.site.edited(edits[:1])
        self.must(0, "ann", "put", "/page/fix", self.site.fix)
        self.check()
        self.await_end_of("behind")
        self.apply(edits[1:], who)

    def bad_apply(self, who):
        need(self.versions)
        site = self.site.edited(["password never-written"])
        self.must(1 if self.is_frozen else REFUSED, who, *self.write(site, poison="no directive;\n"))
        self.failed.add(who)
        self.check()
        self.check_secret()

    def script(self, who):
        """decree apply || decree rollback"""
        self.bad_apply(who)
        self.stay(who)
        self.stay(who, "--yes")

    def freeze(self, who):
        need(self.versions)
        self.must(0, who, "site", *(["unfreeze"] if self.is_frozen else ["freeze", "-m", "history"]))
        self.is_frozen = not self.is_frozen

    # ---- rollbacks ----

    def stay(self, who, *flags):
        said = self.must(1, who, "rollback", *flags)
        assert "Nothing is rolled back" in said or len(self.versions) == 1, said
        assert self.lab.versions()[0] == max(self.versions), said
        return said

    def advice(self, said):
        """The failed command has left the pages alone, and names the next command."""
        self.check()
        commands = re.findall(r"decree (rollback \d+.*)", said)
        assert len(commands) == 1, f"no single command is advised:\n{said}"
        return commands[0].split()

    def compact(self):
        revision = json.loads(self.lab.root("put", "/elsewhere", "", "-o", "json"))["header"]["revision"]
        self.lab.root("compact", str(revision))

    def changes_of(self, number):
        before, after = (dataclasses.replace(self.versions[n], fix=self.fixes[n]) for n in (number - 1, number))
        old, new = ({**site.files("", 0, True), SECRET: site.password} for site in (before, after))
        return {path for path in old.keys() | new.keys() if old.get(path) != new.get(path)}

    def undo(self, who):
        """Undoes the last change of the shop, and keeps all later changes."""
        head = max(self.versions, default=0)
        number = max((n for n in self.versions if n - 1 in self.versions and self.versions[n].shop != self.versions[n - 1].shop), default=0)
        need(number in self.applied and number > head - 10)
        site = self.site.without(self.versions[number - 1], self.versions[number])
        self.start_applications(site)
        self.compact()
        done = self.run(who, "rollback", "--only", str(number))
        if done.returncode == 1 and any(self.changes_of(number) & self.changes_of(n) for n in range(number + 1, head + 1)):
            assert self.advice(done.stdout)[:2] == ["rollback", str(number - 1)], done.stdout
            return
        assert done.returncode == 0, f"it exits with {done.returncode}:\n{done.stdout}"
        self.failed, self.is_forced = set(), False
        self.take_version(site, self.fixes[number - 1 if self.fixes[number] != self.fixes[number - 1] else head])

    def rollback(self, who, distance=None):
        earlier = [number for number in sorted(self.versions) if self.versions[number] != self.site]
        need(len(earlier) >= int(distance or 1))
        if distance:
            words = ["rollback", str(earlier[-int(distance)])]
        elif self.failed or max(self.versions) not in self.applied:
            words = self.advice(self.stay(who, "--yes"))
        else:
            words = ["rollback", "--yes"]
        self.compact()
        done = self.run(who, *words)
        named = re.search(r"Rolling back to version (\d+)", done.stdout)
        assert named and (distance or int(named[1]) >= earlier[-1]), f"the target is not version {earlier[-1]}:\n{done.stdout}"
        target, before = self.versions[int(named[1])], max(self.versions)
        if target.fix == self.fixes[int(named[1])] == self.fixes[before] != self.site.fix:
            target = target.edited([f"fix {self.site.fix}"])  # a put stays if neither version changes its key
        self.is_forced = self.harms(self.site, target)
        assert done.returncode == (REFUSED if self.is_forced else 0), f"it exits with {done.returncode}:\n{done.stdout}"
        if self.is_forced:
            assert "A canary has failed" in done.stdout, done.stdout
            self.must(0, who, *self.advice(done.stdout))
        self.take_version(target, self.fixes[int(named[1])])
        self.failed = set() if max(self.versions) != before else self.failed

    # ---- applications and hosts ----

    def start_applications(self, site):
        for backend in site.backends().values():
            (self.apps / backend).touch()

    def retire(self):
        for path in self.apps.iterdir():
            if path.name not in self.site.backends().values():
                path.unlink()

    def outage(self, backend=None):
        need(self.versions and backend in (None, *self.site.backends().values()))
        (self.apps / (backend or self.site.shop)).unlink(missing_ok=True)
        until(LIMIT_S, "the hosts see the outage", lambda: self.reports()["h1"]["state"] == "down")

    def stop(self, name):
        need(self.versions and not self.hosts[name].absence)
        assert self.hosts[name].agent.stop() == 0, f"the agent of {name} has not ended cleanly"
        self.hosts[name].absence = "stopped"

    def start(self, name):
        """A late host may refuse a new version with a dead page, and a rollback that makes it worse."""
        host = self.hosts[name]
        need(host.absence)
        is_rollback = "back to version" in self.lab.root("site", "log").split(" live ")[1].splitlines()[0]
        if not is_rollback or (self.harms(host.site, self.site) and not self.is_forced):
            self.start_applications(self.site)
        host.start()
        self.check()
        self.await_end_of("behind")
        self.check()

    def finish(self):
        need(self.versions)
        for name, host in self.hosts.items():
            if host.absence:
                self.start(name)
            self.stop(name)
