"""What the tests of stops share: services of a single file, secrets, and checkouts of git."""

import pathlib
import subprocess

from site_folder import write_files

STOPPED = 1
PASSWORD = "correct-horse-battery"
PRIVATE_KEY = "-----BEGIN PRIVATE KEY-----\n{}-----END PRIVATE KEY-----\n"


def service(lab, name, template, options="", dest=None):
    dest = dest or f"{lab.folder}/{{{{.host}}}}/{name}"
    return {f"web/conf.d/{name}.conf": f"[service]\nreload = true\n[file main]\nsrc = {name}\ndest = {dest}\n{options}",
            f"web/templates/{name}": template}


def secrets(lab, text):
    """Returns the words for an apply."""
    write_files(lab.site.parent, {"secrets.yaml": text})
    return "--secrets", f"{lab.folder}/secrets.yaml"


def install(host, name, text="of the package\n"):
    """A file that each user can read."""
    path = pathlib.Path(host.dir, name)
    path.write_text(text, encoding="utf-8")
    path.chmod(0o644)
    return path


def git(directory, *words):
    subprocess.run(["git", "-C", directory, "-c", "user.name=Ann", "-c", "user.email=ann@example.org", "-c", "init.defaultBranch=main",
                    *words], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def commit(directory, files):
    write_files(pathlib.Path(directory), files)
    git(directory, "add", "-A")
    git(directory, "commit", "-m", "a change")


def commit_rewritten(site):
    """Commits a site whose directory is made anew for each version. All its users have then seen each other's work."""
    if not pathlib.Path(f"{site}.git").exists():
        git(site, "init", f"--separate-git-dir={site}.git")
    write_files(site, {".git": f"gitdir: {site}.git\n"})
    git(site, "add", "-A")
    git(site, "commit", "--allow-empty", "-m", "a change")
