"""The check and the proof of nginx beside its package, its modules and a container's mounts. Visitors judge."""

import unittest

from shipped_units import wait
from systemd_fleet import FleetCase

ON_HOST = "check = nginx -t -q\nreload = systemd:reload-or-restart nginx"
BOX_RELOAD = "reload = systemctl kill --kill-who=main -s HUP box"
# A worker of nginx calls eventfd while it starts its modules.
SLOW_MODULE = """#include <sys/syscall.h>
#include <unistd.h>
int eventfd(unsigned n, int flags) { sleep(1); return syscall(SYS_eventfd2, n, flags); }
"""


def conf(word, more="", user="www-data"):
    return (f"user {user}; pid /run/nginx.pid; error_log /var/log/nginx/error.log; events {{}}\n"
            f"http {{ client_header_timeout 1h; server {{ listen 8080; {more} return 200 {word}; }}\n"
            "server { listen 8081; location / { proxy_pass http://127.0.0.1:8080; } } }\n")


def version(text, commands=ON_HOST, directory="/etc/nginx"):
    return {"web/conf.d/nginx.conf": f"[service]\n{commands}\n[file f]\ncopy = f\ndest = {directory}/nginx.conf\n", "web/files/f": text}


class Neighbours(FleetCase):
    def setUp(self):
        self.start_fleet()

    def expect_page(self, word):
        wait(self.first, f"test $(curl -s localhost:8080) = {word}")

    def start_box(self, mount):
        self.first.write("/srv/my box/nginx.conf", conf("one"))
        self.first.run(f"ln -s 'my box' /srv/box; systemd-run -u box -p BindPaths={mount} nginx -g 'daemon off;'")
        self.expect_page("one")

    def test_a_dry_run_with_another_user_breaks_no_upload(self):
        self.apply(version(conf("one")))
        self.apply(version(conf("two", user="daemon")), "--dry-run --strict")
        upload = "seq 50000 | curl -s --data-binary @- localhost:8081"
        self.assertEqual(self.first.run(upload).stdout, "one")
        self.apply({}, "--strict")
        self.assertEqual(self.first.run(upload).stdout, "two")

    def test_a_check_in_a_container_judges_the_new_files(self):
        def boxed(*words):
            return version(conf(*words), f"shell = yes\ncheck = nsenter -m -t $(cat /run/nginx.pid) nginx -t\n{BOX_RELOAD}", "/srv/box")

        self.start_box("/srv/box:/etc/nginx")
        self.assertIn("reads none of the changed files", self.apply(boxed("two"), "--strict"))
        self.assertIn('unknown directive "typo"', self.apply(boxed("three", "typo;"), code=6))
        self.assertEqual(self.first.run("cat /srv/box/nginx.conf").stdout, conf("two"))
        self.first.write("/srv/box/nginx.conf", conf("two", "typo;"))
        self.apply(boxed("four"), "--repair")
        self.expect_page("four")
        self.apply(version(conf("five"), f"check = nginx --typo\n{BOX_RELOAD}", "/srv/box"), "--dry-run", code=6)

    def test_a_singly_mounted_file_is_not_live(self):
        self.start_box("/srv/box/nginx.conf:/etc/nginx/nginx.conf")
        for word in "two", "three":
            said = self.apply(version(conf(word), f"{BOX_RELOAD}\npidfile = /run/nginx.pid", "/srv/box"), code=6)
            self.assertRegex(said, "nginx still sees the old /srv/box/nginx.conf.* mount the directory")

    def test_a_rejection_shows_after_an_upgrade_of_the_binary(self):
        self.apply(version(conf("one")))
        self.first.run("""systemd-run bash -c 'exec 3<>/dev/tcp/127.0.0.1/8080; printf GET >&3; touch /srv/begun; sleep 1h'
                          systemd-run systemd-socket-activate -l 0.0.0.0:8082 true""")
        wait(self.first, "test -e /srv/begun && ss -Hltn | grep :8082")
        self.first.run("/etc/init.d/nginx upgrade; test $(pgrep -cf '^nginx: master') = 2")
        self.assertIn("nginx rejected the reload", self.apply(version(conf("two", "listen 8082;")), code=6))
        self.assertNotIn("untested", self.apply(version(conf("three"))))
        self.expect_page("three")

    def test_a_slow_worker_is_no_rejection(self):
        self.first.write("/etc/systemd/system/nginx.service.d/slow.conf", "[Service]\nEnvironment=LD_PRELOAD=/srv/slow.so\n")
        self.first.run("cc -shared -fPIC -o /srv/slow.so -x c -; systemctl daemon-reload; systemctl start nginx", input=SLOW_MODULE)
        wait(self.first, "curl -s localhost")
        self.assertNotIn("untested", self.apply(version(conf("one"))))
        self.expect_page("one")


if __name__ == "__main__":
    unittest.main()
