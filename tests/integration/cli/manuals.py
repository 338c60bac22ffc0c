"""The man pages under man, and completion in real shells on a terminal."""

import os
import pathlib
import pty
import re
import select
import socket
import subprocess
import tempfile
import unittest

from cluster import TOP, Cluster, b64, decree, environment, program, until

LIMIT_S = 60
SCRIPTS = f"{TOP}/packaging/completions"
SITE_OPTIONS = r'{"(\w+)", (?:set|add)_', "cli/site/site_conf.c"
HOSTILE = ["$(touch ran)", "`touch ran`", ";touch ran;", "';touch ran;'", '";touch ran;"',
           "(touch ran)", " >ran", "a:b=c *!!{x,y}ü"]


def in_sources(pattern, files):
    found = [name for path in pathlib.Path(TOP).glob(files)
             for name in re.findall(pattern, path.read_text("utf-8"))]
    assert len(found) > 10, f"{files} has no table with {pattern}"
    return found


class Pages(unittest.TestCase):
    def test_pages_have_all_rows_of_the_tables_and_cause_no_warning(self):
        pages = {}
        with tempfile.TemporaryDirectory() as out:
            subprocess.run([f"{TOP}/packaging/man/generate", program(""), out], check=True,
                           env=environment(SOURCE_DATE_EPOCH="86400", TZ="UTC+12"))
            for name in os.listdir(out):
                shown = subprocess.run(["man", "--warnings=w", "-l", f"{out}/{name}"], check=True,
                                       capture_output=True, encoding="utf-8",
                                       env=environment(MANWIDTH="80", LC_ALL="C.UTF-8"))
                self.assertEqual(shown.stderr, "", name)
                self.assertIn("1970-01-02", shown.stdout)
                pages[name] = shown.stdout
        options = r'X\(\w+, "([\w-]+)", FOR_(?:STORE|BOTH|MEMBER|AGENT)\b'
        for page, form, pattern, files in (
                ("decree.1", "{}", r'struct command cmd_\w+ = {\s*\.name = "(.+?)"', "cli/commands/*/*.c"),
                ("decree.1", "(-., )?--{}", r'X\(\w+, "([\w-]+)"', "cli/common/command_line.h"),
                ("decreed.8", "--{}", options, "daemon/options/options.h"),
                ("decree.conf.5", "{} =", '(?!X.CONFIG_FILE)' + options, "daemon/options/options.h"),
                ("site.conf.5", "{}", *SITE_OPTIONS),
                # The meanings of these names come from the tables of docs/reference/services.md.
                ("decree-service.5", "{}", r'{"(\w+)", \w+, set_', "agent/config/service_ini_names.c")):
            missing = [name for name in in_sources(pattern, files)
                       if not re.search(rf"([\nA-Z]|\n   \S.*)\n +{form.format(name)}\s", pages[page])]
            self.assertEqual(missing, [], page)
        self.assertEqual([name for name, text in pages.items() if re.search(r"]\([#.\w]", text)], [], "raw links")

    def test_the_help_has_each_option_of_a_site_with_an_example_that_works(self):
        text = decree("help", "site.conf").stdout
        lines = re.findall(r"^  (\w+ = .*\n)", text, re.M)
        self.assertCountEqual([line.split()[0] for line in lines], in_sources(*SITE_OPTIONS))
        self.assertLessEqual(max(map(len, text.splitlines())), 80)
        with tempfile.TemporaryDirectory() as site:
            pathlib.Path(site, "values.yaml").write_text("a: 1\n")
            pathlib.Path(site, "site.conf").write_text("".join(lines))
            checked = decree("check", site)
        self.assertEqual(checked.returncode, 0, checked.stderr)


class Shell:
    """An interactive shell in a directory of its own."""

    def __init__(self, test, command, setup):
        self.home = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
        self.terminal, inner = pty.openpty()
        test.addCleanup(os.close, self.terminal)
        env = {"HOME": self.home, "PATH": f"{os.path.abspath(program(''))}:{os.defpath}",
               "TERM": "xterm", "LC_ALL": "C.UTF-8", "DECREE_ENDPOINTS": test.url}
        # Without this directory, fish begins to read all man pages of the host.
        (self.home / ".local/share/fish/generated_completions").mkdir(parents=True)
        process = test.enterContext(subprocess.Popen(
            ["setsid", "--ctty", *command], stdin=inner, stdout=inner, stderr=inner, cwd=self.home,
            env=env))
        test.addCleanup(process.kill)
        os.close(inner)
        self.enter(setup)

    def enter(self, keys):
        """Types a line, and returns its output."""
        os.write(self.terminal, f"{keys}\nprintf 'end%s\\n' ed\n".encode())
        shown = b""
        while b"ended" not in shown:
            assert select.select([self.terminal], [], [], LIMIT_S)[0], shown
            shown += os.read(self.terminal, 4096)
        return shown.decode(errors="replace")

    def last_word(self, keys):
        """Types a command, and returns the last word that the command would get."""
        shown = self.enter(f"decree {keys}\x01printf '\\036%s\\037' \x05")  # Ctrl-A, Ctrl-E
        return re.findall("\x1e(.*?)\x1f", shown)[-1]


