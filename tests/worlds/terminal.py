"""terminal.py PASSWORD COMMAND: runs a command on a terminal, and types the password whenever sudo asks for it."""

import os
import pty
import sys


def answer(terminal: int) -> bytes:
    printed = os.read(terminal, 4096)
    if b"password for" in printed:
        os.write(terminal, f"{sys.argv[1]}\n".encode())
    return printed


sys.exit(os.waitstatus_to_exitcode(pty.spawn(["bash", "-c", sys.argv[2]], answer)))
