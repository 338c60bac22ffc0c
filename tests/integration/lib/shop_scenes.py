"""The situations in which a drain is hard, for the shop of shop_fleet.py. nginx and the application are two services here."""

import concurrent.futures

from cluster import until
from shipped_units import WAIT_S, wait
from shop_fleet import NGINX, UNIT, VISITORS, ShopCase, values

# Twenty browsers, which keep their connections. As a browser does, each repeats a request once if its old connection was closed.
BROWSERS = """import collections, http.client, json, select, sys, threading, time
pages = []

def ask(connection):
    for is_last in connection.sock is None, True:
        try:
            connection.request("GET", "/")
            answer = connection.getresponse()
            page = answer.read().decode()
            return page if answer.status == 200 else "lost"
        except (OSError, http.client.HTTPException):
            connection.close()
            if is_last:
                return "lost"

def browse():
    connection = http.client.HTTPConnection("127.0.0.1", 8001, timeout=10)
    while len(pages) < 2000 or not select.select([sys.stdin], [], [], 0)[0]:
        pages.append(ask(connection))
        time.sleep(0.13)

browsers = [threading.Thread(target=browse) for _ in range(20)]
for browser in browsers:
    browser.start()
for browser in browsers:
    browser.join()
json.dump(collections.Counter(pages), sys.stdout)
"""
DRAIN = "verify_timeout = 5s\nverify_interval = 1s\ndrain = 3s\nhealth = http://localhost:8080/health\n"
TWO_SERVICES = {
    "web/conf.d/shop.conf": "[service]\ncheck = nginx -t -q\nreload = systemd:reload-or-restart nginx\nverify = http://localhost:8080/nginx\n"
                            f"{DRAIN}[file shop]\nsrc = shop.conf.tmpl\ndest = /etc/nginx/conf.d/shop.conf\n",
    "web/conf.d/app.conf": f"[service]\nverify = http://localhost:9000/\n{DRAIN}[unit app.service]\nsrc = app.service.tmpl\n",
    "web/templates/shop.conf.tmpl": NGINX.replace("    location / ", '    location = /nginx { return 200 {{value "/web/note" "0"}}; }\n    location / '),
    # A new host needs a while for its first download.
    "web/templates/app.service.tmpl": UNIT.replace("Restart=", "ExecStartPre=/bin/sh -c 'test -e /srv/downloaded || sleep 4'\nRestart=")}


class HardShop(ShopCase):
    """Each scene returns the answers that the visitors have got, and the output of its commands."""

    def open_hard_shop(self, count=3):
        self.open_shop("none", count)
        for host in self.webs:
            host.write("/srv/downloaded", "")
        self.apply(TWO_SERVICES)
        self.n_releases = 0

    def scenes(self):
        """By their names. The last two need the last host, and the very last must follow the one before."""
        return {"a balancer of TCP": self.behind_tcp, "the thresholds of AWS": self.behind_aws, "a put beside an apply": self.put_beside_apply,
                "a host that is down": self.with_a_dead_host, "a rebuilt host": self.rebuild_the_dead_host}

    def release(self):
        self.n_releases += 1
        return self.apply(values(f"release{self.n_releases}"))

    def release_behind(self, visitors, **balancer):
        self.balancer.write("/srv/visitors.py", visitors)
        self.start_haproxy(**balancer)
        with self.visitors() as answers:
            said = self.release()
        self.balancer.write("/srv/visitors.py", VISITORS)
        self.start_haproxy()
        return answers, said

    def behind_tcp(self):
        return self.release_behind(BROWSERS, mode="tcp")

    def behind_aws(self):
        return self.release_behind(VISITORS, checks="inter 900ms fall 2 rise 5")

    def put_beside_apply(self):
        with self.visitors() as answers, concurrent.futures.ThreadPoolExecutor() as pool:
            put = pool.submit(self.decree, f"put /web/note {self.n_releases + 1} --wait")
            until(WAIT_S, "the put drains a host", lambda: "out of its balancers" in self.decree("hosts || :"), 0.2)
            said = self.release() + put.result()
        return answers, said

    def with_a_dead_host(self):
        *others, dead = self.webs
        dead.run("systemctl mask --now nginx")
        wait(self.first, f"decree hosts {dead.name} | grep -w down")
        with self.visitors(before=others, after=others) as answers:
            said = self.release()
        return answers, said

    def rebuild_the_dead_host(self):
        *others, host = self.webs
        host.run("systemctl disable --now decreed-agent app; systemctl unmask nginx; rm -r /var/lib/decree-agent/* /srv/downloaded "
                 "/etc/nginx/conf.d/shop.conf /etc/systemd/system/app.service; systemctl daemon-reload")
        self.decree(f"hosts forget {host.name}")
        token = self.decree("token create --agent --group web").split()[-1]
        host.run(f"sed -i 's|^join = .*|join = {token}|' /etc/decree/decree.conf")
        with self.visitors(before=others) as answers:
            host.run("systemctl start decreed-agent")
        return answers, ""