class Completion(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        member = cls.enterClassContext(Cluster()).start()
        cls.url = member.url
        keys = ["/web/a/1", "/web/a/2", "/web/b", "/web/c\n--prefix", "/web/\x1b[2J", "--prefix",
                "/many/last", *(f"/many/first/{i:04}" for i in range(600)),
                *(f"/x/{i}{name}" for i, name in enumerate(HOSTILE))]
        for i in range(0, len(keys), 100):
            member.call("/v3/kv/txn",
                        {"success": [{"request_put": {"key": b64(k)}} for k in keys[i:i + 100]]})

    def offers(self, line):
        def in_time():  # completion gives up on a slow machine
            done = decree("--complete", "--endpoints", self.url, *line.split(" "))
            return done.returncode != 3 and done
        done = until(LIMIT_S, "an answer", in_time)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return {offer.split("\t")[0] for offer in done.stdout.splitlines()}

    def test_the_place_of_a_word_decides_about_the_offers(self):
        for line, offers in (("lea", "lease"), ("help ca ", "show rotate"), ("hosts f", "forget"),
                             ("get --keys", "--keys-only"), ("put --keys", ""), ("nonsense ", ""),
                             ("get --order ", "ascend descend"), ("put /web/b ", ""),
                             ("role grant-permission r re", "read readwrite"),
                             ("-o json get --limit 1 /web/", "/web/a/ /web/b"), ("del ", "/"),
                             ("token create --read=/w", "--read=/web/"),
                             ("get /many/", "/many/first/ /many/last")):
            self.assertEqual(self.offers(line), set(offers.split()), line)

    def test_a_partial_list_has_no_common_beginning(self):
        self.assertEqual(os.path.commonprefix(list(self.offers("get /many/first/"))), "/many/first/")

    def test_a_silent_store_does_not_hold_the_shell(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            done = decree("--complete", "--timeout=1h", "get", "/",
                          endpoints=f"http://127.0.0.1:{silent.getsockname()[1]}")
        self.assertEqual((done.returncode, done.stdout), (3, ""))

    def try_shell(self, command, setup):
        shell = Shell(self, command, setup)
        (shell.home / "backup.snap").touch()
        for keys, word in (("mem\tprom\t", "promote"), ("get --keys-\t", "--keys-only"),
                           ("get --output=j\t", "--output=json"), ("get /w\ta\t2\t", "/web/a/2"),
                           ("snapshot status ba\t", "backup.snap"),
                           ("get --cacert=ba\t", "--cacert=backup.snap"),
                           (f"--endpoints={self.url} 'get' /w\tb", "/web/b"),
                           ("get /x/7a:b=c\\ \t", "/x/7" + HOSTILE[7]),
                           *((f"get /x/{i}\t", f"/x/{i}{name}") for i, name in enumerate(HOSTILE))):
            until(LIMIT_S, f"{keys!r} becomes {word}",
                  lambda keys=keys, word=word: shell.last_word(keys) == word)
        for quote, i in (('"', 0), ('"', 1), ("'", 3), ('"', 4)):
            shell.last_word(f"get {quote}/x/{i}\t #{quote}")  # closes the quote, or is a comment
        self.assertFalse((shell.home / "ran").exists())

    def test_bash(self):
        self.try_shell(["bash", "--norc"], f". {SCRIPTS}/decree.bash")

    def test_zsh(self):
        self.try_shell(["zsh", "-f", "--interactive-comments"],
                       f"bindkey -e; fpath=({SCRIPTS} $fpath); autoload compinit; compinit -u -D")

    def test_fish(self):
        self.try_shell(["fish"], f"set fish_autosuggestion_enabled 0; source {SCRIPTS}/decree.fish")
