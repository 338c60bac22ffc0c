"""The agent on a real Consul, as consul-template and as confd."""

import glob
import http.client
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

from certificates import Authority
from cluster import b64, program
from ct_host import Consul, TemplateHost


def put_together(consul, pairs):
    consul.call("txn", [{"KV": {"Verb": "set", "Key": k, "Value": b64(v)}} for k, v in pairs.items()])


class OnConsul(unittest.TestCase):
    def begin(self, **config):
        consul = self.enterContext(Consul(**config))
        return consul, self.enterContext(TemplateHost(consul))

    def test_keys_come_change_and_go(self):
        consul, h = self.begin()
        consul.put("/app/folder/", "")
        consul.put("/ü %#/k", "odd")
        consul.call(f"kv/app/a?flags={2**64 - 1}", "ü %#/k".encode())
        h.template('{{range ls "app"}}{{.Key}}={{keyOrDefault .Value "-"}};{{end}}')
        h.start()
        h.wait_file("a=odd;")
        self.assertIn("need Decree's store", h.log())
        consul.put("/app/b", "late")
        h.wait_file("a=odd;b=-;")
        consul.put("/late", "here")
        h.wait_file("a=odd;b=here;")
        consul.call("kv/app?recurse", method="DELETE")
        h.wait_file("")

    def test_keys_of_a_transaction_change_together(self):
        consul, h = self.begin()
        put_together(consul, {"a/v": "0", "b/v": "0"})
        h.template('{{key "a/v"}} {{key "b/v"}}\n', command=f"cat {h.dest()} >>{h.path('seen')}")
        h.start()
        h.wait_file("0 0\n")
        for i in range(1, 41):
            put_together(consul, {"a/v": str(i), "b/v": str(i)})
            time.sleep(i % 5 / 100)
        h.wait_file("40 40\n")
        self.assertEqual({len(set(line.split())) for line in h.read("seen").splitlines()}, {1})

    def test_the_catalog_has_consuls_node_datacenter_and_health(self):
        consul, h = self.begin(datacenter="west")
        consul.call("agent/service/register", {"Name": "Web", "Tags": ["z", "a"], "Meta": {"m": "1"}})
        h.template('{{with node}}{{.Node.Node}}{{end}} {{datacenters}}{{range service "web@west|any"}} '
                   "{{.Name}} {{.Address}} {{.Tags}} {{.ServiceMeta.m}} {{.Status}} {{len .Checks}}{{end}}")
        h.start()
        h.wait_file("server [west] Web 127.0.0.1 [a z] 1 passing 1")
        consul.call("agent/maintenance?enable=true")
        h.wait_file("server [west] Web 127.0.0.1 [a z] 1 maintenance 2")
        consul.call("agent/service/deregister/Web")
        h.wait_file("server [west]")

    def test_a_service_that_moves_to_a_new_node_is_never_empty(self):
        consul, h = self.begin()
        consul.register("w", "n0", 1)
        h.template('{{range service "w"}}{{.Node}}={{.Address}}{{end}};', command=f"cat {h.dest()} >>{h.path('seen')}")
        h.template("{{range nodes}}{{.Node}} {{end}}", "nodes")
        h.start()
        for i in range(10):
            h.wait_file(f"n{i}=127.0.0.1;")
            consul.call("txn", [
                {"Node": {"Verb": "set", "Node": {"Node": f"n{i + 1}", "Address": "127.0.0.1"}}},
                {"Service": {"Verb": "set", "Node": f"n{i + 1}", "Service": {"ID": "w", "Service": "w"}}},
                {"Node": {"Verb": "delete", "Node": {"Node": f"n{i}"}}}])
        h.wait_file("n10 server ", "nodes")
        self.assertRegex(h.read("seen"), r"^(n\d+=127.0.0.1;)+$")

    def test_single_runs_leave_no_connections_behind(self):
        consul, h = self.begin(limits={"http_max_conns_per_client": 40})
        for i in range(15):
            consul.register(f"s{i}", "n", 1)
        h.template('{{range loop 15}}{{service (print "s" .)}}{{end}}{{key "a/late"}}', command="sleep 0.2")
        with subprocess.Popen(["timeout", "60", *h.arguments("-once")], stderr=subprocess.PIPE, text=True) as first:
            self.assertTrue(any("a/late" in line for line in first.stderr))
            consul.put("/a/late", "x")
            self.assertEqual(first.wait(), 0)
        for i in range(5):
            consul.put("/a/late", str(i))
            run = subprocess.run(h.arguments("-once"), capture_output=True, text=True, timeout=60, check=True)
            self.assertNotIn("does not answer", run.stderr)

    def test_more_queries_than_consul_takes_connections(self):
        consul, h = self.begin()
        for i in range(220):
            consul.register(f"s{i}", "n", 1)
            h.template('{{keyOrDefault "k%03d/v" "-"}}' % i, f"k{i}")
        h.template('{{range services}}{{range service .Name}}{{if eq .Port 2}}{{.Name}}{{end}}{{end}}{{end}}')
        h.start()
        h.wait_file("", limit_s=60)
        consul.register("s99", "n", 2)
        consul.put("/k219/v", "x")
        h.wait_file("s99", limit_s=60)
        h.wait_file("x", "k219", limit_s=60)
        self.assertNotIn("does not answer", h.log())

    def test_files_outlive_a_consul_that_has_lost_its_keys(self):
        consul, h = self.begin()
        for i in range(30):
            consul.put("/app/v", str(i))
        h.template('{{range ls "app"}}{{.Value}}{{end}}')
        h.start()
        h.wait_file("29")
        consul.stop()
        h.wait_log("does not answer")
        consul.start()
        h.wait_log("Consul was replaced", 30)
        consul.put("/app/w", "new")
        h.wait_file("new")
        h.stop()
        self.assertEqual(h.log().count("wrote file="), 2)

    def test_tls_and_tokens(self):
        ca = Authority(self.enterContext(tempfile.TemporaryDirectory()), "ca")
        server, client = ca.issue("server", "DNS:consul.test"), ca.issue("client", "DNS:client.test")
        consul, h = self.begin(
            ca_file=f"{ca.path}.crt", cert_file=f"{server}.crt", key_file=f"{server}.key",
            verify_incoming_https=True, primary_datacenter="dc1",
            acl={"enabled": True, "default_policy": "deny", "tokens": {"master": Consul.TOKEN}})
        put_together(consul, {"a/v": "1", "b/v": "2"})
        consul.call("acl/policy", {"Name": "p", "Rules": 'key_prefix "a/" { policy = "read" }\n'
                                                         'key "b/v" { policy = "read" }'})
        token = consul.call("acl/token", {"Policies": [{"Name": "p"}]})["SecretID"]
        h.source = [f"-consul-addr=127.0.0.1:{consul.tls_port}", f"-consul-ssl-ca-cert={ca.path}.crt",
                    f"-consul-ssl-cert={client}.crt", f"-consul-ssl-key={client}.key",
                    "-consul-token-file", h.write("token", "unknown\n")]
        h.template('{{key "a/v"}}{{key "b/v"}}')
        h.start()
        h.wait_log("not valid for this host name")
        h.write("conf/ssl", 'consul { ssl { server_name = "consul.test" } }')
        h.hup()
        h.wait_log("ACL not found")
        h.write("token", token + "\r\n")
        h.hup()
        h.wait_file("12")
        self.assertNotIn(token, h.log())

    def test_a_denied_key_gets_no_default(self):
        consul, h = self.begin(primary_datacenter="dc1", acl={
            "enabled": True, "default_policy": "deny", "tokens": {"master": Consul.TOKEN}})
        put_together(consul, {"app/which": "login", "app/login": "required"})
        rules = 'key_prefix "app/" { policy = "read" }\n'
        policy = consul.call("acl/policy", {"Name": "p", "Rules": rules + 'key "app/login" { policy = "deny" }'})
        h.source += ["-consul-token", consul.call("acl/token", {"Policies": [{"Name": "p"}]})["SecretID"]]
        h.template('{{keyOrDefault (print "app/" (key "app/which")) "off"}}')
        h.template('{{keyOrDefault "app/absent" "default"}}', "other")
        code, _, said = h.run("-once")
        self.assertEqual((code, "/app/login: status 403" in said, h.read("out/app")), (14, True, None), said)
        h.start()
        h.wait_file("default", "other")
        consul.put("/app/which", "absent")
        h.wait_file("off")
        consul.put("/app/which", "login")
        consul.put("/app/absent", "here")
        h.wait_file("here", "other")
        self.assertEqual(h.read("out/app"), "off")
        consul.call(f"acl/policy/{policy['ID']}", {"Name": "p", "Rules": rules})
        h.wait_file("required")

    def test_a_single_key_needs_no_permission_to_list(self):
        consul, h = self.begin(primary_datacenter="dc1", acl={
            "enabled": True, "default_policy": "deny", "enable_key_list_policy": True, "tokens": {"master": Consul.TOKEN}})
        put_together(consul, {"app/port": "80", "app/port2": "81", "app/open/a": "1", "top": "t"})
        consul.call("acl/policy", {"Name": "p", "Rules": 'key_prefix "" { policy = "read" }\n'
                                                         'key_prefix "app/open/" { policy = "list" }'})
        h.source += ["-consul-token", consul.call("acl/token", {"Policies": [{"Name": "p"}]})["SecretID"]]
        h.template('{{key "app/port"}} {{keyOrDefault "app/late" "-"}} {{keyOrDefault "top" "-"}} '
                   '{{range ls "app/open"}}{{.Value}}{{end}}')
        self.assertEqual((h.run("-once")[0], h.read("out/app")), (0, "80 - t 1"))
        h.template('[{{range ls "app"}}{{.Key}}{{end}}]', "list")
        h.start()
        h.wait_log("/app/: status 403")
        put_together(consul, {"app/port": "8080", "app/late": "here", "app/open/b": "2"})
        h.wait_file("8080 here t 12")
        consul.call("kv/app/late", method="DELETE")
        h.wait_file("8080 - t 12")
        self.assertIsNone(h.read("out/list"))

    def test_an_instance_with_unusual_texts_is_rendered(self):
        consul, h = self.begin()
        consul.call("catalog/register", {
            "Node": "rack 1/a", "Address": "127.0.0.1",
            "Service": {"Service": "web", "ID": "web#[1]", "Meta": {"note": "a\nb"}},
            "Check": {"Name": "two\nlines", "ServiceID": "web#[1]", "Status": "passing"}})
        h.template('{{range service "web"}}{{.Node}} {{.ID}} {{.ServiceMeta.note}}{{end}}')
        self.assertEqual((h.run("-once")[0], h.read("out/app")), (0, "rack 1/a web#[1] a\nb"))

    def test_queries_take_turns_on_the_connections_that_consul_allows(self):
        consul, h = self.begin(limits={"http_max_conns_per_client": 8})
        for i in range(20):
            consul.register(f"s{i}", "n", 1)
        h.template('{{range loop 20}}{{range service (print "s" .)}}{{.Port}}{{end}}{{end}}')
        own = http.client.HTTPConnection("127.0.0.1", consul.port, 30, ("127.0.0.2", 0))  # has a limit of its own
        self.addCleanup(own.close)
        h.start()
        h.wait_file(20 * "1", limit_s=30)
        h.wait_log("take turns")
        for i in range(20):
            own.request("PUT", "/v1/catalog/register", json.dumps(
                {"Node": "n", "Address": "127.0.0.1", "Service": {"Service": f"s{i}", "Port": 2}}))
            self.assertEqual(own.getresponse().read().strip(), b"true")
        h.wait_file(20 * "2", limit_s=50)

    def test_confd_has_the_backend(self):
        consul, h = self.begin()
        consul.put("/site/app/v", "one")
        consul.put("/site/apple", "other")
        h.write("conf/templates/t", '{{range gets "/*/*"}}{{.Key}}={{.Value}}{{end}}')
        h.write("conf/conf.d/t.toml", f'[template]\nsrc = "t"\ndest = "{h.dest()}"\nkeys = ["/app"]\n')
        os.symlink(os.path.abspath(program("decreed-agent")), h.path("confd"))
        h.arguments = lambda *more: [h.path("confd"), "-backend", "consul", "-node", consul.address,
                                     "-confdir", h.conf, "-prefix", "/site", *more]
        self.assertEqual((h.run("-onetime")[0], h.read("out/app")), (0, "/app/v=one"))
        h.start("-watch")
        consul.put("/site/app/v", "two")
        h.wait_file("/app/v=two")
        h.stop()
        for record in glob.glob("/var/lib/decree-confd-*/services/t") + glob.glob("/tmp/decree-confd-*/services/t"):
            if subprocess.call(["grep", "-qsF", h.dest(), record]) == 0:
                shutil.rmtree(record.removesuffix("/services/t"))
