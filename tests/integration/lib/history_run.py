"""Runs a history with real processes. After each step, all hosts must satisfy their oracles and report the truth."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import time

from cluster import end_process, until
from history_front import Front
from history_host import COMMANDS, Host
from history_oracle import KEEPS_FILES, Rules
from history_site import Impossible, Site, line_of, need
from history_steps import HOSTS
from history_store import Members
from signed_lab import typed
from site_lab import LIMIT_S, REFUSED

PATIENCE_S = float(os.environ.get("DECREE_PATIENCE", LIMIT_S))
POISON = {"check": "no directive;\n", "verify": "return 500;\n", "gate": line_of("unwritten")}
HOOK = """[service]
shell = yes
keys = /put
reload = sed -n 's|.*/put/word", "value": "\\(.*\\)".*|\\1|p' "$DECREE_CHANGED" >>TOP/hooked
"""
RENAMES = "rename", "rename_service", "move", "extract"


def expect(faults):
    """Waits until the function finds no fault."""
    deadline, pause_s = time.monotonic() + PATIENCE_S, 0.02
    while found := faults():
        assert time.monotonic() < deadline, "\n".join(found)
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.5, 0.5)


def says_held(report):
    return "held_serial" in report or report.get("pin", "ok") != "ok"


class Run:
    make_host = Host

    def __init__(self, lab):
        self.lab, self.site, self.rules, self.done = lab, Site(False), KEEPS_FILES, []
        self.versions = []  # (number, site), also for an apply without a change
        self.members, self.saved = Members(lab), None  # the versions and keys to which the store will go back
        self.front = None
        self.keys = {"/put/word": "w0", "/live/backend": "b0", "/put/on": "yes"}
        for key, value in self.keys.items():
            lab.root("put", key, value)
        self.hosts = {name: self.make_host(lab, name, groups) for name, groups in HOSTS.items()}
        self.check()

    def play(self, history):
        for step in [*history, "finish"]:
            head, _, edits = step.partition(": ")
            verb, *words = head.split()
            self.done.append(step)
            try:
                getattr(self, verb)(*[edits.split(", ")] * bool(edits), *words)
            except Impossible:
                self.done.pop()

    # ---- judging ----

    def running(self):
        return [host for host in self.hosts.values() if not host.absence]

    def codes_of_success(self):
        """An apply exits with 7 if it concerns only hosts that do not run."""
        return (0, 7) if len(self.running()) < len(self.hosts) else 0

    def reports(self):
        return {row["host"]: row for row in json.loads(self.lab.store.attempt("hosts", "-o", "json").stdout or "{}").get("hosts", [])}

    def untrue_reports(self, reports):
        for host in self.hosts.values():
            row, files = reports.get(host.name, {}), host.files()
            is_edited = any(files.get(path) in host.oracle.edits[path] for path in host.oracle.wanted)
            state = host.absence or ("edited" if is_edited else "ok")
            if host.is_held:
                if host.oracle.wanted and row.get("state") not in ("held", "edited"):
                    yield f"{host.name} is held, and reports {row.get('state')}: {row.get('reason')}"
                continue
            if not host.absence and says_held(row):
                yield f"{host.name} is still held"
            if state != "stopped" and row.get("state") != state:
                yield f"{host.name} is {state}, and reports {row.get('state')}: {row.get('reason')}"
            if not host.absence and host.oracle.wanted and str(row.get("site_version")) != str(self.versions[-1][0]):
                yield f"{host.name} has version {self.versions[-1][0]}, and reports {row.get('site_version')}"

    def missed_hooks(self):
        for host in self.running() if "hooks" in self.done and self.versions else ():
            words = host.hooked_words()
            if "web" in host.oracle.groups and not host.is_held and words[-1:] != [self.keys["/put/word"]]:
                yield f"the hook of {host.name} has got {words}, and the store has {self.keys['/put/word']}"

    def outdated_setups(self, host):
        """The services with files on the host, whose last run there is not that of the live setup."""
        services = {s.service for s in host.oracle.wanted.values()} & self.site.groups.keys() if "setups" in self.done else ()
        return {service for service in services if host.setups().get(service, [])[-1:] != [self.site.setup_word(service)]}

    def missed_setups(self, reports):
        for host in self.running():
            row = reports.get(host.name, {})
            for service in self.outdated_setups(host) if row.get("state") == "ok" else ():
                if service not in host.left_setups:
                    yield f"{host.name} is ok without the setup of {service}; it has run {host.setups()}"
                elif service not in row.get("left_setups", ()):
                    yield f"{host.name} does not name the left setup of {service}"

    def leave_setups(self, site):
        """Before a rollback to the site, or a failed apply of it."""
        for host in self.running():
            host.left_setups |= {service for service in site.groups if site.setup_word(service) != self.site.setup_word(service)}

    def has_left_setups(self):
        return any(self.reports().get(host.name, {}).get("left_setups") for host in self.running() if "setups" in self.done)

    def faults(self):
        rows = self.reports()
        reports = [*self.untrue_reports(rows), *self.missed_hooks(), *self.missed_setups(rows)]
        return [f"{host.name}: {fault}" for host in self.hosts.values() for fault in host.faults()] + reports

    def check(self, version=None):
        expect(self.faults)
        for host in self.running():
            host.oracle.accept(host.files(), version)
            if not host.is_held:
                host.left_setups -= {s for s in self.site.groups if host.setups().get(s, [])[-1:] == [self.site.setup_word(s)]}

    def follow(self, rules):
        for host in self.hosts.values():
            host.oracle.follow(self.site, self.keys, rules)

    # ---- versions ----

    def write(self, site, poison=None):
        top = self.lab.folder + "/{{.host}}"
        files = site.files(COMMANDS.replace("TOP", top) + "drain = 50ms\n" * ("drains" in self.done), top)
        if self.front:
            files = {path: self.front.with_urls(text).replace("keys = /live\n", "" if "when" not in text else "keys = /live\n")
                     for path, text in files.items()}
        for service, group in site.groups.items() if "setups" in self.done else ():
            path = f"{group}/conf.d/{service}.conf"
            files[path] = files[path].replace("[service]\n", f"[service]\nsetup = echo {service}+{site.setup_word(service)} >>{top}/setups\n")
        if "hooks" in self.done:
            files["web/conf.d/hook.conf"] = HOOK.replace("TOP", top)
        if poison:
            service, group = min(site.groups.items())
            files[f"{group}/conf.d/{service}.conf"] += f"[file bad]\ncopy = bad\ndest = {top}/etc/conf/bad\n"
            files[f"{group}/files/bad"] = poison
        shutil.rmtree(self.lab.site)
        self.lab.write(files)

    def edited_files(self):
        """Those that the site manages, on the hosts that will answer a plan."""
        return {(host, path): host.oracle.seen[path] for host in self.running() for path in host.oracle.wanted
                if host.oracle.is_edited(path) and host.oracle.seen.get(path)}

    def report(self, *flags, code=0):
        """Applies without a terminal, which loses no edit. After a stop, which needs a cause, a person says yes."""
        before, edits, files = self.lab.versions(), self.edited_files(), [host.files() for host in self.running()]
        codes = code if isinstance(code, tuple) else (code,)
        told = self.lab.report("--prune", *flags, code=(1, *codes))
        if "stops" not in told or not told.get("error"):
            assert not told.get("error") or code == REFUSED, told["error"]
            lost = [f"{host.name}:{path}" for (host, path), text in edits.items() if host.files().get(path) != text]
            assert not lost or "--repair" in flags, f"an unattended apply has lost the edits of {lost}"
            return told
        causes = {"lost edit": any(any(host.oracle.edits.values()) for host in self.running()),
                  "return": "back to version" in self.lab.root("site", "log")}
        assert all(causes.get(stop["kind"]) for stop in told["stops"]), f"it stops without a cause: {told['stops']}"
        assert (before, files) == (self.lab.versions(), [host.files() for host in self.running()]), "a stopped apply has left a trace"
        with typed("yyyy") as terminal:
            self.lab.apply("--prune", *flags, code=code, stdin=terminal)
        return {"version": self.lab.versions()[0], "written": self.lab.versions() != before}

    def take_version(self, site, rules, report):
        self.versions.append((int(report["version"]), site))
        if rules.target is not None:
            self.leave_setups(site)
        if report["written"]:
            self.site, self.rules = site, rules
            self.follow(rules)
        self.check(int(report["version"]) if report["written"] else None)

    def urls(self):
        """From now on verify has URLs, some keys are inferred, and backends move during the outage of another application."""
        self.front = Front(self.lab)

    def drains(self):
        """From now on each service takes its host out for a change."""

    def setups(self):
        """From now on each service has a setup, which changes with the names of its sections."""

    def hooks(self):
        """From now on a service without files follows a key, and reads only the changed keys."""

    def remove_files(self):
        self.site.removes_files = True

    def apply(self, edits, *flags):
        site, keeps = self.site.edited(edits), "--keep-files" in flags
        reloads = [host.n_reloads() for host in self.running()]
        self.write(site)
        removes = not keeps and (site.removes_files or "--remove-files" in flags)
        changed = {service for service in site.groups if site.setup_word(service) != self.site.setup_word(service)}
        report = self.report(*flags, code=self.codes_of_success())
        for host in self.running():
            host.left_setups -= changed
        self.take_version(site, Rules(removes, not keeps), report)
        if all(edit.split()[0] in RENAMES for edit in edits) and "setups" not in self.done:
            assert reloads == [host.n_reloads() for host in self.running()], "a new name has caused a reload"
        assert self.has_left_setups() or not self.lab.report("--prune", *flags)["written"], "the same apply again has written a version"

    def apply_unchanged(self):
        """It runs the setups that were left."""
        need(self.has_left_setups() and not self.saved)
        for host in self.running():
            host.left_setups.clear()
        self.apply_site(self.site)

    def apply_while_compacting(self, edits, *flags):
        with self.lab.compacting():
            self.apply(edits, *flags)

    def bad_apply(self, edits, fault):
        before = [(host.files(), host.modes()) for host in self.running()]
        self.write(self.site.edited(edits), POISON[fault])
        self.leave_setups(self.site.edited(edits))
        assert not self.report("--gate=false", code=REFUSED)["written"], "a bad version is written"
        self.check()
        assert before == [(host.files(), host.modes()) for host in self.running()], "a bad version has left a trace"

    def crash_in_apply(self, edits, name, n_lines):
        """The agent dies after so many further lines of its log. The operator applies again if that has stopped the version."""
        host, site = self.host(name, None), self.site.edited(edits)
        self.write(site)
        self.leave_setups(site)
        goal, before = host.agent.log().count("\n") + int(n_lines), self.lab.versions()
        process = self.lab.start_apply("--yes", "--prune", stderr=subprocess.DEVNULL)
        until(LIMIT_S, "the agent works", lambda: host.agent.log().count("\n") >= goal or process.poll() is not None, 0.002)
        end_process(host.agent.process, signal.SIGKILL)
        host.start()
        if process.wait(2 * LIMIT_S) != 0 and self.lab.versions() == before:
            self.check()
        report = self.report(code=self.codes_of_success())
        self.take_version(site, Rules(site.removes_files, True), {**report, "written": self.lab.versions() != before})

    def revert(self, distance, *flags):
        need(0 < int(distance) < len(self.versions))
        number, site = self.versions[-1 - int(distance)]
        report = json.loads(self.lab.run("rollback", str(number), "--wait-timeout=40s", "-o", "json", *flags))
        self.take_version(site, Rules(not flags, not flags, number), report)

    # ---- keys ----

    def put(self, key, value):
        need(self.versions)
        with self.front.outage() if self.front and key.startswith("/live/") else contextlib.nullcontext():
            self.lab.run("put", key, value, "--wait", "--wait-timeout=40s")
        self.keys[key] = value
        for host in self.hosts.values():
            host.oracle.versions.clear()  # a revert does not undo a put
        self.follow(self.rules)
        self.check()

    def switch(self):
        need(not self.saved)
        self.put("/put/on", "" if self.keys["/put/on"] else "yes")

    def bad_put(self):
        need(any(s.kind == "put" for s in self.hosts["h1"].oracle.wanted.values()))
        self.lab.run("put", "/put/word", 'a" b "c', "--wait", "--wait-timeout=40s", code=REFUSED)
        expect(lambda: [fault for host in self.running() for fault in host.faults()])
        self.put("/put/word", self.keys["/put/word"])

    # ---- the store ----

    def grow(self):
        self.members.grow()

    def kill_store(self):
        self.lab.store.kill9()
        self.lab.store.up()
        self.members.await_service()
        self.put("/live/backend", self.keys["/live/backend"] + "k")

    def replace_member(self, index):
        need(self.members.others() and not self.saved)  # hosts reject a store from before their CA
        self.members.replace(int(index))
        self.await_hosts()
        self.check()

    def save(self, way):
        need(self.versions and not self.saved and (way != "force" or self.members.others()))
        self.saved = list(self.versions), dict(self.keys)
        self.members.save(way)
        self.await_hosts()

    def write_much(self):
        """The revisions of a busy cluster, which a disk snapshot loses too."""
        revision = int(self.lab.store.contents(count_only=True)["header"]["revision"])
        self.lab.store.call("/v3/kv/compaction", {"revision": revision, "raise_to": revision + 100_000})

    def await_hosts(self):
        """The store may have old records. A host reports its read of a new notice."""
        revisions = {}
        for name, host in self.hosts.items():
            if host.absence == "stopped":
                self.revoke_lease(name)
            else:
                revisions[name] = int(json.loads(self.lab.root("put", f"/_host/{name}/.notice", "", "-o", "json"))["header"]["revision"])
        until(LIMIT_S, "the hosts find the store", lambda: revisions.keys() <= {
            name for name, row in self.reports().items() if row["alive"] and row.get("site_revision", 0) >= revisions.get(name, 0)}, 0.2)

    def lose_versions(self):
        """No host goes back to the older site, and all get the live keys that they may read. Other puts go back unless the host is held."""
        need(self.saved)
        live = {"/live/backend": self.keys["/live/backend"] + "r"}
        newer_keys = self.keys
        self.versions, self.keys, self.saved = self.saved[0], {**self.saved[1], **live}, None
        self.members.go_back()
        self.await_hosts()
        self.lab.root("put", "/live/backend", live["/live/backend"])
        reports, (number, older) = self.reports(), self.versions[-1]
        readers = {older.groups[s.service] for s in older.sections.values() if s.kind == "live"}
        for host in self.hosts.values():
            held_keys = {**newer_keys, **live} if readers & {*host.oracle.groups} else newer_keys
            host.is_held = not host.absence and says_held(reports[host.name])
            host.oracle.lose_versions(number, held_keys if host.is_held else self.keys)
        self.check()
        for host in self.hosts.values():
            host.is_held = False

    def go_back_and_accept(self):
        self.lose_versions()
        number, site = self.versions[-1]
        groups = json.loads(self.lab.run("backup", "accept", "-o", "json"))["groups"]
        self.take_version(site, Rules(True, True, number), {"version": number + bool(groups), "written": bool(groups)})

    def go_back_and_apply(self, edits=()):
        site = self.site.edited(edits)
        self.lose_versions()
        self.apply_after_restore(site)

    def apply_after_restore(self, site):
        for host in self.hosts.values():
            host.oracle.doubt_removals()
        self.apply_site(site)

    def apply_site(self, site, *flags):
        self.write(site)
        self.take_version(site, Rules(site.removes_files, True), self.report(*flags, code=self.codes_of_success()))
        assert self.has_left_setups() or not self.lab.report("--prune")["written"], "a second apply has written a version"

    # ---- hosts ----

    def host(self, name, absence):
        need(self.hosts[name].absence == absence)
        return self.hosts[name]

    def stop(self, name):
        assert self.host(name, None).agent.stop() == 0, f"the agent of {name} has not ended cleanly"
        self.hosts[name].absence = "stopped"

    def kill(self, name):
        """Its lease is revoked, so that no step waits a minute for the expiry."""
        end_process(self.host(name, None).agent.process, signal.SIGKILL)
        self.hosts[name].absence = "stopped"
        self.revoke_lease(name)

    def revoke_lease(self, name):
        for alive in json.loads(self.lab.store.attempt("get", f"_decree/alive/{name}", "-o", "json").stdout).get("kvs", []):
            self.lab.store.attempt("lease", "revoke", f"{int(alive['lease']):x}")

    def start(self, name):
        self.host(name, "stopped").start()
        self.check()

    def fail_late(self, name):
        """The host returns, and any new file fails its verify. If it reports that it keeps its files, it must have them all."""
        host = self.host(name, "stopped")
        before = host.files(), host.modes()
        shutil.copytree(host.top / "etc", host.top / "allergy")
        host.start()
        until(LIMIT_S, f"{name} has a result", lambda: self.reports()[name]["state"] not in ("behind", "silent"), 0.1)
        if "has failed the current version" in self.lab.store.attempt("hosts", "show", name).stdout:
            expect(lambda: [f"{name} has a part of the version: {host.files()}"] * (before != (host.files(), host.modes())))
        shutil.rmtree(host.top / "allergy")
        host.agent.process.send_signal(signal.SIGHUP)
        self.check()

    def pause(self, name):
        self.host(name, None).absence = "paused"
        self.lab.run("pause", name, "-m", "history")
        if "drains" in self.done:  # the last well host refuses, and stays paused
            self.lab.run("pause", name, "--drain", "-m", "history", code=(0, 6))
        self.check()

    def unpause(self, name):
        self.host(name, "paused").absence = None
        if "until the repair" in self.lab.run("unpause", name, code=(0, 6) if "drains" in self.done else 0):
            self.lab.run("unpause", name, "--force")
        self.check()

    def edit(self, name, path, text):
        host = self.host(name, None)
        need(path in host.oracle.wanted and host.oracle.wanted[path].kind not in ("link", "absent"))
        (host.top / "etc" / path).write_text(line_of(text))
        host.nginx.send_signal(signal.SIGHUP)
        host.oracle.edit(path, text)
        self.check()

    def change_group(self, verb, group, name):
        self.lab.run("group", verb, group, name)

    def regroup(self, name, group):
        oracle = self.host(name, None).oracle
        need(oracle.groups != [group] and self.versions and not self.saved)
        self.change_group("remove" if group in oracle.groups else "add", group, name)
        oracle.groups = sorted({*oracle.groups} ^ {group})
        oracle.versions.clear()
        oracle.follow(self.site, self.keys, KEEPS_FILES)
        self.check()

    # ---- the end ----

    def stale_keys(self):
        keys = self.lab.store.attempt("get", "--prefix", "_decree/rollouts/", "--keys-only").stdout.split()
        return [f"the key {key} is left over" for key in keys if key.split("/")[-1].partition("@")[0] not in ("hook", *self.site.groups)]

    def finish(self):
        """All hosts return. A brand-new host gets the wanted files, and nothing else."""
        need(self.versions)
        for name in HOSTS:
            for come_back in self.start, self.unpause:
                with contextlib.suppress(Impossible):
                    come_back(name)
        with contextlib.suppress(Impossible):
            self.apply_unchanged()
        self.hosts["new"] = self.make_host(self.lab, "new", HOSTS["h1"])
        self.hosts["new"].oracle.follow(self.site, self.keys, self.rules)
        self.check()
        if not any(step.startswith(("regroup", "go_back")) for step in self.done):  # such a host stays in its old cohorts for a minute
            expect(self.stale_keys)
        for name in self.hosts:
            self.stop(name)
