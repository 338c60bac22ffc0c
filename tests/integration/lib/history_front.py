"""Gives the nginx of each host in a history a URL, and beside it a second application that can be down."""

import contextlib
import http.server
import pathlib
import re
import subprocess
import threading

from history_host import served_at


class Page(http.server.BaseHTTPRequestHandler):
    def works(self):
        top = pathlib.Path(self.server.folder, self.headers["Host"].split(":")[0])
        if self.path == "/other":
            return not self.server.is_other_down
        if (top / "allergy").exists() and subprocess.run(["diff", "-r", top / "allergy", top / "etc"], capture_output=True, check=False).returncode:
            return False
        return served_at(top) is not None

    def do_GET(self):  # noqa: N802
        with contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.0 %d X\r\n\r\n" % (200 if self.works() else 502))


class Front(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, lab):
        super().__init__(("127.0.0.1", 0), Page)
        self.folder, self.is_other_down = lab.folder, False
        threading.Thread(target=self.serve_forever, daemon=True).start()
        lab.cleanups.callback(self.server_close)
        lab.cleanups.callback(self.shutdown)

    def with_urls(self, commands):
        url = f"http://{{{{.host}}}}:{self.server_port}/"
        return re.sub(r"(?m)^verify = .*", f"verify = {url} {url}other", commands)

    @contextlib.contextmanager
    def outage(self):
        self.is_other_down = True
        yield
        self.is_other_down = False
