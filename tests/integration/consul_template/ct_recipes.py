"""Load balancers as consul-template's users set them up, with real nginx and HAProxy."""

import http.server
import threading
import unittest

from cluster import free_ports, until
from ct_host import Consul, TemplateHost, fetch

NGINX = """pid nginx.pid;
events { worker_connections {{keyOrDefault "nginx/connections" "64"}}; }
http {
  access_log off;
{{- range $kind := split "," "client_body,proxy,fastcgi,uwsgi,scgi"}}
  {{$kind}}_temp_path tmp;
{{- end}}
{{- range services}}
  upstream pool-{{.Name}} {
  {{- range service .Name}}
    server {{.Address}}:{{.Port}};
  {{- else}}
    server 127.0.0.1:1 down;
  {{- end}}
  }
{{- end}}
  server {
    listen 127.0.0.1:{{key "port"}};
  {{- range services}}
    location = /{{.Name}} { proxy_pass http://pool-{{.Name}}; }
  {{- end}}
  }
}
"""

HAPROXY = """global
  maxconn {{key "haproxy/connections"}}
frontend front
  bind 127.0.0.1:{{key "port"}}
  default_backend shop
backend shop
{{- range ls "haproxy/limits"}}
  timeout {{.Key}} {{.Value}}
{{- end}}
{{- range service "live.shop"}}
  server {{.Node}} {{.Address}}:{{.Port}}
{{- end}}
"""


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(self.server.server_port).encode())

    def log_message(self, *_):
        pass


class OnDecree(unittest.TestCase):
    def make_host(self):
        self.host = self.store = self.enterContext(TemplateHost())

    def setUp(self):
        self.port, self.a, self.b = free_ports(3)
        for port in self.a, self.b:
            server = self.enterContext(http.server.HTTPServer(("127.0.0.1", port), Backend))
            threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
            self.addCleanup(server.shutdown)
        self.make_host()
        self.store.put("/port", str(self.port))
        self.store.register("shop", "a", self.a, tags=["live"])

    def wait_backends(self, *ports, path="/shop"):
        until(30, f"{path} reaches {ports}", every_s=0.2,
              probe=lambda: {str(fetch(self.port, path)) for _ in range(4)} == set(map(str, ports)))

    def move_to_b(self):
        self.wait_backends(self.a)
        self.store.register("shop", "b", self.b, tags=["live"])
        self.wait_backends(self.a, self.b)
        self.store.register("shop", "a", self.a, "critical", tags=["live"])
        self.wait_backends(self.b)

    def test_nginx_has_a_location_for_each_service(self):
        h = self.host
        nginx = f"nginx -e stderr -p {h.out} -c {h.dest()}"
        h.template(NGINX, check=f"{nginx} -t")
        h.start("-exec", f"{nginx} -g 'daemon off;'", "-exec-reload-signal=SIGHUP", "-exec-settle=200ms")
        self.move_to_b()
        self.store.register("blog", "a", self.a)
        self.wait_backends(self.a, path="/blog")
        self.store.register("blog", "a", self.a, "critical")
        self.wait_backends(None, path="/blog")
        self.store.put("/nginx/connections", "many")
        h.wait_log("the check refused", 30)
        self.wait_backends(self.b)
        self.assertEqual(h.log().count("started the program"), 1)

    def test_haproxy_takes_tagged_instances_and_survives_a_bad_value(self):
        h = self.host
        for key, value in {"connections": "64", "limits/connect": "5s", "limits/server": "9s"}.items():
            self.store.put(f"/haproxy/{key}", value)
        self.store.register("shop", "b", self.b, tags=["staging"])
        h.start("-template", h.write("haproxy.tpl", HAPROXY) + ":" + h.dest(), "-exec", f"haproxy -db -f {h.dest()}")
        self.move_to_b()
        self.store.put("/haproxy/limits/server", "soon")
        h.wait_log("works with its previous files again", 30)
        self.assertIn("timeout server 9s", h.read("out/app"))
        self.wait_backends(self.b)
        self.assertEqual(h.stop(), 143)  # HAProxy's own code


class OnConsulsApiOfDecree(OnDecree):
    def make_host(self):
        self.host = self.store = self.enterContext(TemplateHost(options=["--enable-consul"]))
        self.host.source = ["-consul-addr", self.host.endpoints]


class OnConsul(OnDecree):
    def make_host(self):
        self.store = self.enterContext(Consul())
        self.host = self.enterContext(TemplateHost(self.store))
