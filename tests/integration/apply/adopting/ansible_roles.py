"""Templates that are ported by the page "From Ansible" give the bytes of Ansible's module `template`."""

import json
import pathlib
import random
import subprocess
import unittest

from cluster import environment
from site_folder import SiteFolder, write_files

PORTED = pathlib.Path(__file__).parent / "ported"
FULL = {
    "nginx": {
        "user": "www-data", "workers": 4, "extra_conf": "pcre_jit on;\nworker_rlimit_nofile 8192;\n", "connections": 1024,
        "multi_accept": True, "log_format": "'$remote_addr [$time_local] '\n'\"$request\" $status'", "gzip": True,
        "access_log": "/var/log/nginx/access.log main",
        "upstreams": [{"name": "shop", "strategy": "ip_hash", "keepalive": 0, "servers": ["10.0.0.1:81", "retired", "10.0.0.2:81"]},
                      {"name": "blog", "servers": ["unix:/run/blog.sock"]}],
        "vhosts": [{"names": ["shop.example", "www.shop.example"], "listen": "443 ssl", "default": True,
                    "locations": {"/static": "expires 7d;\n\nroot /srv;\n", "/": "proxy_pass http://shop;"},
                    "extra": "error_page 502 /down.html;\nclient_max_body_size 8m;\n"},
                   {"names": ["blog.example"], "default": False, "locations": {}}]},
    "haproxy": {
        "socket": "/run/haproxy/admin.sock", "tune": {"maxrewrite": 0, "bufsize": 32768}, "http": True, "version": "2.10",
        "check_interval": "500ms", "options": ["httplog", "dontlognull"],
        "frontends": [{"name": "Shop", "ports": [80, 8080], "description": "für Kunden"}, {"name": "blog", "ports": [81]}],
        "backends": [{"name": "shop", "balance": "leastconn",
                      "servers": [{"address": f"10.0.0.{n}:81", "weight": n % 3, "backup": n > 10} for n in range(1, 13)]},
                     {"name": "blog", "servers": [{"address": "10.0.1.1:81"}]}]},
}
BARE = {
    "nginx": {"user": "nginx", "connections": 512, "multi_accept": False, "log_format": "'$status'", "access_log": False,
              "upstreams": [], "vhosts": []},
    "haproxy": {"socket": False, "tune": {}, "http": False, "version": "1.8", "options": [], "frontends": [], "backends": []},
}
SPACES = ["", "", "\n", "\n", "\n", "\n\n", "  ", "\n  ", " \n", "a", "b\n"]
SINGLE_TAGS = [("{# c #}", "{{/* c */}}"), ("{% set v = 1 %}", "{{$v := 1}}"), ('{{ "x" }}', '{{"x"}}'), ('{{ "y\\n" }}', '{{"y\\n"}}'),
               ('{% include "part.j2" %}', '{{include "part.tmpl"}}'), ("{%- set v = 1 -%}", "{{- $v := 1 -}}")]
BLOCKS = [
    [("{% if true %}", "{{if true}}"), ("{% endif %}", "{{end}}")],
    [("{% if false %}", "{{if false}}"), ("{% else %}", "{{else}}"), ("{% endif +%}", '{{end}}{{""}}')],
    [("{%- if false %}", "{{- if false}}"), ("{% elif true -%}", "{{else if true -}}"), ("{%- endif %}", "{{- end}}")],
    [("{% for i in [1, 2] %}", "{{range list 1 2}}"), ("{% endfor %}", "{{end}}")],
]


def random_layout(rng, depth=2):
    """Returns pairs of the same text or tag in Jinja and in Decree."""
    pairs = [(rng.choice(SPACES),) * 2]
    for _ in range(rng.randrange(3)):
        if depth == 0 or rng.random() < 0.4:
            pairs.append(rng.choice(SINGLE_TAGS))
        else:
            *inner, end = rng.choice(BLOCKS)
            for tag in inner:
                pairs += [tag, *random_layout(rng, depth - 1)]
            pairs.append(end)
        pairs.append((rng.choice(SPACES),) * 2)
    return pairs


class Roles(unittest.TestCase):
    def by_ansible(self, folder, templates, names, values):
        variables = {f"{role}_{name}": value for role in values for name, value in values[role].items()}
        task = {"template": {"src": "{{ item }}.j2", "dest": str(folder / "{{ item }}")}, "loop": names}
        write_files(folder, {**{f"templates/{name}": text for name, text in templates.items()}, "ansible.cfg": "",
                             "play.json": json.dumps([{"hosts": "all", "gather_facts": False, "vars": variables, "tasks": [task]}])})
        done = subprocess.run(
            ["ansible-playbook", "-i", "h1,", "-c", "local", "-e", "ansible_python_interpreter=/usr/bin/python3", "play.json"],
            env=environment(LC_ALL="C.UTF-8", ANSIBLE_HOME=str(folder), ANSIBLE_REMOTE_TMP=str(folder), ANSIBLE_PIPELINING="1"),
            cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return {name: (folder / name).read_bytes() for name in names}

    def compare(self, jinja, decree, names, values):
        site = SiteFolder(self, values=json.dumps(values))
        sections = (f"[file {name}]\nsrc = {name}.tmpl\ndest = /etc/{name}\ntrim_blocks = yes\n" for name in names)
        site.write({"web/conf.d/app.conf": "".join(sections), **{f"web/templates/{name}": text for name, text in decree.items()}})
        self.assertNotIn("warning:", site.render())
        for name, wanted in self.by_ansible(site.folder / "ansible", jinja, names, values).items():
            with self.subTest(jinja[f"{name}.j2"]):
                self.assertEqual((site.out / "etc" / name).read_bytes(), wanted)

    def test_nginx_and_haproxy(self):
        jinja, decree = ({file.name: file.read_bytes() for file in (PORTED / side).iterdir()} for side in ("jinja", "decree"))
        for values in FULL, BARE:
            self.compare(jinja, decree, ["nginx.conf", "haproxy.cfg"], values)

    def test_random_layouts(self):
        rng = random.Random(1)
        jinja, decree = {"part.j2": "{% if true %}\np\n{% endif %}\nq\n"}, {"part.tmpl": "{{if true}}\np\n{{end}}\nq\n"}
        names = [f"t{n}" for n in range(40)]
        for name in names:
            jinja[f"{name}.j2"], decree[f"{name}.tmpl"] = ("".join(side) for side in zip(*random_layout(rng), strict=True))
        self.compare(jinja, decree, names, {"app": {"x": 1}})

    def test_only_the_section_with_the_option_drops_line_breaks(self):
        site = SiteFolder(self, "{{if true}}\na\n{{end}}\n", section="[file b]\nsrc = t\ndest = /etc/b\ntrim_blocks = yes")
        self.assertEqual(site.text(), "\na\n\n")
        self.assertEqual((site.out / "etc/b").read_text(), "a\n")


if __name__ == "__main__":
    unittest.main()
