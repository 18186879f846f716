"""Ends a command of the controller as suddenly as a power cut would."""

import re
import shlex

KILLED = (-9, 137)


def is_seconds(moment: str) -> bool:
    return bool(re.fullmatch(r"\d+(\.\d+)?s", moment))


def killing(command: str, moment: str) -> str:
    """The moment is a number of seconds, the number of a step, or a pattern for a task, perhaps with a delay: `Start.etcd+0.3s`."""
    if is_seconds(moment):
        return f"timeout --foreground -s KILL {moment} {command}"
    task, _, delay = moment.partition("+")
    pattern = shlex.quote(f"^step {moment}:" if moment.isdigit() else f"^TASK .*{task}")
    kill = f"{{ sleep {delay}; kill -9 $$; pattern=^never; }}" if delay else "kill -9 $$"
    # a playbook names its tasks only with this callback
    return f"""export ANSIBLE_STDOUT_CALLBACK=default; pattern={pattern}; exec {command} > >(while read -r line; do echo "$line"; [[ ! $line =~ $pattern ]] || {kill}; done)"""
