# Runs callback plug-ins with the controller's ansible-core.
# In: one line of JSON for each event; the first line names the callbacks, and an empty one ends the script. Out: one line for each
# event, with what the callbacks have "printed" and what has "failed", and whether the stdout callback "has_printed" the event.
#
# ansible-core builds plays, tasks and results only while it runs them, so callbacks get stand-ins with the attributes that they read.
import contextlib
import functools
import gc
import io
import json
import os
import uuid
from types import SimpleNamespace
from typing import Any

from ansible import context
from ansible.executor.stats import AggregateStats
from ansible.inventory.host import Host
from ansible.plugins.loader import callback_loader
from ansible.utils.display import Display
from values import find_collections, from_line, own_pipes, to_line

Data = dict[str, Any]


class Named(SimpleNamespace):
    """A play, a role or a task."""

    __hash__ = object.__hash__  # type: ignore[assignment]

    def get_name(self, *_: Any, **__: Any) -> str:
        return self.title

    def get_path(self) -> str:
        return self.path

    def get_vars(self) -> Data:
        return self.vars

    def __str__(self) -> str:
        return self.title


@functools.cache
def host_of(name: str) -> Host:
    return Host(name)


def copy_of(data: Any) -> Any:
    """A deep copy of data from JSON, which has neither cycles nor shared parts."""
    if isinstance(data, dict):
        return {key: copy_of(item) for key, item in data.items()}
    return [copy_of(item) for item in data] if isinstance(data, list) else data


def play_of(data: Data, extra: Data) -> Named:
    known = {**data["vars"], **extra, "ansible_play_hosts_all": data["all"], "ansible_play_batch": data["batch"]}
    manager = SimpleNamespace(extra_vars=extra, _extra_vars=extra, get_vars=lambda *_, **__: {**known, "vars": known})
    files = SimpleNamespace(_FILE_CACHE={os.path.abspath(path): None for path in data["files"] if os.path.isfile(path)})
    return Named(
        name=data["name"], title=data["name"], path="", _uuid=str(uuid.uuid4()), hosts=data["hosts"], vars=data["vars"], tags=[],
        check_mode=data["check"], strategy="linear", _loader=files, _variable_manager=manager, get_variable_manager=lambda: manager,
        get_tasks=lambda: [[Named() for _ in range(size)] for size in data["blocks"]],
    )


def task_of(data: Data) -> Named:
    role = Named(title=data["role"], _role_name=data["role"]) if "role" in data else None
    return Named(
        name=data["task"], title=data["title"], path=data.get("task_path", ""), _uuid=str(uuid.uuid4()), _role=role, _parent=None,
        action=data["task_action"], resolved_action=data["resolved_action"], args=data["args"], tags=data["tags"], vars={},
        check_mode=data["check"], no_log=data["no_log"], loop=data["has_loop"], delegate_to=None, ignore_errors=False, implicit=False,
    )


def result_of(event: str, data: Data, started: Named) -> SimpleNamespace:
    task, host, values = Named(**vars(started)), host_of(data["host"]), copy_of(data["result"])
    task.delegate_to, task.ignore_errors = data["delegate"], data["ignored"]
    if "label" in data:
        values["_ansible_item_label"] = data["label"]
    if task.resolved_action.rsplit(".")[-1] == "debug":
        values["_ansible_verbose_always"] = True

    return SimpleNamespace(
        host=host, _host=host, task=task, _task=task, result=values, _result=values, task_name=task.title,
        task_fields=vars(task), _task_fields=vars(task), exception=None, warnings=[], deprecations=[],
        is_changed=lambda: bool(values.get("changed")), is_failed=lambda: event.endswith("failed"),
        is_skipped=lambda: event.endswith("skipped"), is_unreachable=lambda: event.endswith("unreachable"),
    )


def stats_of(data: Data) -> AggregateStats:
    stats = AggregateStats()
    vars(stats).update(data, custom={"_run": data["artifact_data"]} if data["artifact_data"] else {})
    return stats


class Run:
    def __init__(self, setup: Data) -> None:
        self.setup = setup
        self.tasks: dict[str, Named] = {}
        self.play = Named()
        self.callbacks = {name: callback for name in dict.fromkeys(setup["names"]) if (callback := self.load(name))}

    def load(self, name: str) -> Any:
        try:
            callback = callback_loader.get(name)
            if callback is None:
                raise LookupError("it was not found; install its collection on this controller")
            if getattr(callback, "CALLBACK_TYPE", "") == "stdout" and name != self.setup["stdout"]:
                return None
            callback.set_options()
            return callback
        except Exception as problem:  # noqa: BLE001 (plug-ins can raise any exception)
            Display().warning(f"the callback `{name}` is not loaded: {problem}")
            return None

    def arguments(self, event: str, data: Data) -> list[Any]:
        """Each callback gets a result of its own, since many change it."""
        if "result" in data:
            return [result_of(event, data, self.tasks[data["step"]])]
        if event == "runner_on_start":
            return [host_of(data["host"]), self.tasks[data["step"]]]
        if event.endswith("task_start"):
            return [self.tasks[data["task_uuid"]]]
        if event == "playbook_on_start":
            return [SimpleNamespace(_file_name=data["path"], _basedir=os.path.dirname(os.path.abspath(data["path"])), get_plays=list)]
        if event == "playbook_on_play_start":
            return [self.play]
        if event == "playbook_on_include":
            return [SimpleNamespace(_filename=data["path"], _hosts=[host_of(name) for name in data["hosts"]], _vars={}, _args={})]
        return [stats_of(data)] if event == "playbook_on_stats" else []

    def call(self, callback: Any, event: str, data: Data) -> None:
        arguments = self.arguments(event, data)
        keywords: Data = {"playbook_on_task_start": {"is_conditional": False}, "runner_on_failed": {"ignore_errors": data.get("ignored")}}
        callback._current_task_result = arguments[0] if "result" in data else None

        if data.get("has_diff") and data["result"].get("diff"):
            callback.v2_on_file_diff(*self.arguments(event, data))
        for method in (f"v2_{event}", "v2_on_any"):
            getattr(callback, method)(*arguments, **keywords.get(event, {}))

    def send(self, event: str, data: Data) -> bool:
        """Returns whether the stdout callback has handled the event."""
        if event == "playbook_on_play_start":
            self.play, self.tasks = play_of(data, self.setup["extra"]), {}
        elif event.endswith("task_start"):
            self.tasks[data["task_uuid"]] = task_of(data)

        handled = []
        for name, callback in self.callbacks.items():
            try:
                if not getattr(callback, "disabled", False):
                    self.call(callback, event, data)
                    handled.append(name)
            except Exception as problem:  # noqa: BLE001 (plug-ins can raise any exception)
                Display().warning(f"the callback `{name}` has failed in v2_{event}: {problem}")
        return self.setup["stdout"] in handled


def main() -> None:
    requests, answers = own_pipes()
    setup = json.loads(requests.readline())
    find_collections(setup["collections"])
    for kind, folder in setup["folders"]:
        if kind == "callback":
            callback_loader.add_directory(folder)
    context.CLIARGS = type(context.CLIARGS)(setup["arguments"])
    Display().verbosity = setup["arguments"]["verbosity"]

    # at its end, Python would search all that it has imported for garbage
    gc.freeze()

    run = None
    while line := requests.readline().strip():
        printed, failed = io.StringIO(), io.StringIO()
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(failed):
            run = run or Run(setup)
            has_printed = run.send(**from_line(line))
        print(to_line({"has_printed": has_printed, "printed": printed.getvalue(), "failed": failed.getvalue()}), file=answers, flush=True)


main()
