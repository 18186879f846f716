# Runs action plug-ins with the controller's ansible-core, each task in a child process.
# In: one line of JSON for each task, on standard input. Out: requests with "do", each of which the next line answers, and at
# last a line with "value" or "failed". Whatever a plug-in does on a host is such a request.
import contextlib
import io
import os
import shlex
import signal
import sys
import types
from collections.abc import Iterator, Mapping
from typing import Any

from ansible import errors
from ansible.parsing import vault
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.play_context import PlayContext
from ansible.playbook.task import Task
from ansible.plugins import loader
from ansible.plugins.action import ActionBase
from ansible.template import Templar
from ansible.utils.display import Display
from values import Trusted, find_collections, from_line, marked, own_pipes, to_line, to_wire, trust

Entries = dict[str, Any]

# The built-in modules of these names take other arguments than ansible-core's actions pass, or are actions themselves.
IN_PYTHON = ("assemble", "copy", "synchronize", "unarchive", "uri")

# The exit status of a child that has sent its last line. It is not 0, with which a plug-in may exit by itself.
ANSWERED = 77

incoming, outgoing = own_pipes()


def say(message: Entries) -> None:
    print(to_line(message), file=outgoing, flush=True)


def ask(do: str, **request: Any) -> Any:
    say({"do": do, **request})
    answer = from_line(incoming.readline())
    if "failed" in answer:
        raise errors.AnsibleError(answer["failed"])
    return marked(answer["value"])


def checked(result: Entries) -> Entries:
    if result.get("failed"):
        raise errors.AnsibleError(result.get("stderr") or result.get("msg"))
    return result


def shell(line: str, become: bool = True, more: Any = None, **request: Any) -> Entries:
    args = {"_raw_params": line, "strip_empty_ends": False, "stdin_add_newline": False, **(more or {})}
    result = ask("module", name="ansible.builtin.shell", args=args, become=become, **request)
    return result if "rc" in result else checked(result)


class HostVars(Mapping[str, Any]):
    """`hostvars`, or the variables of one host in it. Values are requested when they are read."""

    def __init__(self, *keys: str) -> None:
        self._keys = keys
        self._expression = "hostvars[quorate_keys[0]]" if keys else "hostvars"

    def __contains__(self, key: object) -> bool:
        return ask("evaluate", expression=f"quorate_keys[-1] in {self._expression}", keys=[*self._keys, key])

    def __getitem__(self, key: str) -> Any:
        if key not in self:
            raise KeyError(key)
        if not self._keys:
            return HostVars(key)
        return ask("evaluate", expression=f"{self._expression}[quorate_keys[1]]", keys=[*self._keys, key])

    def __iter__(self) -> Iterator[str]:
        return iter(ask("evaluate", expression=f"{self._expression} | list", keys=self._keys))

    def __len__(self) -> int:
        return sum(1 for _ in self)


class Connection:
    """What plug-ins use of a connection. Files are transferred as the user who runs the modules."""

    become = socket_path = None
    has_pipelining = has_native_async = always_pipeline_modules = supports_persistence = False
    module_implementation_preferences = ("",)
    allow_executable = True

    def __init__(self, transport: str, context: PlayContext) -> None:
        self.transport = self._load_name = self.ansible_name = transport
        self._remote_is_local = transport == "local"
        self._play_context = context
        self._shell = loader.shell_loader.get("sh")
        self._shell.set_options()

    def get_option(self, name: str, *_: Any, **__: Any) -> Any:
        context = self._play_context
        return {"host": context.remote_addr, "port": context.port, "remote_user": context.remote_user}[name]

    def exec_command(self, cmd: str, in_data: Any = None, sudoable: bool = True) -> tuple[int, bytes, bytes]:
        result = shell(cmd, False, {"stdin": in_data})
        return result["rc"], os.fsencode(result["stdout"]), os.fsencode(result["stderr"])

    def put_file(self, in_path: str, out_path: str) -> None:
        args = {"src": os.path.abspath(in_path), "dest": out_path, "decrypt": False}
        checked(ask("put", name="ansible.builtin.copy", args=args, become=True))

    def fetch_file(self, in_path: str, out_path: str) -> None:
        args = {"src": in_path, "dest": os.path.abspath(out_path), "flat": True}
        checked(ask("fetch", name="ansible.builtin.fetch", args=args, become=True))

    def reset(self) -> None:
        """The controller connects again by itself."""

    close = reset


