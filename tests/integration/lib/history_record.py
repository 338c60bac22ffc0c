"""Records what each apply and rollback of a history prints and writes, so that two builds can be compared with diff.

Times, revisions, digests, ports and paths differ from run to run, and become placeholders. The order in which hosts answer
differs too, so their rows are left out."""

import base64
import contextlib
import json
import pathlib
import re
import subprocess
from unittest import mock

COMMANDS = re.compile(r"apply|plan|rollback|backup accept")
ROWS_OF_HOSTS = re.compile(r"(canary|wave|witness|host|back|untested|waiting|decree: (this command gets no|the store answers))\b")
FIELDS_OF_HOSTS = "canaries", "followers", "witnesses", "arrival", "revision"
KEYS_OF_HOSTS = re.compile(r"_decree/site/(history/)?versions/reports/.*/hosts|_decree/site/hosts/.*")
KEYS_OF_DIGESTS = re.compile(r"/(parts|bundles|pieces|replaced|signers)/|/(signed|serial|proof|list|\.list|\.values)$")
PLACEHOLDERS = [(r"/tmp/decree-it-\w+", "TOP"), (r"\d{4}[-/]\d\d[-/]\d\d[T ][\d:]+(Z| UTC)?", "TIME"), (r"\b\d+#\d+", "PID"),
                (r"\b\d{12,15}\b", "NUMBER"), (r"\b[\d.]+ m?s\b", "TIME"),
                (r"\b[0-9a-f]{16,}\b", "DIGEST"), (r"SHA256:[\w+/]+|AAAA[\w+/=]+", "KEY"), (r":\d{5}\b", ":PORT"),
                (r'"(statement|revision)":\s*("[^"]*"|\d+)', r'"\1"'), (r"\b(ann|ci)-\w{4,}", r"\1"), (r"revision \d+", "revision")]


def plain(text):
    for pattern, placeholder in PLACEHOLDERS:
        text = re.sub(pattern, placeholder, text)
    return text


def lines_of(output):
    if output.startswith("{"):
        report = json.loads(output)
        return [f"{name}: {json.dumps(value)}" for name, value in report.items() if name not in FIELDS_OF_HOSTS]
    return [line for line in output.splitlines() if not ROWS_OF_HOSTS.match(line)]


def read_store(lab):
    """{key or role: (its revision, its value)}"""
    lab.connect_to(lab.store)  # A restore brings another member, or another certificate.
    pairs = [kv for first, end in (("/", "0"), ("_decree/site/", "_decree/site0"))
             for kv in lab.store.call("/v3/kv/range", {"key": base64.b64encode(first.encode()).decode(),
                                                       "range_end": base64.b64encode(end.encode()).decode()}).get("kvs", [])]
    state = {base64.b64decode(kv["key"]).decode(): (kv["mod_revision"], base64.b64decode(kv.get("value", ""))) for kv in pairs}
    for role in lab.store.call("/v3/site/roles", {"groups": ["web", "db", "base"]}).get("roles", []):
        state |= {f"role {role['group']}: {base64.b64decode(p['key']).decode()}": (0, b"") for p in role["perm"]}
    return {key: value for key, value in state.items() if not KEYS_OF_HOSTS.fullmatch(key)}


def writes_between(before, after):
    for key in before.keys() | after.keys():
        if key not in after:
            yield f"deletes {key}"
        elif before.get(key) != after[key]:
            yield f"writes {key}" + ("" if KEYS_OF_DIGESTS.search(key) else f" = {after[key][1].decode(errors='replace')}")


@contextlib.contextmanager
def recording(lab, path):
    run, lines = subprocess.run, []

    def run_and_record(words, **more):
        if not (str(words[0]).endswith("/decree") and COMMANDS.match(" ".join(words[1:3]))):
            return run(words, **more)
        before = read_store(lab)
        done = run(words, **more)
        lines.extend([f"$ {' '.join(words[1:])}", *lines_of(done.stdout), *lines_of(done.stderr or ""), f"exit {done.returncode}",
                      *sorted(map(plain, writes_between(before, read_store(lab)))), ""])
        return done

    try:
        with mock.patch("subprocess.run", run_and_record):
            yield
    finally:
        pathlib.Path(path).write_text(plain("\n".join(lines)), encoding="utf-8")
