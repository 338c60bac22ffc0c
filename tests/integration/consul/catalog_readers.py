"""`plan --diff` and `why` for a service that reads the catalog, with authentication."""

import pathlib

from cluster import decree, environment, until
from plan_lab import OPEN, Case
from secure_lab import LIMIT_S, Agent, Lab


class Rights(Case):
    def test_a_writer_of_its_keys_sees_diffs_and_output(self):
        def ann(*words):
            return decree(*words, env=environment(HOME=lab.folder, XDG_CONFIG_HOME=lab.folder))

        def grant(right, prefix):
            m.root("role", "grant-permission", "ann", right, "--prefix", prefix)

        with Lab() as lab:
            m, = lab.found()
            m.root("put", "/web/a", "1")
            m.root("put", "_decree/catalog/services/app/n/1", '{"service":"app","address":"backend","leased":true}')
            web1 = Agent(lab, "web1")
            pathlib.Path(web1.dir, "templates/a").write_text(
                '{{getv "/web/a"}} {{range service "app"}}{{.Address}}{{end}}\n', encoding="ascii")
            with open(f"{web1.dir}/conf.d/a.conf", "a", encoding="ascii") as f:
                f.write(f"[service]\nreload = awk '/bad/ {{ print; exit 1 }}' {web1.dir}/a\n")
            web1.start("--join", m.token("--agent", "--read", "/web/"))
            until(LIMIT_S, "it is ok", lambda: "1 host, 1 ok" in m.attempt("hosts").stdout)
            m.root("user", "add", "ann", "--no-password")
            m.root("role", "add", "ann")
            m.root("user", "grant-role", "ann", "ann")
            self.says(ann("login", m.token("--for", "ann")), 0)
            grant("readwrite", "/web/")
            grant("write", OPEN)
            grant("read", "_decree/")
            with self.subTest("plan"):
                self.says(ann("plan", "put", "/web/a", "2", "--diff=web1"), 0, r"\+2 backend")
            self.says(m.attempt("put", "/web/a", "bad", "--wait"), 6)
            for user in m.attempt, ann:
                self.says(user("why"), 0, "bad backend")