class OnHost(ActionBase):
    """Replaces the methods of all plug-ins that reach a host, also of those that another plug-in loads."""

    def _execute_module(
        self, module_name: Any = None, module_args: Any = None, *_: Any, wrap_async: bool = False, **options: Any
    ) -> Entries:
        task = self._task
        name, args = module_name or task.action, dict(task.args if module_args is None else module_args)
        found = loader.module_loader.find_plugin_with_context(name)
        file = None
        if found.resolved:
            name = found.resolved_fqcn
            is_own = self.is_original or "." not in name or name.startswith("ansible.legacy.")
            has_hidden = any(key.startswith("_") and key not in ("_raw_params", "_uses_shell") for key in args)
            if is_own or (name.startswith(("ansible.builtin.", "ansible.posix.")) and (has_hidden or name.split(".")[-1] in IN_PYTHON)):
                file = found.plugin_resolved_path
        modes = {"check": task.check_mode, "diff": task.diff, "background": wrap_async, "become": True}
        return ask("module", name=name, file=file, args=args, ignores_unknown=options.get("ignore_unknown_opts"), **modes)

    def _low_level_execute_command(
        self, cmd: str, sudoable: bool = True, in_data: Any = None, executable: Any = None, *_: Any, chdir: Any = None, **__: Any
    ) -> Entries:
        result = shell(cmd, sudoable, {"stdin": in_data, "executable": executable, "chdir": chdir})
        return {key: result.get(key) for key in ("rc", "stdout", "stdout_lines", "stderr", "stderr_lines")}

    def _make_tmp_path(self, remote_user: Any = None) -> str:
        made = checked(shell('mktemp -d "${TMPDIR:-/tmp}/ansible-tmp-XXXXXXXXXX"'))
        self._connection._shell.tmpdir = path = made["stdout"].strip() + "/"
        temporary.add(path)
        return path

    def _remove_tmp_path(self, tmp_path: Any, force: bool = False) -> None:
        """All temporary folders are removed when the task ends."""

    def _fixup_perms2(self, remote_paths: Any, remote_user: Any = None, execute: bool = True) -> Any:
        if execute:
            checked(shell(shlex.join(["chmod", "u+x", "--", *remote_paths])))
        return remote_paths

    if hasattr(ActionBase, "register_host_variables"):

        def register_host_variables(self, variables: Entries, layer: Any = None) -> None:
            registered["REGISTER_VARS" if layer is None else layer.name] = variables


temporary: set[str] = set()
# The variables that the plug-in sets for its host, by the name of their layer.
registered: dict[str, Entries] = {}


def open_vaults(files: DataLoader, passwords: list[Any]) -> None:
    """Lets plug-ins read encrypted files. The controller learns their text, so that it can mask it."""
    secrets = [(name, vault.VaultSecret(bytes(password))) for name, password in passwords]
    files.set_vault_secrets(secrets)
    if hasattr(vault, "VaultSecretsContext"):
        vault.VaultSecretsContext.initialize(vault.VaultSecretsContext(secrets))
    decrypt = vault.VaultLib.decrypt

    def reporting(*args: Any, **options: Any) -> bytes:
        plain = decrypt(*args, **options)
        ask("decrypted", text=plain.decode("utf-8", "replace"))
        return plain

    vault.VaultLib.decrypt = reporting


def load(asked: Entries, files: DataLoader, variables: Entries) -> ActionBase:
    for kind, folder in asked["folders"]:
        getattr(loader, kind + "_loader").add_directory(folder)
    task, context = Task(), PlayContext()
    for target, values in ((task, asked["task"]), (context, asked["context"])):
        for name, value in {**asked["both"], **values}.items():
            setattr(target, name, marked(value, name in ("args", "environment")))
    task.set_loader(files)
    task.squash()
    Task.get_search_path = lambda _: list(asked["search_path"])
    if asked["role"]:
        name = variables.get("ansible_role_name")
        task._role = types.SimpleNamespace(_role_path=asked["role"], _role_name=name, get_name=lambda **_: name)
    connection, templar = Connection(asked["transport"], context), Templar(loader=files, variables=variables)
    plugin = loader.action_loader.get(
        asked["plugin"], task=task, connection=connection, play_context=context, loader=files, templar=templar, shared_loader_obj=loader
    )
    if plugin is None:
        raise LookupError(f"the action plug-in `{asked['plugin']}` cannot be loaded")
    return plugin


def run(asked: Entries) -> Any:
    ActionBase.is_original = asked["is_original"]
    Display().verbosity = asked["verbosity"]
    files = DataLoader()
    files.set_basedir(asked["basedir"])
    open_vaults(files, asked["vault"])
    variables = {**marked(asked["variables"]), "hostvars": HostVars()}
    if trust is Trusted:
        # up to ansible-core 2.18, this is a variable
        variables.setdefault("omit", f"__omit_place_holder__{os.urandom(20).hex()}")
    variables["vars"] = dict(variables)
    try:
        return load(asked, files, variables).run(task_vars=variables)
    except errors.AnsibleActionSkip as ended:
        return {"msg": str(ended), **ended.result}
    finally:
        files.cleanup_all_tmp_files()
        if temporary:
            shell(shlex.join(["rm", "-rf", "--", *temporary]), tidies=True)


def serve(asked: Entries) -> None:
    printed = io.StringIO()
    try:
        with contextlib.redirect_stdout(printed), contextlib.redirect_stderr(printed):
            answer = {"value": to_wire(run(asked)), "registered": registered}
    except errors.AnsibleActionFail as problem:
        result = {key: value for key, value in problem.result.items() if key != "exception"}
        answer = {"failed": str(problem), "result": {"msg": str(problem), **result}}
    except Exception as problem:  # noqa: BLE001 (plug-ins can raise any exception)
        answer = {"failed": str(problem) or type(problem).__name__}
    say({**answer, "printed": printed.getvalue()})


def main() -> None:
    # ansible-core deletes its temporary folder at a normal exit
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    for name, method in vars(OnHost).items():
        if isinstance(method, types.FunctionType):
            setattr(ActionBase, name, method)
    for number, line in enumerate(incoming):
        asked = from_line(line)
        if number == 0:
            find_collections(asked["collections"])
        child = os.fork()
        if child == 0:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            serve(asked)
            os._exit(ANSWERED)
        if os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) != ANSWERED:
            return


main()
