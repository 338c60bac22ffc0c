"""Headless Chromium, driven by the WebDriver protocol. Each host name below .test is this host."""

import contextlib
import ctypes
import http.client
import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest

from cluster import Refused, free_ports, unb64, until

LIMIT_S = 60
CLONE_NEWNET = 0x40000000
TAB, ENTER, CONTROL, RELEASE = "\ue004", "\ue007", "\ue009", "\ue000"
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--no-proxy-server",
         "--disable-background-networking", "--disable-component-update", "--disable-sync",
         "--disable-dev-shm-usage", "--disable-lcd-text", "--hide-scrollbars", "--window-size=1100,900",
         "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


def leave_host_network():
    """Chromium aborts its requests when the host gets a new address, and root's other tests make
    addresses. Call it before the first server starts."""
    if shutil.which("ip") and ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class Browser:
    """Use it as a context. ca: a certificate in PEM, which the browser trusts."""

    def __init__(self, ca):
        if not all(map(shutil.which, ("chromium", "chromedriver", "certutil"))):
            raise unittest.SkipTest("needs Chromium: packaging/install-dependencies long")
        self.port, self.session = free_ports(1)[0], ""
        with contextlib.ExitStack() as stack:
            self.home = stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
            os.makedirs(f"{self.home}/.pki/nssdb")
            subprocess.run(["certutil", "-d", f"sql:{self.home}/.pki/nssdb", "-A", "-a", "-t", "C,,",
                            "-n", "decree"], input=ca, text=True, check=True)
            driver = stack.enter_context(subprocess.Popen(
                ["chromedriver", f"--port={self.port}", "--silent"], process_group=0,
                env={"PATH": os.environ["PATH"], "HOME": self.home, "TMPDIR": self.home}))
            stack.callback(os.killpg, driver.pid, signal.SIGKILL)
            until(LIMIT_S, "chromedriver listens", self.listens)
            options = {"binary": shutil.which("chromium"), "browserStartupTimeout": 120_000,
                       "args": FLAGS + ["--no-sandbox"] * (os.geteuid() == 0)}
            reply = self.call("/session", capabilities={"alwaysMatch": {"goog:chromeOptions": options}})
            self.session = "/session/" + reply["sessionId"]
            self.stack = stack.pop_all()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.stack:
            self.call("", verb="DELETE")

    def listens(self):
        with contextlib.suppress(OSError):
            return self.call("/status", verb="GET")
        return False

    def call(self, path, verb="POST", **body):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, 180)) as c:
            c.request(verb, self.session + path, json.dumps(body) if verb == "POST" else None)
            response = c.getresponse()
            value = json.load(response)["value"]
        if response.status != 200:
            raise Refused(response.status, value["message"])
        return value

    def devtools(self, command, **parameters):
        return self.call("/goog/cdp/execute", cmd=command, params=parameters)

    def open(self, url):
        self.call("/url", url=url)

    def run(self, script, *arguments):
        return self.call("/execute/sync", script=script, args=arguments)

    def text(self, selector="body"):
        """The visible text of these elements, in a single line."""
        return " ".join(self.run(
            "return [...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility())"
            ".map(e => e.innerText).join(' ')", selector).split())

    def wait(self, what, probe):
        try:
            return until(LIMIT_S, what, probe, 0.1)
        except AssertionError as error:
            error.add_note(f"page: {self.text()[:3000]}\nlog: {self.call('/se/log', type='browser')}")
            raise

    def sees(self, text, selector="body"):
        self.wait(f"{selector} shows {text}", lambda: text in self.text(selector))

    def click(self, label, within="body"):
        """Clicks the first such link or button. A single script does it: the page may redraw."""
        self.wait(f"{within} has the control {label}", lambda: self.run("""
            const control = [...document.querySelectorAll(`${arguments[1]} :is(a, button)`)]
                .find(e => e.checkVisibility() && !e.disabled && e.innerText === arguments[0]);
            control?.click();
            return Boolean(control);""", label, within))

    def type(self, keys, selector=None):
        """Presses keys, by default in the element with the focus."""
        element, = (self.call("/element", using="css selector", value=selector) if selector
                    else self.call("/element/active", verb="GET")).values()
        self.call(f"/element/{element}/value", text=keys)

    def screen(self, width, height, scheme):
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height,
                      deviceScaleFactor=1, mobile=False)
        self.devtools("Emulation.setEmulatedMedia",
                      features=[{"name": "prefers-color-scheme", "value": scheme}])

    def picture(self, path):
        with open(path, "wb") as f:
            f.write(unb64(self.call("/screenshot", verb="GET")))
