"""An apply costs what it changes: large_files, very many values, and many groups."""

import base64
import contextlib
import http.client
import json
import pathlib
import random
import re
import ssl
import unittest

import machine
from backups_lab import await_states, restore, save
from cluster import until
from secure_lab import flags
from site_lab import LIMIT_S, REFUSED, SiteLab

OPTION = {"site.conf": "large_files = yes\n"}
MIB = 1 << 20


def pages(n, size, seed=0):
    return {f"web/files/www/{i}": random.Random(1000 * seed + i).randbytes(size) for i in range(n)}


class Large(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.write({"web/conf.d/www.conf": f"[tree t]\nsrc = www\ndest = {self.lab.folder}/{{{{.host}}}}/www\n", **pages(1, 10)})

    def ask(self, credentials, path, request=None):
        """Returns the body, also of a refusal."""
        tls = ssl.create_default_context(cafile=f"{credentials}/ca.crt")
        tls.load_cert_chain(f"{credentials}/own.crt", f"{credentials}/own.key")
        member = self.lab.store
        with contextlib.closing(http.client.HTTPSConnection(member.host, member.client_port, context=tls, timeout=LIMIT_S)) as c:
            with contextlib.suppress(ConnectionError, ssl.SSLError):  # a refusal may come before the request's end
                c.request("POST" if request else "GET", path, request and json.dumps(request))
                return c.getresponse().read().decode()
        return '{"error": "closed"}'

    def metrics(self):
        text = self.lab.metrics()
        return {name: float(value) for name, value in re.findall(r"^([^#\s]\S*) (\S+)$", text, re.M)}

    def cost_of(self, action):
        before = self.metrics()
        action()
        return {name: value - before.get(name, 0) for name, value in self.metrics().items()}

    def sent_bytes(self, action):
        return self.cost_of(action)["etcd_network_client_grpc_sent_bytes_total"]

    def pieces(self):
        """The keys of the stored and the proposed pieces, apart from small ones."""
        found = json.loads(self.lab.root("get", "--prefix", "_decree/site/", "-o", "json"))["kvs"]
        keys = [base64.b64decode(kv["key"]).decode() for kv in found if len(kv.get("value", "")) > 2000]
        return {key for key in keys if re.search(r"/pieces?/", key)}

    def assert_hosts_have(self, files):
        for agent in self.lab.agents:
            found = {f"web/files/www/{p.name}": p.read_bytes() for p in pathlib.Path(agent.dir, "www").iterdir()}
            self.assertTrue(found == files, agent.name)

    @machine.needs("trials")
    def test_unchanged_files_are_neither_stored_nor_sent_again(self):
        lab, files = self.lab, {**pages(200, 3000), "web/files/www/big": random.Random(1).randbytes(2 * MIB)}
        a, _ = lab.join("a", "b")
        lab.write(files)
        self.assertIn("With large_files = yes", lab.apply("--strict"))
        lab.write(OPTION)
        self.assertNotIn("downgrade", lab.apply("--strict"))
        stored = self.pieces()
        a.stop()
        a.start("--services-from-store")
        until(LIMIT_S, "the host is back", lambda: lab.store.attempt("hosts").returncode == 0, 0.1)
        lab.write({"web/templates/app": "v2\n"})
        self.assertLess(self.sent_bytes(lambda: self.assertNotIn("large_files", lab.apply("--strict"))), 200_000)
        self.assertEqual((lab.files(), self.pieces()), (["v2"] * 2, stored))
        self.assert_hosts_have(files)

    @machine.needs("trials")
    def test_a_host_fetches_a_new_file_once(self):
        lab = self.lab
        lab.join("a")
        lab.write(OPTION)
        lab.apply()
        lab.write({**pages(1, 2 * MIB), "web/templates/app": "deadly\n"})

        def three_applies():
            lab.apply("--dry-run")
            lab.apply(code=REFUSED)
            lab.write({"web/templates/app": "good\n"})
            lab.apply("--strict")

        self.assertLess(self.sent_bytes(three_applies), 3 * MIB)
        self.assert_hosts_have(pages(1, 2 * MIB))

    @machine.needs("trials")
    def test_versions_of_both_kinds_are_compared_exported_and_reverted_to(self):
        lab = self.lab
        lab.join("a")
        versions = [pages(3, 100_000, seed) for seed in range(4)]
        for files, word in zip(versions, ("no", "yes", "yes", "no")):
            lab.write({**files, "site.conf": f"large_files = {word}\n", "web/values.yaml": f"web/pad: {'x' * 40000}\n"})
            lab.apply("--strict")
        self.assertIn("web/files/www/1", lab.run("site", "diff", "1", "2", code=1))
        lab.run("site", "export", f"{lab.folder}/out", "3")
        self.assertEqual(pathlib.Path(lab.folder, "out/web/files/www/2").read_bytes(), versions[2]["web/files/www/2"])
        self.assertEqual(pathlib.Path(lab.folder, "out/web/values.yaml").read_text(), (lab.site / "web/values.yaml").read_text())
        for number in 2, 1, 3:
            lab.run("rollback", str(number), "--strict")
            self.assert_hosts_have(versions[number - 1])
        lab.join("late")
        until(LIMIT_S, "the new host is ok", lambda: "2 of 2" in lab.store.attempt("hosts", "late").stdout, 0.1)
        self.assert_hosts_have(versions[2])

    def test_a_backup_has_the_files_of_all_kept_versions(self):
        lab = self.lab
        lab.join("a")
        for seed in 0, 1:
            lab.write({**OPTION, **pages(2, 100_000, seed)})
            lab.apply()
        restore(lab.store, save(lab.store))
        lab.join("late")
        await_states(lab.store, a="ok", late="ok")  # a silent host shows its services as they were in the backup
        until(LIMIT_S, "both hosts have their services", lambda: lab.store.attempt("hosts").stdout.count("2 of 2 ok") == 2, 0.1)
        self.assert_hosts_have(pages(2, 100_000, 1))
        lab.run("rollback", "1")
        self.assert_hosts_have(pages(2, 100_000, 0))

    def test_only_its_group_reads_a_file(self):
        lab = self.lab
        (web,), (db,) = lab.join("a"), lab.join("d", groups="db")
        lab.write({**OPTION, **pages(1, 100_000)})
        lab.apply()
        key, = self.pieces()
        lab.run("get", key, "--keys-only", user=flags(web.credentials))
        self.assertIn("permission denied", lab.run("get", key, "--keys-only", user=flags(db.credentials), code=4))

    def test_a_file_goes_with_its_last_version_and_after_a_killed_apply(self):
        lab = self.lab
        lab.join("a")
        lab.write({**OPTION, **pages(2, 100_000)})
        lab.apply()
        first = self.pieces()
        lab.write(pages(2, 100_000, 1))
        killed = lab.apply_up_to_gate()
        self.assertEqual(len(self.pieces()), 4)
        lab.kill_apply(killed)
        lab.agents[0].stop()
        lab.root("hosts", "forget", "a")
        lab.write({**pages(2, 100_000), **pages(1, 100_000, 2)})
        for number in range(2, 22):
            self.assertLessEqual(first, self.pieces())
            lab.write({"values.yaml": f"web/a: {number}"})
            lab.apply("--no-plan", "--write-first")
        self.assertEqual((len(self.pieces()), len(self.pieces() & first)), (2, 1))

    def test_too_much_is_refused_at_once(self):
        lab = self.lab

        def refuse(cause):
            self.assertIn(cause, lab.run("check", str(lab.site), code=2))
            self.assertIn(cause, lab.apply(code=2))

        lab.write({"web/files/www/0": bytes(9 * MIB)})
        refuse("set large_files = yes")
        lab.write(OPTION)
        lab.run("check", str(lab.site))
        lab.write({"web/files/www/1": bytes(24 * MIB)})
        refuse("32 MiB")
        lab.write({"web/files/www/1": None, **{f"g{i}/templates/t": bytes(30 * MIB) for i in range(2)}})
        refuse("64 MiB")
        lab.write({"site.conf": "\nlarge_files = perhaps\n", "g0/templates/t": None, "g1/templates/t": None})
        refuse("site.conf:2: error: large_files must be yes or no")

    @machine.needs("trials")
    def test_one_version_changes_very_many_values_at_once(self):
        """The reload notes the letters of its file, so it would show half a version."""
        lab, n = self.lab, 5100  # a change puts n values and deletes n: more than TXN_OPS_CEILING
        lab.join("a", "b")
        file = f"{lab.folder}/{{{{.host}}}}/list"
        lab.write({"web/templates/list": '{{range gets "/list/*"}}{{.Value}}\n{{end}}', "web/conf.d/list.conf":
                   f"[service]\nshell = yes\nreload = cut -c1 {file} | uniq -c >>{file}.seen\n"
                   f"[file l]\nsrc = list\ndest = {file}\nkeys = /list\n"})
        for letter in "ab":
            lab.write({"values.yaml": "web/a: one\nlist:\n" + "".join(f"  {letter}{i}: {letter * 350}\n" for i in range(n))})
            lab.apply("--strict")
        lab.run("rollback", "--yes", "--strict")
        self.assertEqual([seen.split() for seen in lab.files("list.seen")], [f"{n} a {n} b {n} a".split()] * 2)

    def test_only_a_deployer_has_the_higher_limits(self):
        lab = self.lab
        lab.write({"values.yaml": "web/a: " + "x" * (2 * MIB)})
        lab.apply()
        txn = {"success": [{"request_put": {"key": "L3g=", "value": "eHh4" * MIB}}]}
        for name, roles, is_allowed in ("ci", ["_deploy"], True), ("other", [], False):
            lab.login(name, *roles)
            for path, request in ("txn", txn), ("roles", {"groups": ["web"]}):
                answer = json.loads(self.ask(f"{lab.folder}/{name}/credentials", f"/v3/site/{path}", request))
                self.assertEqual("error" not in answer, is_allowed, str(answer)[:200])
            self.assertIn("error", json.loads(self.ask(f"{lab.folder}/{name}/credentials", "/v3/kv/txn", txn)))

    def test_site_check_names_the_remaining_limit(self):
        lab = self.lab
        lab.write({"values.yaml": f"web/a: &v {'x' * MIB}\n" + "".join(f"web/b{i}: *v\n" for i in range(10))})
        self.assertIn("one apply or revert changes at most 9.5 MiB", lab.run("check", str(lab.site), "--strict", code=1))
        self.assertIn("a version changes at most 9.5 MiB", lab.apply(code=2))

    @machine.needs("trials")
    def test_a_plan_reads_no_unchanged_value(self):
        lab = self.lab
        lab.join("a")
        lab.write({"web/values.yaml": "".join(f"web/k{i}: {'x' * 200}\n" for i in range(1000))})
        lab.apply()
        self.assertLess(self.sent_bytes(lambda: lab.run("plan", "put", "/web/a", "two")), 30_000)

    def test_requests_do_not_grow_with_unchanged_groups(self):
        lab, counts = self.lab, []
        for n in 2, 30:
            lab.write({f"g{i}/conf.d/s{i}.conf": lab.service(f"s{i}", f"/s{i}") for i in range(n)})
            lab.write({f"g{i}/templates/s{i}": "" for i in range(n)})
            lab.apply()
            lab.write({"values.yaml": f"web/a: {n}"})
            counts.append(sum(v for name, v in self.cost_of(lab.apply).items() if name.startswith("grpc_server_started_total")))
        self.assertLessEqual(counts[1], counts[0] + 2)
        lab.root("role", "revoke-permission", "_group:g7", "/s7")
        self.assertEqual([r["group"] for r in json.loads(lab.apply("-o", "json"))["rights"]], ["g7"])


if __name__ == "__main__":
    unittest.main()
