"""The site of a team, and random histories for it. The model shares no code with Decree.

The group web is a proxy for a shop and for further applications, which come and retire. The group db has only a page."""

import dataclasses
import random

from history_site import line_of, need

TEAM = "root", "ann", "ci"
HOSTS = {"h1": ["web"], "h2": ["web"], "h3": ["web", "db"], "h4": ["db"]}
FICKLE_HOSTS = "h2", "h3"
SECRET = "/db/password"
SERVICE = """[service]
shell = yes
check = nginx -p TOP -c nginx.conf -e stderr -tq
reload = read pid <TOP/nginx.pid; kill -HUP $pid
pidfile = TOP/nginx.pid
verify = VERIFY
verify_timeout = 1s
verify_interval = 2s
settle = 0
shrink_max = 100%

[file main]
src = main
dest = TOP/etc/GROUP
mode = 0600
"""


@dataclasses.dataclass(frozen=True)
class TeamSite:
    text: str = "t0"
    shop: str = "shop0"  # its backend
    apps: frozenset = frozenset(["app0"])
    reads: frozenset = frozenset([("web", "/db/host"), ("db", "/db/host")])
    password: str = ""
    own_values: tuple = ()
    fix: str = "f0"  # changes only by a put, which the next version copies into the site

    def edited(self, edits):
        site = self
        for verb, *words in map(str.split, edits):
            site = dataclasses.replace(site, **site.change(verb, *words))
        return site

    def change(self, verb, first, second=None):
        if verb == "app":
            return {"apps": self.apps ^ {first}}
        if verb == "read":
            need(second != SECRET or self.password)
            return {"reads": self.reads ^ {(first, second)}}
        if verb == "own":
            return {"own_values": tuple(sorted({**dict(self.own_values), first: second}.items()))}
        if verb == "password":
            return {"password": first, "reads": self.reads | {("db", SECRET)}}
        return {verb: first}

    def without(self, before, after):
        """Undoes the change from one site to the next. A first password stays, since the site before could not read it."""
        def undo(name):
            now, old, new = (frozenset(getattr(site, name)) for site in (self, before, after))
            return now - (new - old) | old - new

        changed = [name for name in ("text", "shop", "password") if getattr(before, name) not in ("", getattr(after, name))]
        return dataclasses.replace(self, apps=undo("apps"), reads=undo("reads"), own_values=tuple(sorted(undo("own_values"))),
                                   **{name: getattr(before, name) for name in changed})

    def keys_of(self, group):
        return ["/page/text", "/page/zone", "/page/fix", *sorted(key for reader, key in self.reads if reader == group)]

    def backends(self):
        """{page: its application}"""
        return {"shop": self.shop, **{app: app for app in sorted(self.apps)}}

    def working_pages(self, running):
        return {page for page, backend in self.backends().items() if backend in running}

    def headers(self, host):
        values = {"/page/text": self.text, "/page/zone": dict(self.own_values).get(host, "z"), "/page/fix": self.fix,
                  "/db/host": "db1", SECRET: self.password}
        words = {"web": list(self.backends().values()), "db": []}
        return sorted(" ".join([group, *words[group], *map(values.get, self.keys_of(group))]) for group in HOSTS[host])

    def files(self, folder, port, has_urls):
        files = {"site.conf": f"secret = {SECRET}\n" if self.password else "",
                 "values.yaml": f"page:\n  text: {self.text}\n  zone: z\n  fix: {self.fix}\ndb:\n  host: db1\n",
                 **{f"hosts/{host}.yaml": f"page: {{zone: {zone}}}\n" for host, zone in self.own_values}}
        for group, backends in ("web", self.backends()), ("db", {}):
            urls = [f"http://{{{{.host}}}}:{port}/{page}" for page in backends or [""]]
            verify = " ".join(urls if has_urls else ["curl -fsS --fail-early --unix-socket TOP/http", *urls])
            service = SERVICE.replace("VERIFY", verify).replace("GROUP", group)
            files[f"{group}/conf.d/{group}.conf"] = service.replace("TOP", folder + "/{{.host}}")
            words = [group, *backends.values(), *(f'{{{{value "{key}"}}}}' for key in self.keys_of(group))]
            files[f"{group}/templates/main"] = line_of(" ".join(words)) + "".join(
                f"location = /{page} {{ proxy_pass http://unix:{folder}/front/http:/{backend}; }}\n" for page, backend in backends.items())
        return files


def is_worse(current, target, running, has_urls):
    """Whether the manual lets a host of the group web refuse this rollback."""
    before, after = current.working_pages(running), target.working_pages(running)
    if has_urls:
        shared = before & target.backends().keys()
        return not shared <= after or bool(before and not after)
    either_passes = any(site.backends().keys() <= after for site in (current, target))
    return before == current.backends().keys() and not either_passes


def team_history_of(seed, length=12):
    chance, away, apps = random.Random(seed), set(), ["app0"]

    def edit(n):
        kind = chance.choice(["text", "shop", "new_app", "old_app", "old_app", "read", "read", "own", "password", "password"])
        if kind == "new_app":
            apps.append(f"app{n}")
        return {"text": f"text t{n}", "shop": f"shop shop{n}", "new_app": f"app app{n}", "old_app": f"app {chance.choice(apps)}",
                "read": f"read {chance.choice(['web', 'web', 'db'])} {chance.choice(['/db/host', '/db/host', SECRET])}",
                "own": f"own {chance.choice(list(HOSTS))} z{n}", "password": f"password horse-battery-{n}"}[kind]

    def step(n):
        weights = {"apply": 45, "bad_apply": 12, "script": 6, "freeze": 6, "retire": 18, "outage": 8, "absence": 12, "fix": 10}
        kind, who = chance.choices(list(weights), weights.values())[0], chance.choice(TEAM)
        if kind == "absence":
            host = chance.choice(FICKLE_HOSTS)
            away.symmetric_difference_update({host})
            return f"{'stop' if host in away else 'start'} {host}"
        if kind == "apply":
            return f"apply {who}: {edit(n)}, {edit(n)}"
        if kind == "fix":
            return f"fix {who}: fix f{n}, text t{n}"
        return kind if kind in ("retire", "outage") else f"{kind} {who}"

    def late_fault(n):
        """It shows only after the work of colleagues."""
        later = [f"text u{n}", f"password rotated-{n}", f"own {chance.choice(list(HOSTS))} u{n}", edit(n)]
        return [f"apply {chance.choice(TEAM)}: shop late{n}, {edit(n)}",
                *(f"apply {chance.choice(TEAM)}: {change}" for change in chance.sample(later, chance.choice([1, 2]))),
                "outage", f"undo {chance.choice(TEAM)}"]

    def dead_page(n):
        """One page fails, and the shop's earlier application is gone."""
        return [f"apply {chance.choice(TEAM)}: shop moved{n}", "retire", "outage app0", f"rollback {chance.choice(TEAM)} 1"]

    steps = ["team", *["commands"] * (seed % 3 == 0), "apply root: text t0", f"apply {chance.choice(TEAM)}: text t1, {edit(1)}"]
    for n in range(2, length):
        story = chance.choices([None, late_fault, dead_page], [85, 10, 5])[0]
        steps += story(n) if story else [step(n)]
        if chance.random() < 0.45:
            steps.append(f"rollback {chance.choice(TEAM)} {chance.choice(['', '', '', '1', '2', '4'])}".strip())
    for position in reversed([i for i, text in enumerate(steps) if " ci" in text and not text.startswith("freeze")]):
        steps[position:position + 1] = f"lose_reply {chance.randrange(30)}", steps[position], "lose_reply -1"
    return steps
