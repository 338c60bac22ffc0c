"""The real package of each recipe of `decree adopt`, with a setting that a test can change and probe."""

import dataclasses


@dataclasses.dataclass
class Program:
    path: str          # for adopt; may be a pattern
    unit: str          # or "" if there is no daemon
    file: str          # below the path; `setting` is appended to it before the adoption
    setting: str       # has OLD, which a good change replaces with NEW
    probe: str         # a command that prints the value in effect
    typo: str          # a further line for the file
    words: str         # of the program, about the typo
    prepare: str = ""


OLD, NEW = "4711", "4712"
PAGE = "curl -s localhost:8080"
RECORD = "dig +short +tries=1 @127.0.0.1 txt shop.test"
PSQL = "cd /; runuser -u postgres -- psql -XAt"

PROGRAMS = {
    "apache": Program("/etc/apache2", "apache2", "apache2.conf", 'ErrorDocument 404 "lost 4711"', "curl -s localhost/lost",
                      "KeepAlife On", "Invalid command 'KeepAlife'"),
    "bind": Program("/etc/bind", "named", "db.local", 'shop IN TXT "4711"', "dig +short @127.0.0.1 txt shop.localhost",
                    "www IN AA 127.0.0.1", "unknown RR type 'AA'",
                    "sed -i 's/dnssec-validation auto/recursion no; notify no; dnssec-validation no/' /etc/bind/named.conf.options; rndc-confgen -a"),
    "caddy": Program("/etc/caddy", "caddy", "Caddyfile", ':8080 {\n respond "is 4711"\n}', PAGE,
                     ":8081 {\n respnd a\n}", "unrecognized directive: respnd"),
    # These hosts may not set the clock.
    "chrony": Program("/etc/chrony", "chrony", "chrony.conf", "allow 127.0.0.1\nport 4711", "ss -Hlun",
                      "makestp 1 3", "Invalid directive",
                      "sed -i '/^pool/d' /etc/chrony/chrony.conf; echo DAEMON_OPTS=-x >/etc/default/chrony;"
                      "sed -i /^Condition/d /lib/systemd/system/chrony.service"),
    "dnsmasq": Program("/etc/dnsmasq.d", "dnsmasq", "shop.conf", "txt-record=shop.test,4711", RECORD, "txt-recrod=a,b", "bad option"),
    "dovecot": Program("/etc/dovecot", "dovecot", "dovecot.conf", "listen = 127.0.0.1\nlogin_greeting = Mail4711",
                       "python3 -c \"import socket; print(socket.create_connection(('127.0.0.1', 143), 9).makefile().readline())\"",
                       "login_greting = a", "Unknown setting: login_greting", "echo ssl = no >/etc/dovecot/conf.d/10-ssl.conf"),
    "fail2ban": Program("/etc/fail2ban", "fail2ban", "jail.d/defaults-debian.conf", "maxretry = 4711", "fail2ban-client get sshd maxretry",
                        "bantime 10m", "parsing errors", "touch /var/log/auth.log"),
    "haproxy": Program("/etc/haproxy", "haproxy", "haproxy.cfg",
                       "frontend f\n bind :8080\n http-request return content-type text/plain string 4711", PAGE,
                       " bnd :8081", "unknown keyword 'bnd'"),
    "keepalived": Program("/etc/keepalived", "keepalived", "keepalived.conf", "static_routes {\n blackhole 192.0.2.0/24 metric 4711 no_track\n}",
                          "ip route", "global_defs {\n routr_id a\n}", "Unknown keyword 'routr_id'"),
    "logrotate": Program("/etc/logrotate.d", "", "shop", "/var/log/shop.log {\n missingok\n rotate 4711\n}",
                         "logrotate -d /etc/logrotate.conf 2>&1 | grep 'pattern: /var/log/shop'", "weeekly", "unknown option 'weeekly'"),
    "mariadb": Program("/etc/mysql", "mariadb", "mariadb.conf.d/shop.cnf", "[mysqld]\nmax_allowed_packet = 16M\nwait_timeout = 4711",
                       "mariadb -e 'select @@global.wait_timeout'", "max_conections = 5", "unknown variable 'max_conections=5'",
                       "install -d -o mysql /run/mysqld"),
    "nftables": Program("/etc/nftables.conf", "nftables", "nftables.conf", "add rule inet filter input tcp dport 4711 drop", "nft list ruleset",
                        "add rule inet filter input tcp dprt 1 drop", "syntax error"),
    "nginx": Program("/etc/nginx", "nginx", "conf.d/shop.conf", "server { listen 8080; return 200 4711; }", PAGE,
                     "server { lisen 8081; }", 'unknown directive "lisen"'),
    "pgbouncer": Program("/etc/pgbouncer", "pgbouncer", "pgbouncer.ini", "max_client_conn = 4711",
                         f"{PSQL} -p 6432 -U pgbouncer -c 'show config'", "pool_mod = session", "unknown parameter",
                         "install -d -o postgres /run/postgresql"),
    "php-fpm": Program("/etc/php/*/fpm", "$(basename /lib/systemd/system/php*-fpm.service)", "pool.d/www.conf",
                       "ping.path = /ping\nping.response = 4711",
                       "SCRIPT_NAME=/ping SCRIPT_FILENAME=/ping REQUEST_METHOD=GET cgi-fcgi -bind -connect /run/php/php?*-fpm.sock",
                       "pm.max_childs = 5", "unknown entry 'pm.max_childs'", "mkdir -p /run/php"),
    "postfix": Program("/etc/postfix", "postfix@-", "main.cf", "mail_name = Mail4711",
                       "python3 -c \"import socket; print(socket.create_connection(('127.0.0.1', 25), 9).recv(99))\"",
                       "relayhots = a", "unused parameter: relayhots"),
    "postgresql": Program("/etc/postgresql", "postgresql@$(ls /etc/postgresql)-main", "*/main/postgresql.conf", "work_mem = 4711kB",
                          f"{PSQL} -c 'show work_mem'", "work_men = 1MB", 'unrecognized configuration parameter "work_men"'),
    "prometheus": Program("/etc/prometheus", "prometheus", "prometheus.yml", "  - job_name: shop4711", "curl -s localhost:9090/api/v1/status/config",
                          "    scrape_intervl: 5s", "field scrape_intervl not found"),
    "redis": Program("/etc/redis", "redis-server", "redis.conf", "maxclients 4711", "redis-cli config get maxclients",
                     "maxclents 5", "Bad directive or wrong number of arguments"),
    "rsyslog": Program("/etc/rsyslog.d", "rsyslog", "shop.conf", 'module(load="imudp")\ninput(type="imudp" address="127.0.0.1" port="4711")',
                       "ss -Hlun", 'input(type="imudp" port="1" adress="a")', "parameter 'adress' not known",
                       "sed -i /imklog/d /etc/rsyslog.conf; ln -s /lib/systemd/system/rsyslog.service /etc/systemd/system/syslog.service"),
    "sshd": Program("/etc/ssh", "ssh", "sshd_config", "VersionAddendum shop4711", "ssh-keyscan -t ed25519 127.0.0.1 2>&1 | grep SSH-",
                    "PermitRootLogn no", "Bad configuration option: PermitRootLogn",
                    "rm /etc/ssh/ssh_host_*; ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key"),
    "sudo": Program("/etc/sudoers.d", "", "shop", "nobody ALL=(ALL) /bin/echo 4711", "sudo -l -U nobody", "nobody ALL /bin/true", "syntax error",
                    "install -m 440 /dev/null /etc/sudoers.d/shop"),
    # Only the settings of the host's own network become writable.
    "sysctl": Program("/etc/sysctl.d", "systemd-sysctl", "shop.conf", "net.ipv4.tcp_keepalive_time = 4711", "sysctl net.ipv4.tcp_keepalive_time",
                      "net.ipv4.ip_forwrd = 1", "cannot stat /proc/sys/net/ipv4/ip_forwrd",
                      "mount --bind /proc/sys/net /proc/sys/net; mount -o remount,bind,rw /proc/sys/net; rm -f /usr/lib/sysctl.d/*"),
    "unbound": Program("/etc/unbound", "unbound", "unbound.conf", "server:\n local-data: 'shop.test TXT \"4711\"'", RECORD,
                       " verbosty: 1", "unknown keyword 'verbosty'", "rm /etc/unbound/unbound.conf.d/root-*"),
}
