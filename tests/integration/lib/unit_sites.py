"""Sites with [unit] sections, for systemd_fleet.py."""

UNITS = "/etc/systemd/system"
INSTALL = "[Install]\nWantedBy=multi-user.target\n"
REFUSED = {"flags": "--gate false", "code": 6}
MOTD = {"web/conf.d/motd.conf": "[file f]\nsrc = motd\ndest = /srv/motd\n", "web/templates/motd": "hello\n"}


def sleeps(seconds, more=INSTALL):
    return f"[Service]\nExecStart=/bin/sleep {seconds}\n{more}"


def owned(units, more="", service="app"):
    """`more` continues the last section."""
    return {f"web/conf.d/{service}.conf": "".join(f"[unit {name}]\nsrc = {name}\n" for name in units) + more,
            **{f"web/templates/{name}": text for name, text in units.items()}}
