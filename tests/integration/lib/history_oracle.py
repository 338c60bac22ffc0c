"""Says which files a host may have, by the README and by "Removed files" in docs/reference/host.md.

A wanted path has the site's text, or an edit by hand. Each other path is as on a new host, unless it has a reason to stay:
an edit, a version that keeps files, or a group that the host has left. For a running host, the oracle knows the one right
text. A host that has missed several versions may have the result of any of them."""

import collections
import re

from history_site import DIRECTORIES

ORIGINALS = {path: f"package {path}" for path in ("conf/f0", "conf/f1", "conf/f2", "s0/a", "t0/a", "t0/c")}

# removes: files without a section go. moves: a file with a new dest goes. target: the version of a revert.
Rules = collections.namedtuple("Rules", "removes moves target", defaults=[None])
KEEPS_FILES = Rules(False, False)


class Oracle:
    def __init__(self, name, groups):
        self.name = name
        self.groups, self.site, self.keys, self.wanted = list(groups), None, {}, {}
        self.seen = dict(ORIGINALS)  # at the last check
        self.written = {}  # the last text of the site at each path, as far as the host has got it
        self.fates = collections.defaultdict(set)  # the possible texts of unwanted paths, by the steps since that check
        self.n_steps, self.has_revert = 0, False
        self.edits = collections.defaultdict(set)
        self.kept = collections.defaultdict(set)  # all texts that have had a reason to stay
        self.disowned = set()  # the host has seen a version keep them, so they belong to no section
        self.deleted = set()  # entries of sets and trees, which take their original along
        self.untracked = set()  # kept by a version that the store has lost, so no later revert knows of them
        self.versions = {}  # the files of each version, while they are known exactly

    def is_edited(self, path):
        return self.seen.get(path) in self.edits[path]

    def edit(self, path, text):
        self.edits[path].add(text)
        self.seen[path] = text

    def removed(self, path):
        return {ORIGINALS.get(path), None} if path in self.deleted else {ORIGINALS.get(path)}

    def is_entry(self, section, site, keys):
        return section.kind in DIRECTORIES and any(s.dest == section.dest for s in site.sections_on(self.groups, keys))

    def fate_of_lost(self, path, site, keys, rules):
        section = self.wanted[path]
        has_section = any(s.dest == path and site.groups[s.service] in self.groups for s in site.sections.values())
        if self.is_entry(section, site, keys) and not has_section:
            self.deleted.add(path)
            if rules.target and section.kind == "tree" and self.is_edited(path):
                self.kept[path].add(self.seen[path])
            return self.removed(path) | self.kept[path] if rules.target else {None}
        name = next(name for name, s in self.site.sections.items() if s is section)
        now, group = site.sections.get(name), self.site.groups[section.service]
        has_dest = any(section.dest in (s.dest, *s.paths()) for s in site.sections.values() if site.groups[s.service] == group)
        is_moved = now is not None and now.service == section.service and site.groups[now.service] == group and not has_dest
        if self.is_edited(path) or not (rules.moves if is_moved else rules.removes):
            self.kept[path].add(self.seen.get(path))
            return {self.seen.get(path)}
        return self.removed(path)

    def fate_in_revert(self, path, target):
        if path in self.deleted | self.untracked or self.edits[path] or target not in self.versions:
            return self.removed(path) | self.kept[path]
        return {self.versions[target].get(path)}

    def follow_kept(self, path, site, keys, rules):
        """A file that the host has left behind goes after all if its section goes, or if its set comes back without it."""
        if path in self.disowned:
            return
        directory = path.split("/")[0]
        if any(s.dest == directory for s in site.sections_on(self.groups, keys)):
            self.deleted.add(path)
            self.fates[path] |= {None, self.seen.get(path)}
        if rules.moves and any(s.dest in (path, directory) for s in self.site.sections.values()):
            self.fates[path] |= {*self.removed(path), self.seen.get(path)}

    def follow(self, site, keys, rules):
        """The site, the keys or the groups have changed."""
        keys = {**keys, "host": self.name}
        wanted = site.wanted(self.groups, keys)
        for path in {*self.wanted, *self.written} - set(wanted):
            if path in self.wanted:
                fate = self.fate_of_lost(path, site, keys, rules)
            else:
                fate = set()
                self.follow_kept(path, site, keys, rules)
            if rules.target and rules.removes:
                fate = self.fate_in_revert(path, rules.target)
                if not self.has_service_for(site, path):
                    fate.add(self.seen.get(path))
            self.fates[path] |= fate
            if path in self.wanted and not rules.removes and site is not self.site and fate == {self.seen.get(path)} != {None}:
                self.disowned.add(path)
        self.disowned -= self.disowned if rules.target else set(wanted)
        if not rules.removes:
            self.note_missed_keeping(site)
        self.site, self.keys, self.wanted = site, dict(keys), wanted
        self.n_steps += 1
        self.has_revert |= rules.target is not None

    def note_missed_keeping(self, site):
        """An absent host may still have a file when a version keeps its switched-off section, or moves it to another group."""
        for s in self.site.sections.values() if self.site else ():
            if s.when or site.groups.get(s.service) != self.site.groups[s.service] or s not in site.sections.values():
                for path in self.written:
                    if s.dest in (path, path.split("/")[0]):
                        self.kept[path].add(self.seen.get(path))

    def lose_versions(self, last_number, keys):
        """The store has gone back, and will use the later numbers again."""
        self.versions = {number: files for number, files in self.versions.items() if number <= last_number}
        self.keys = {**keys, "host": self.name}

    def doubt_removals(self):
        """The next apply compares with the older site, so it does not know which files the lost versions have kept or moved."""
        self.n_steps += 1
        self.untracked |= {path for path in self.seen if path in self.written and path not in self.wanted}
        for path in self.written:
            self.kept[path].add(self.seen.get(path))

    def has_service_for(self, site, path):
        return path in self.wanted or set(self.groups) <= set(site.groups.values()) and self.groups

    def with_live_key(self, texts):
        """A late host gives its previous files the live key while it waits for its turn."""
        return texts | {re.sub(r" b\d\w*$", " " + self.keys["/live/backend"], text) for text in texts if text}

    def allowed(self, path):
        if path not in self.wanted:
            fates = self.fates[path] or {self.seen.get(path)}
            return fates | self.with_live_key(self.kept[path]) | self.removed(path) if self.n_steps > 1 else fates
        text = self.wanted[path].text_with(self.keys)
        if self.is_edited(path) and self.written[path] == text:
            return {self.seen[path]}
        return {text} | (self.edits[path] if self.has_revert else set())

    def faults(self, files):
        return [f"{path} is {files.get(path)!r}, and should be {' or '.join(sorted(map(repr, self.allowed(path))))}"
                for path in sorted({*files, *self.seen, *self.wanted, *self.fates}) if files.get(path) not in self.allowed(path)]

    def accept(self, files, version):
        self.written.update({path: s.text_with(self.keys) for path, s in self.wanted.items()})
        if self.n_steps > 1:
            self.disowned.clear()
        self.seen, self.n_steps, self.has_revert = files, 0, False
        self.fates.clear()
        if version is not None:
            self.versions[version] = dict(files)
