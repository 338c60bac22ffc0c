"""A model of a site, and the edits of an operator. It shares no code with Decree.

Each file is a line for nginx, which adds a header with a short text. The model knows only these texts."""

import copy
import dataclasses
import json

GROUPS = "web", "db"
ENTRIES = "a", "b", "c"
DIRECTORIES = {"set": ("s0", "s1", "s2"), "tree": ("t0", "t1", "t2")}
SINGLE_KINDS = "template", "template", "copy", "link", "absent", "put", "live"
SINGLE_DESTS = [f"conf/f{i}" for i in range(7)]
CONDITIONS = "/flags/x", "/flags/y", "/put/on"  # the last is no value of the site
HOST_LISTS = "h1,h2", "h1,h3,h4"  # conditions for only_on


class Impossible(Exception):
    """A step does not fit its place, as after the shrinking of a history. It is skipped."""


def need(truth):
    if not truth:
        raise Impossible


def line_of(text):
    return f'add_header X-File "{text}";\n'


@dataclasses.dataclass
class Section:
    service: str
    kind: str
    dest: str
    text: str
    entries: set = dataclasses.field(default_factory=set)
    when: str = ""
    mode: str = ""
    own: set = dataclasses.field(default_factory=set)  # the hosts with their own copies

    def paths(self):
        return [f"{self.dest}/{entry}" for entry in self.entries] if self.kind in DIRECTORIES else [self.dest]

    def text_with(self, keys):
        special = {"absent": None, "link": "linked",
                   "put": f"{self.text} {keys['/put/word']}", "live": f"{self.text} {keys['/live/backend']}"}
        return f"own {keys['host']}" if keys["host"] in self.own else special.get(self.kind, self.text)


class Site:
    def __init__(self, removes_files):
        self.removes_files = removes_files
        self.groups, self.sections = {}, {}  # by the name of the service, and of the section
        self.flags = {"/flags/x": True, "/flags/y": True}

    def sections_on(self, groups, keys):
        values = {"": True, **self.flags, **keys, **{hosts: keys["host"] in hosts.split(",") for hosts in HOST_LISTS}}
        return [s for s in self.sections.values() if self.groups[s.service] in groups and values[s.when]]

    def wanted(self, groups, keys):
        """{path: its section}"""
        return {path: s for s in self.sections_on(groups, keys) for path in s.paths()}

    def setup_word(self, service):
        return "+".join(sorted(name for name, s in self.sections.items() if s.service == service))

    # ---- edits ----

    def edited(self, edits):
        site = copy.deepcopy(self)
        for verb, *words in map(str.split, edits):
            try:
                getattr(site, verb)(*words)
            except KeyError:
                raise Impossible from None
        sections = site.sections.values()
        site.groups = {s.service: site.groups[s.service] for s in sections}
        paths = [path for s in sections for path in {s.dest, *s.paths()}]
        need(not any(s.kind == "set" and s.when in HOST_LISTS for s in sections))
        need(sections and len(paths) == len(set(paths)) and all(s.paths() for s in sections))
        return site

    def add(self, name, service, kind, dest, when=""):
        group, service = service.split("/")
        need(name not in self.sections)
        self.groups.setdefault(service, group)
        self.sections[name] = Section(service, kind, dest, name, {"a", "b"} if kind in DIRECTORIES else set(), when)

    def remove(self, name):
        del self.sections[name]

    def change(self, name, field, value=""):
        need(field != "mode" or self.sections[name].kind not in ("link", "absent"))
        setattr(self.sections[name], field, value)

    def toggle(self, name, entry):
        need(self.sections[name].kind in DIRECTORIES)
        self.sections[name].entries ^= {entry}

    def toggle_own(self, name, host):
        need(self.sections[name].kind in ("copy", "tree"))
        self.sections[name].own ^= {host}

    def flip(self, flag):
        self.flags[flag] = not self.flags[flag]

    def rename(self, name, new):
        self.sections[new] = self.sections.pop(name)

    def move(self, name, service):
        group = self.groups[self.sections[name].service]
        need(self.groups.setdefault(service, group) == group)
        self.sections[name].service = service

    def rename_service(self, service, new):
        need(service in self.groups and new not in self.groups)
        for name in [name for name, s in self.sections.items() if s.service == service]:
            self.move(name, new)

    def regroup(self, service):
        self.groups[service] = "db" if self.groups[service] == "web" else "web"

    def prune(self, service):
        need(service in self.groups)
        self.sections = {name: s for name, s in self.sections.items() if s.service != service}

    def extract(self, name, entry, new):
        """An entry of a set or a tree gets a section of its own."""
        s = self.sections[name]
        s.entries.remove(entry)
        self.sections[new] = Section(s.service, "copy", f"{s.dest}/{entry}", s.text, set(), s.when, s.mode)

    def absorb(self, name):
        directory, entry = self.sections.pop(name).dest.partition("/")[::2]
        {s.dest: s for s in self.sections.values()}[directory].entries.add(entry)

    # ---- the directory ----

    def files(self, commands, top):
        """top: the directory of a host."""
        values = {key[1:]: value for key, value in self.flags.items()}
        files = {"site.conf": "" if self.removes_files else "remove_files = no\n"}
        for service, group in self.groups.items():
            own = {name: s for name, s in self.sections.items() if s.service == service}
            text = commands + ("live = /live\n" if any(s.kind == "live" for s in own.values()) else "")
            for name, s in own.items():
                lines, sources = section_of(name, s, top)
                text += lines
                files.update({f"{group}/{path}": source for path, source in sources.items()})
                if s.kind == "set":
                    values[s.dest] = {entry: s.text for entry in sorted(s.entries)}
            files[f"{group}/conf.d/{service}.conf"] = text
        return {**files, "values.yaml": json.dumps(values)}


def section_of(name, s, top):
    """Returns its text, and its source files."""
    dest, template = f"{top}/etc/{s.dest}", f"templates/{name}"
    single = f"[file {name}]\ndest = {dest}\n"
    text, sources = {
        "template": (f"{single}src = {name}", {template: line_of(s.text)}),
        "put": (f"{single}src = {name}\nkeys = /put", {template: line_of(s.text + ' {{getv "/put/word"}}')}),
        "live": (f"{single}src = {name}\nkeys = /live", {template: line_of(s.text + ' {{getv "/live/backend"}}')}),
        "copy": (f"{single}copy = {name}", {f"files/{name}": line_of(s.text)}),
        "link": (f"{single}link = ../../linked", {}),
        "absent": (f"{single}absent = yes", {}),
        "set": (f"[files {name}]\ndest = {dest}/{{{{.name}}}}\neach = /{s.dest}\nsrc = {name}", {template: line_of("{{.value}}")}),
        "tree": (f"[tree {name}]\ndest = {dest}\nsrc = {name}", {f"files/{name}/{e}": line_of(s.text) for e in s.entries}),
    }[s.kind]
    condition = "only_on" if s.when in HOST_LISTS else "when"
    options = [f"{option} = {value}" for option, value in ((condition, s.when), ("mode", s.mode)) if value]
    copies = {path.replace("files/", f"hosts/{host}/", 1): line_of(f"own {host}") for path in sources for host in s.own}
    return "\n".join([text, *options, ""]), {**sources, **copies}
