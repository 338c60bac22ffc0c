"""A team around a repository: people with a login and a directory of their own, and jobs that get a new directory for each run.
They type lines of shell, which may use the functions in HABITS."""

import itertools
import os
import pathlib
import re
import subprocess

from cluster import TOP, environment, program
from site_folder import write_files

HABITS = """
limit() { sed -i "s/limit: .*/limit: $1/" site/values.yaml; }
port() { sed -i "s/port: .*/port: $1/" site/values.yaml; }
motd() { echo "$1" >site/web/templates/motd; }
commit() { git add -A; git commit -q --allow-empty -m "${1:-a change}"; }
publish() { commit; git push -q; }
pull() { git pull -q --rebase; }
apply() { decree apply --yes "$@"; }
rollback() { decree rollback --yes "$@"; }
"""
SHOP = {"site.conf": "", "values.yaml": "shop:\n  limit: 100\n  port: 80\n",
        "web/conf.d/shop.conf": "[service]\nreload = true\n[file main]\nsrc = shop\ndest = /etc/shop\n",
        "web/templates/shop": 'limit = {{value "/shop/limit"}}\nport = {{value "/shop/port"}}\n',
        "web/conf.d/motd.conf": "[file main]\nsrc = motd\ndest = /etc/motd\n", "web/templates/motd": "hello\n"}
GIT_CONFIG = "[user]\nname = Ann\nemail = ann@example.org\n[init]\ndefaultBranch = main\n[protocol \"file\"]\nallow = always\n"
# Runs on this machine what the script for macOS wants to run on a server. The server has no git.
STAND_INS = {"mac/ssh": '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done\nshift 2\nexec env -u CI -u DECREE_LOGIN PATH="$SERVER_PATH" sh -c "$*"\n',
             "server/git": "#!/bin/sh\nexit 127\n"}


class Team:
    """The site is the directory `site` of the repository `origin`."""

    def __init__(self, lab, site=None):
        self.lab, self.top = lab, pathlib.Path(lab.folder, "team")
        self.seconds, self.runs = itertools.count(1_800_000_000), itertools.count(1)
        write_files(self.top, {"gitconfig": GIT_CONFIG, **STAND_INS})
        for name in STAND_INS:
            (self.top / name).chmod(0o755)
        (self.top / "mac/decree").symlink_to(f"{TOP}/packaging/macos/decree")
        write_files(self.top / "first/site", site or SHOP)
        self.path = f"{os.path.dirname(program('decree'))}:{os.environ['PATH']}"
        self.as_root = {"DECREE_ENDPOINTS": f"unix://{lab.store.data_dir}/agent.sock"}
        Workplace(self, self.top / "first", {})("git init -q --bare ../origin; git init -q; commit; git push -q ../origin main")

    def token(self, name, *words):
        return re.search(r"decree-\w+-\S+", self.lab.root("token", "create", "--for", name, "--role", "root", *words)).group()

    def directory(self, name, variables, has_git=True):
        place = Workplace(self, self.top / name, {"HOME": f"{self.top}/{name}.home", **variables})
        place.path.mkdir()
        place("git clone -q ../origin ." if has_git else "cp -r ../first/site .")
        return place

    def person(self, name, has_git=True, is_root=False):
        place = self.directory(name, self.as_root if is_root else {}, has_git)
        if not is_root:
            place(f"decree login {self.token(name)}")
        return place

    def mac(self, name):
        place = self.directory(f"{name}-mac", {"PATH": f"{self.top}/mac:{self.path}", "SERVER_PATH": f"{self.top}/server:{self.path}"})
        place(f"decree login {self.token(name)} --ssh server")
        return place

    def job(self, clone="--depth=1", is_root=False, first=":"):
        return Job(self, {"CI": "true", **self.as_root} if is_root else {"DECREE_LOGIN": self.token("ci", "--print")}, clone, first)


class Workplace:
    def __init__(self, team, path, variables):
        self.team, self.path, self.variables = team, path, variables

    def tries(self, line):
        """Each line has a later time for its commits than the line before it."""
        usual = {"PATH": self.team.path, "GIT_CONFIG_GLOBAL": f"{self.team.top}/gitconfig", "GIT_CONFIG_NOSYSTEM": "1",
                 "GIT_COMMITTER_DATE": f"@{next(self.team.seconds)} +0000"}
        return subprocess.run(["sh", "-ec", HABITS + line], cwd=self.path, env=environment(**usual | self.variables), timeout=120,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)

    def __call__(self, line="apply", code=0):
        done = self.tries(line)
        assert done.returncode == code, f"{self.path.name}: '{line}' exits with {done.returncode}\n{done.stdout}"
        return done.stdout

    def stops(self, line, cause):
        """The line ends in an apply, which stops for this cause and writes no version."""
        told = self(line, code=1)
        assert re.search(rf"(?s)This stops the apply:.*{cause}.*Nothing is written", told), told
        return told


class Job(Workplace):
    """$RUN is the number of the run."""

    def __init__(self, team, variables, clone, first):
        super().__init__(team, team.top, {"HOME": "/nonexistent", **variables})
        self.clone, self.first = clone, first

    def tries(self, line):
        return super().tries(f"RUN={next(self.team.runs)}; git clone -q {self.clone} file://$PWD/origin job$RUN; cd job$RUN; {self.first}; {line}")
