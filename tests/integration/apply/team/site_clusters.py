"""One directory for staging and production: names of clusters, logins side by side, and the guide's workflow."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import textwrap
import unittest

import machine
from cluster import environment, program
from site_folder import write_files
from site_lab import LIMIT_S, SiteLab

GUIDE = pathlib.Path(__file__).parents[4] / "docs/guides/staging.md"
CONF = "clusters = staging, production\n"
COMMIT = "git add site && git -c user.name=ci -c user.email=ci@example.org commit -qm "


def job(heading):
    """The first block of commands below a heading of the guide."""
    return textwrap.dedent(re.search(r"(^    .*\n)+", GUIDE.read_text().partition(f"## {heading}\n")[2], re.M)[0])


class Laptop(unittest.TestCase):
    def setUp(self):
        self.staging = self.enterContext(SiteLab())
        self.home = pathlib.Path(self.staging.folder)
        self.write = self.staging.write

    def sh(self, script, code=0, within=(), **variables):
        path = f"{os.path.dirname(program('decree'))}:{os.environ['PATH']}"
        done = subprocess.run([*within, "sh", "-ec", script], cwd=self.home, text=True, check=False, timeout=LIMIT_S,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=environment(HOME=str(self.home), PATH=path, DECREE_CONFIG_FILE="/dev/null", **variables))
        self.assertEqual(done.returncode, code, done.stdout)
        return re.sub(r"(?m)^cluster: .*\n", "", done.stdout)  # from standard error, with several logins

    def token(self, lab, name="ann", roles=("root",)):
        lab.store.attempt("user", "add", name, "--no-password")
        for role in roles:
            lab.root("user", "grant-role", name, role)
        return lab.store.token("--for", name)


class TwoClusters(Laptop):
    def setUp(self):
        super().setUp()
        self.production = self.enterContext(SiteLab())
        self.labs = {"staging": self.staging, "production": self.production}
        for name, lab in self.labs.items():
            lab.root("site", "cluster", name)
        self.write({"site.conf": CONF, "clusters/staging.yaml": "web: {a: test}\n",
                    "clusters/production.yaml": "web: {a: real}\n"})

    def log_in(self):
        for name, lab in self.labs.items():
            self.assertIn(f"--to {name}", self.sh(f"decree login {self.token(lab)}"))

    def start_hosts(self):
        """Both hosts write below the same folder, since they share a service."""
        self.staging.join("s1")
        self.production.join("p1")
        (self.home / "p1").mkdir()

    @machine.needs("mounts")
    @unittest.skipUnless(all(map(shutil.which, ("nginx", "age", "git", "openssl"))), "needs nginx, age, git and openssl")
    def test_the_workflow_of_the_guide_gives_each_cluster_its_values(self):
        def pull_request(code):
            mounts = "for d in /etc/nginx /var/lib/nginx /var/log/nginx; do mount -t tmpfs none $d; done\n"
            self.sh("rm -rf rendered")
            return self.sh(mounts + job("Run its checks"), code, ("unshare", "--mount"))

        nginx = ("pid /etc/nginx/pid; events {}\nhttp { server { listen unix:/etc/nginx/socket ssl;\n"
                 'ssl_certificate shop.pem; ssl_certificate_key shop.pem;\n%s {{value "/web/a"}};\n} }\n')
        self.start_hosts()
        self.write({"site.conf": CONF + "secret = /tls/\n", "web/conf.d/app.conf": self.staging.service("app", "/web, /tls"),
                    "web/templates/app": '{{value "/web/a"}} {{value "/tls/shop"}}',
                    "lb/conf.d/nginx.conf": "[service]\n[file main]\nsrc = main\ndest = /etc/nginx/nginx.conf\nkeys = /web\n"
                                            "[file key]\nsrc = key\ndest = /etc/nginx/shop.pem\nkeys = /tls\n",
                    "lb/templates/key": '{{value "/tls/shop"}}', "lb/templates/main": nginx % "root"})
        self.sh(f"git init -q; {COMMIT} first; age-keygen -o ci.key; mkdir secrets")
        self.write({"lb/templates/main": nginx % "server_nmae"})
        self.assertIn("unknown directive", pull_request(1))
        self.write({"lb/templates/main": nginx % '{{value "/web/directive"}}'})
        self.assertRegex(pull_request(2), r"(?m)^\S+:\d+:")
        self.write({"lb/templates/main": nginx % "server_name"})
        pull_request(0)
        self.sh(COMMIT + "second")
        for name, lab in self.labs.items():
            self.sh(f"echo 'tls: {{shop: key-of-{name}}}' | age -e -i ci.key -o secrets/{name}.yaml.age")
            login = self.sh(f"decree login {self.token(lab)} --print").split()[-1]
            self.assertIn(f"Cluster: {name}", self.sh(job("Deploy after the merge"), CLUSTER=name, DECREE_LOGIN=login))
        self.assertEqual(self.sh("cat s1/app; echo; cat p1/app"), "test key-of-staging\nreal key-of-production")
        create, compare = re.findall(r"(?m)^    decree (.*)", GUIDE.read_text().partition("## Check a pull request")[2])[:2]
        self.write({"web/templates/app": '{{value "/web/a"}}! {{value "/tls/shop"}}'})
        self.assertIn("+real! (secret)", self.sh(f"decree {compare}", DECREE_LOGIN=self.production.root(*create.split()).strip()))

    def test_a_wrong_target_is_refused_before_any_host_runs_a_command(self):
        self.start_hosts()
        self.log_in()
        self.write({"web/conf.d/app.conf": self.staging.service("app").replace("check = ", f"check = touch {self.home}/ran; ")})
        login = self.sh(f"decree login {self.token(self.production, 'ci')} --print").split()[-1]
        self.assertIn("is production, not staging", self.sh("decree apply site -y --to staging", 2, DECREE_LOGIN=login))
        self.assertIn("is production, not staging", self.production.run("put", "/a", "b", "--to", "staging", code=2))
        self.assertIn("Add --to NAME", self.sh("decree apply site -y", 2))
        self.assertIn("not a valid name for a cluster", self.sh("decree apply site -y --to ''", 2))
        self.assertIn("only for production, staging", self.sh("decree apply site -y --to prod", 2))
        self.sh("cp -R site other; rm -r other/clusters other/site.conf")
        for command in "plan other", "apply other -y --to production":
            self.assertIn("only sites that list it", self.sh(f"rm -f other/site.conf; decree {command}", 2))
            self.assertIn("only for mail", self.sh(f"echo clusters = mail >other/site.conf; decree {command}", 2))
        self.production.root("site", "cluster", "--remove")
        self.assertIn("has no name", self.sh("decree plan other", 2))
        self.assertFalse((self.home / "ran").exists())
        self.sh("decree apply site -y", DECREE_TO="staging")
        self.assertTrue((self.home / "ran").exists())

    def test_logins_lie_side_by_side_and_follow_new_names(self):
        self.log_in()
        expired = self.token(self.staging)
        self.staging.root("ca", "rotate")
        self.sh(f"decree login {expired}", 4)
        self.assertEqual(self.sh("decree site cluster"), "production\n")
        self.log_in()
        self.assertEqual(len(list(self.home.glob(".config/**/own.key"))), 2)
        self.assertEqual(self.sh(f"decree site cluster --endpoints {self.staging.store.url}"), "staging\n")
        self.assertIn("Cluster: staging", self.sh("decree status --to staging"))
        self.assertEqual(self.sh("decree lock a --to staging -- decree site cluster"), "staging\n")
        self.staging.root("site", "cluster", "production")
        self.production.root("site", "cluster", "retired")
        status = json.loads(self.sh("decree --to production status -o json"))[0]
        self.assertEqual((status["cluster"], status["endpoint"]), ("production", self.staging.store.url))
        self.staging.store.stop()
        self.sh("decree get /a --to production", 3)

    def test_a_login_in_the_home_works_beside_xdg_config_home(self):
        self.sh(f"decree login {self.token(self.staging, roles=())}; rm .config/decree/*.cluster")
        said = self.sh(f"decree login {self.token(self.production)}; decree site cluster; decree site cluster --to staging",
                       XDG_CONFIG_HOME=f"{self.home}/xdg")
        self.assertIn("xdg/decree/credentials/own.key", said)
        self.assertEqual(said.split()[-2:], ["production", "staging"])

    def test_logins_with_passwords_lie_side_by_side(self):
        for lab in [*self.labs.values()] * 2:
            lab.store.attempt("user", "add", "bob:secret")
            self.sh(f"decree login bob:secret --endpoints {lab.store.url} --cacert {lab.store.file('ca.crt')}")
        self.assertEqual(len(list(self.home.glob(".config/**/login"))), 2)
        for name in self.labs:
            self.assertEqual(self.sh("decree site cluster", DECREE_TO=name), name + "\n")


class OneCluster(Laptop):
    def test_a_group_may_be_named_clusters(self):
        lab = self.staging
        self.sh("mv site/web site/clusters")
        self.write({"clusters/values.yaml": "web: {a: group}\n", "clusters/notes.yaml": "[", "clusters/list.json": "["})
        lab.join("a", groups="clusters")
        self.sh("decree check site --strict")
        self.assertIn("notes.yaml is not part of the site", lab.apply())
        self.assertEqual(lab.files(), ["v1 group"])

    def test_the_values_of_a_cluster_lie_between_the_site_and_its_groups(self):
        self.write({"site.conf": "\ufeff" + CONF.replace("\n", "\r\n"), "web/templates/app": '{{toJson (value "/web")}}',
                    "defaults.d/web.yaml": "web: {d: 0, e: 0}\n", "web/values.yaml": "web: {g: 3}\n",
                    "values.yaml": "web: {l: [1, 2, 3], m: {x: 1, z: 1}, g: 1, t: {a: 1}, b: true}\n",
                    "clusters/staging.yaml": "web: {l: [9], m: {z: 2}, g: 2, d: 2, t: text, b: 'true'}\n"})
        said = self.sh(f"decree render site --to staging --host a --group web --out out >log; cat out{self.home}/a/app")
        self.assertEqual(json.loads(said), {"l": [9], "m": {"x": 1, "z": 2}, "g": 3, "d": 2, "e": 0, "t": "text", "b": "true"})

    def test_the_check_covers_each_cluster(self):
        self.write({"site.conf": CONF + "secret = /tls/\n", "web/templates/app": '{{value "/web/port"}}',
                    "clusters/staging.yaml": "web: {port: 1}\n"})
        said = self.sh("echo 'tls: {key: x}' | decree check site --secrets -", 2, DECREE_TO="staging")
        self.assertRegex(said, r"/web/port; .* \(in production\)")
        self.sh("decree check site --strict --to staging")
        for name, remedy in ("prod.yaml", "lists no cluster prod"), ("production.yml", "rename it"):
            self.assertIn(remedy, self.sh(f"touch site/clusters/{name}; decree check site", 2))
        for line in "clusters =", "clusters = a, a", "clusters = a/b", "clusters = values", CONF * 2:
            self.write({"site.conf": line})
            self.assertIn("site.conf:", self.sh("decree check site", 2))

    def test_a_version_has_only_its_own_values_and_reverts_ignore_the_name(self):
        lab = self.staging
        lab.join("a")
        lab.apply()
        deployer = lab.login("ci", "_deploy")
        self.assertIn("only root", lab.run("site", "cluster", "mine", user=deployer, code=4))
        lab.root("site", "cluster", "staging")
        self.write({"site.conf": CONF, "clusters/staging.yaml": "web: {a: test}\n"})
        lab.apply("--to", "staging")
        self.write({"clusters/production.yaml": "web: {a: real}\n"})
        lab.apply("--to", "staging")
        lab.run("site", "diff", str(lab.site))
        self.assertEqual(lab.versions(), [2, 1])
        lab.root("site", "cluster", "renamed")
        for version, text in ("1", "v1 one"), ("2", "v1 test"):
            lab.run("rollback", version)
            self.assertEqual(lab.files(), [text])

    @unittest.skipUnless(shutil.which("git"), "needs git")
    def test_the_log_names_uncommitted_changes_and_cuts_a_long_message(self):
        lab = self.staging
        self.sh(f"git init -q; {COMMIT} first; touch site/notes.txt")
        lab.apply("-m", "x" + "ä" * 300)
        self.assertIn("x" + "ä" * 99 + "…", lab.root("site", "log", "1"))
        self.assertNotIn("with changes", lab.root("status"))
        for files in {"values.d/new.yaml": "b: 1\n"}, {"values.yaml": "web: {a: two}\n"}:
            write_files(lab.site, files)
            lab.apply()
            self.assertIn("with changes", lab.root("status"))
            self.sh(COMMIT + "next")

    def test_the_log_names_an_uncommitted_link(self):
        self.write({"web/conf.d/t.conf": f"[tree t]\nsrc = t\ndest = {self.home}/t\n", "web/files/t/a": "1"})
        self.sh(f"git init -q; {COMMIT} first; ln -s a site/web/files/t/b")
        self.staging.apply()
        self.assertIn("with changes", self.staging.root("status"))

    def test_the_diff_names_a_service_that_needs_new_permissions(self):
        self.sh("cp -R site old")
        for keys, is_new in ("/web/a", False), ("/web, /db", True):
            self.write({"web/conf.d/app.conf": self.staging.service("app", keys)})
            self.assertEqual("root must apply" in self.sh("decree site diff old site --rendered || test $? = 1"), is_new)
