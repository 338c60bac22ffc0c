#!/usr/bin/env python3
"""Lets the programs of a release store each kind of data that they know, and saves the result in
fixtures/NAME.tar.xz. Run it as root, once for each release. The keys in a fixture protect nothing.

    make_fixture.py NAME DIRECTORY-OF-THE-PROGRAMS

NAME is the release, such as 0.8.0. With the ending -signed the site is signed, and with -etcd it lies in etcd."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "lib"))

from cluster import end_process, etcdctl, free_ports, program, until
from signed_lab import make_key
from site_folder import write_files
from site_lab import LIMIT_S
from sshd_lab import listens
from stored_lab import KEPT, ORIGINALS, SET, StoredAgent, StoredLab

DRAINED_SERVICE = "[service]\nreload = true\nverify = true\ndrain = 100ms\n[file shop]\nsrc = shop\ndest = %s\nkeys = /granted\n"
UNITS = "[unit a.service]\ncopy = a.service\n[job tick]\non = daily\nrun = true\n"


def store_keys(lab, facts):
    """Snapshots, a log behind them, history and a lease."""
    with lab.store.client() as client:
        facts["lease"] = client.call("/v3/lease/grant", {"TTL": 3600})["ID"]
        facts["early"] = client.put("/leased", "kept", lease=facts["lease"])["header"]["revision"]
        for i in range(50):
            client.put(f"/k/{i % 20}", bytes([5 * i]) * i)
    facts["early_keys"] = lab.store.contents(revision=facts["early"])["kvs"]


def store_users(lab):
    for line in "user add reader:sesame", "role add reads", "role grant-permission reads read --prefix /k/", "user grant-role reader reads":
        lab.run(*line.split())


def store_local_service(lab):
    agent = StoredAgent(lab, "local")
    file, reload = f"src = a\ndest = {agent.dir}/etc/a\nkeys = /local\n", f"reload = sh -c 'echo >>{agent.dir}/etc.reloads'\n"
    service = f"[service]\n{reload}[file a]\n{file}" if lab.has("0.1.0") else f"[template]\n{file}{reload}"
    write_files(lab.path("local"), {"templates/a": '{{getv "/local/a"}}', "conf.d/a.conf": service})
    lab.run("put", "/local/a", "one")
    lab.start_agent(agent, *(("--join", lab.store.token("--agent", "--read", "/local/")) if lab.is_secure else ()))
    lab.await_text("local/etc.reloads", "\n")


def join(lab, name, *words):
    agent = StoredAgent(lab, name)
    if lab.kind == "etcd":
        lab.path(name, "password").write_text(lab.run("hosts", "add", name))
        lab.run("group", "add", "web", name)
        lab.start_agent(agent, "--services-from-store", *words)
    else:
        printed = lab.run("token", "create", "--agent", "--group", "web").split()
        agent.start("--services-from-store", *words, "--join", printed[printed.index("--join") + 1])
    lab.await_reports([name])
    return agent


def store_versions(lab):
    """Version 2 takes the originals over, 3 keeps a file, and 4 replaces a secret and overwrites an edit."""
    conf = "secret = /web/key\n" + ("large_files = yes\n" if lab.has("0.3.0") and lab.kind != "etcd" else "")
    if lab.has("0.9.0"):
        conf += "remove_files = no\n"
    if lab.kind == "signed":
        lab.run("site", "cluster", "production")
        lab.write({"signers": make_key(lab.path("ann"))})
        conf += "clusters = production\n"
    if lab.has("0.4.0"):
        lab.write({"idle/conf.d/units.conf": UNITS, "idle/files/a.service": "[Service]\nExecStart=/bin/true\n"})
    flags = '{{value "/web/flags" | toJson}}' if lab.has("0.2.0") else ""
    lab.write({"site.conf": conf, "web/templates/entry": "{{getv .key}}", "web/templates/app": "by decree",
               "web/templates/base": '{{getv "/web/a"}} {{getv "/web/key"}} ' + flags})
    write_files(lab.path("h1/etc"), ORIGINALS)
    for sections in "", SET + KEPT, SET:
        lab.write_site(sections, "one", a=1, b=1, c=1)
        lab.apply_with("first-secret")
    if lab.has("0.4.0"):
        lab.path("h1/etc/a").write_text("hotfix")
    if lab.has("0.8.0") and lab.kind != "signed":
        lab.run("put", "/web/set/c", "standing", "--wait")
    lab.write_site(SET, "one", a=2, b=1, c=1)
    lab.apply_with("second-secret", *["--repair"] * lab.has("0.9.0"))


def store_unfinished_turn(lab, agent):
    """The agent dies while it has the files of a version that is never stored."""
    lab.write_site(SET, "unfinished", a=2, b=1, c=1, d=1)
    lab.run("pause", "h1", "-m", "for a moment")
    process = lab.apply_up_to_gate("--secrets", lab.path("secrets.yaml"))
    agent.process.kill()
    process.terminate()
    process.wait(LIMIT_S)
    until(2 * LIMIT_S, "the apply has ended", lambda: lab.value("_decree/plan/open") is None, 0.2)
    assert "unfinished" in lab.path(agent.name, "etc.base").read_text()
    lab.run("unpause", "h1")


def store_maintenance(lab):
    """One host is drained for a pause, and another has just ordered its shutdown. The third keeps serving."""
    lab.run("hosts", "grant", "--group", "web", "/granted/")
    for name in "drained", "rebooting", "serving":
        write_files(lab.path(name), {"templates/shop": "open", "conf.d/shop.conf": DRAINED_SERVICE % lab.path(name, "shop")})
        join(lab, name, *lab.drain_flags(name))
        lab.await_text(f"{name}/etc.base", lab.path("h1/etc.base").read_text())
    until(LIMIT_S, "all are well", lambda: lab.attempt("get", "--prefix", "_decree/turns/granted/.drains/").stdout.count("pools") == 3)
    lab.run("pause", "drained", "--drain", "-m", "a stored drain")
    lab.run_reboot("rebooting", "--yes", "-m", "a stored reboot")


def store_site(lab):
    join(lab, "h1")
    paused = join(lab, "paused") if lab.has("0.3.0") else None
    killed = join(lab, "killed") if lab.has("0.3.0") else None
    store_versions(lab)
    if paused:
        lab.run("pause", "paused", "-m", "a stored reason")
        store_unfinished_turn(lab, killed)
    if lab.has("0.10.0") and not lab.kind:
        store_maintenance(lab)


def start_sshd(lab):
    """Returns a PATH whose ssh reaches this machine under each name."""
    top, port = pathlib.Path(lab.cleanups.enter_context(tempfile.TemporaryDirectory())), free_ports(1)[0]
    make_key(top / "key")
    write_files(top, {
        "decree.conf": f"name = m1\nlisten-client-urls = {lab.store.url}\n",
        "sshd_config": f"ListenAddress 127.0.0.1:{port}\nHostKey {top}/key\nAuthorizedKeysFile {top}/key.pub\nStrictModes no\n"
                       f"PidFile none\nSetEnv PATH={os.environ['DECREE_BIN']}:/usr/bin DECREE_CONFIG_FILE={top}/decree.conf\n",
        "ssh": f'#!/bin/sh\nexec /usr/bin/ssh -F /dev/null -o HostName=127.0.0.1 -p {port} -i {top}/key '
               f'-o UserKnownHostsFile={top}/known -o StrictHostKeyChecking=accept-new "$@"\n'})
    (top / "ssh").chmod(0o755)
    os.makedirs("/run/sshd", exist_ok=True)
    lab.cleanups.callback(end_process, subprocess.Popen(["/usr/sbin/sshd", "-D", "-f", top / "sshd_config"]))
    until(LIMIT_S, "sshd listens", lambda: listens(port))
    return f"{top}:{os.environ['PATH']}"


def store_logins(lab):
    """The home `direct` has a plain login, and `tunnel` has a login through SSH."""
    def log_in(home, *words, **variables):
        lab.path(home).mkdir()
        lab.run("user", "add", home, "--no-password")
        lab.run("user", "grant-role", home, "reads")
        environment = lab.command_environment(HOME=str(lab.path(home)), DECREE_ENDPOINTS="", NO_PROXY="*", **variables)
        lab.run("login", lab.store.token("--for", home), *words, env=environment)

    log_in("direct")
    if lab.has("0.6.0"):
        log_in("tunnel", "--ssh", "stored-gateway", PATH=start_sshd(lab))


def store_catalog_and_job(lab):
    subprocess.run([program("decree"), "once", "nightly", "--every", "24h", "--", "true"], env=lab.command_environment(), check=True)
    process = lab.cleanups.enter_context(subprocess.Popen(
        [program("decree"), "announce", "shop", "--port", "80", "--address", "127.0.0.9"], env=lab.command_environment()))
    until(LIMIT_S, "the instance is listed", lambda: "127.0.0.9" in lab.attempt("catalog", "shop").stdout)
    process.kill()


def store_backups(lab, facts):
    if lab.has("0.1.1"):
        facts["versions"] = lab.versions()
    lab.run("snapshot", "save", str(lab.path("snapshot")))
    facts["revision"] = lab.store.contents()["header"]["revision"]
    facts["keys"] = lab.store.contents(revision=facts["revision"])["kvs"]
    if lab.has("0.2.0"):
        lab.path("decree.conf").write_text(f"name = m1\ndata-dir = {lab.store.data_dir}\nbackup-dir = {lab.folder}/backups\n")
        variables = lab.command_environment(DECREE_CONFIG_FILE=str(lab.path("decree.conf")))
        facts["backup"] = json.loads(lab.run("backup", "save", "-o", "json", env=variables))["file"]


def fill_etcd(lab):
    lab.run("auth", "enable", stdin=None, input="sesame\n")
    lab.run("site", "enable", "--yes")
    store_site(lab)


def fill_store(lab, facts):
    store_keys(lab, facts)
    store_local_service(lab)
    if lab.is_secure:
        store_users(lab)
    if lab.has("0.1.1"):
        store_site(lab)
        store_catalog_and_job(lab)
    if lab.has("0.4.0"):
        store_logins(lab)


def main(name, programs):
    os.environ["DECREE_BIN"] = os.path.abspath(programs)
    os.umask(0o022)
    with StoredLab(name) as lab:
        facts = {}
        lab.start_store(*["--secure"] * lab.is_secure)
        if lab.kind == "etcd":
            fill_etcd(lab)
        else:
            fill_store(lab, facts)
        for agent in lab.agents:
            agent.stop()
        if lab.kind == "etcd":
            etcdctl(lab.store.url, *lab.store.login, "snapshot", "save", lab.path("snapshot")).check_returncode()
            lab.members[0].stop()
            subprocess.run(["rm", "-r", lab.members[0].data_dir], check=True)
        else:
            store_backups(lab, facts)
            lab.store.kill9()
        lab.pack(facts)


if __name__ == "__main__":
    main(*sys.argv[1:])
