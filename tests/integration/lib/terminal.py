"""Runs a command at a terminal of 80 columns, without colour."""

import contextlib
import fcntl
import os
import pty
import struct
import subprocess
import termios

from cluster import environment, program

COLUMNS = 80


def at_80_columns(*words, cwd=None, **variables):
    """Returns the exit code and the screen. A line of progress is left out."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, COLUMNS, 0, 0))
    with subprocess.Popen([program("decree"), *words], stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs, cwd=cwd,
                          env=environment(NO_COLOR="1", TERM="dumb", **variables)) as process:
        os.close(theirs)
        screen = b""
        with open(ours, "rb", buffering=0) as terminal, contextlib.suppress(OSError):
            while part := terminal.read(4096):
                screen += part
    return process.returncode, "\n".join(line.rpartition("\r")[2] for line in screen.decode().split("\r\n"))
