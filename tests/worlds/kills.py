"""Ends a command of the controller as suddenly as a power cut would."""

import re
import shlex

KILLED = (-9, 137)
INTERRUPTED = 99


def is_seconds(moment: str) -> bool:
    return bool(re.fullmatch(r"\d+(\.\d+)?s", moment))


def killing(command: str, moment: str, signal: str = "KILL") -> str:
    """The moment is a number of seconds, the number of a step, or a pattern for a task or for a line that begins with `PostgreSQL`.

    A pattern may have a delay: `Start.etcd+0.3s`.
    """
    if is_seconds(moment):
        return f"timeout --foreground -s {signal} {moment} {command}"
    task, _, delay = moment.partition("+")
    line = f"^ *{task}" if task.startswith("PostgreSQL") else f"^(TASK |changed: ).*{task}"
    pattern = shlex.quote(f"^step {moment}:" if moment.isdigit() else line)
    kill = f"{{ {f'sleep {delay}; ' * bool(delay)}kill -{signal} $$; pattern=^never; }}"
    # A playbook names its tasks only with this callback. A command names those that have changed something, after their end.
    return f"""export ANSIBLE_STDOUT_CALLBACK=default; pattern={pattern}; exec {command} > >(while read -r line; do echo "$line"; [[ ! $line =~ $pattern ]] || {kill}; done)"""
