"""Fixtures that cli_trees.py shares with other tests."""

import http.server
import json
import pathlib
import tempfile
import threading

from cli_store import CliTest
from cluster import b64, unb64


class TreeTest(CliTest):
    def setUp(self):
        self.member = self.store.members[0]
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def put(self, prefix, pairs, member=None, **more):
        """Returns the revision."""
        puts = [{"request_put": {"key": b64(prefix.encode() + k), "value": b64(v), **more}}
                for k, v in pairs.items()]
        for i in range(0, len(puts), 100):
            reply = (member or self.member).call("/v3/kv/txn", {"success": puts[i:i + 100]})
        return reply["header"]["revision"]

    def kvs(self, prefix):
        return self.member.contents(key=b64(prefix), range_end=b64(prefix[:-1] + "0")).get("kvs", [])

    def tree(self, prefix):
        return {unb64(kv["key"])[len(prefix):]: unb64(kv.get("value", ""))
                for kv in self.kvs(prefix)}

    def revisions(self, prefix):
        return len({kv["mod_revision"] for kv in self.kvs(prefix)})

    def lease(self, member=None):
        return (member or self.member).call("/v3/lease/grant", {"TTL": 600})["ID"]

    def ends(self, code, wanted, *words, **more):
        done = self.decree(*words, **more)
        self.assertEqual(done.code, code, done.err)
        self.assertIn(wanted, done.err)
        return done

    def proxy(self, before):
        """The URL of a proxy for the store. It calls before(request) ahead of each call."""
        member = self.member

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                before(self)
                reply = json.dumps({"header": {}, "token": "t"} if "/auth/" in self.path
                                   else member.call(self.path, body)).encode()
                self.send_response_only(200)
                self.send_header("Content-Length", len(reply))
                self.end_headers()
                self.wfile.write(reply)

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def racing(self, prefix, key):
        """A proxy that puts the key ahead of each transaction."""
        return self.proxy(lambda r: r.path.endswith("txn") and self.put(prefix, {key: b"theirs"}))
