# Runs filters, tests and lookups written in Python, with the controller's ansible-core.
# In: one line of JSON for each request, on standard input. Out: one line for each answer. While a plug-in runs, it can
# request variables with {"ask": [name, ...]} and {"names": [...]}, and a template with {"render": text, "with": {...}};
# the next line on standard input is the answer.
# The answer has the "warnings" of the plug-in.
# Exit status 3: this ansible-core does not support it.
import contextlib
import functools
import io
import json
import os
import re
import sys
from collections.abc import Iterator
from typing import Any

from values import find_collections, from_line, marked, to_line, to_wire

answers = os.fdopen(os.dup(1), "w", encoding="utf-8")
os.dup2(2, 1)  # the output of plug-ins must not get between the answers
asked = json.loads(sys.stdin.readline())
try:
    from ansible import template
    from ansible.parsing.dataloader import DataLoader
    from ansible.plugins import loader
except ImportError as problem:
    print(problem, file=sys.stderr)
    sys.exit(3)
find_collections(asked["collections"])
LOADERS = {"filter": loader.filter_loader, "test": loader.test_loader, "lookup": loader.lookup_loader}
# before ansible-core 2.19, text has no mark of trust, and nothing is rendered
is_trusted = getattr(template, "is_trusted_as_template", lambda _: False)
files = DataLoader()
files.set_basedir(asked["basedir"])


def say(answer):
    answers.write(to_line(answer) + "\n")
    answers.flush()


def ask(question):
    say(question)
    answer = from_line(sys.stdin.readline())
    if "failed" in answer:
        raise RuntimeError(answer["failed"])
    return marked(answer)


class Variables(dict):
    """A mapping that requests its values from the controller when they are read."""

    def __init__(self, path=()):
        super().__init__()
        self.path = list(path)
        self.changed: dict[str, Any] = {}

    def __setitem__(self, key: str, value: Any) -> None:
        self.changed[key] = value
        dict.__setitem__(self, key, value)

    def update(self, *others: Any, **more: Any) -> None:
        for key, value in dict(*others, **more).items():
            self[key] = value

    def find(self, key):
        if not dict.__contains__(self, key):
            answer = ask({"ask": [*self.path, key]})
            if "value" in answer:
                dict.__setitem__(self, key, answer["value"])
            elif "mapping" in answer:
                dict.__setitem__(self, key, Variables([*self.path, key]))
            else:
                return False
        return True

    def __getitem__(self, key):
        if not self.find(key):
            raise KeyError(key)
        return dict.__getitem__(self, key)

    def __contains__(self, key):
        return self.find(key)

    def get(self, key, default=None):
        return self[key] if self.find(key) else default

    def keys(self):
        return ask({"names": self.path})["value"]

    def __iter__(self):
        return iter(self.keys())

    def __len__(self):
        return len(self.keys())

    def items(self):
        return [(key, self[key]) for key in self.keys()]

    def values(self):
        return [self[key] for key in self.keys()]

    def copy(self) -> "Variables":
        copied = Variables(self.path)
        copied.update(self.changed)
        return copied

    __copy__ = copy

    # from here on: the interface of Jinja's context, for filters that need it
    resolve = get

    @property
    def environment(self):
        from jinja2.sandbox import SandboxedEnvironment

        environment = SandboxedEnvironment()
        environment.filters = Functions("filter", environment.filters)
        environment.tests = Functions("test", environment.tests)
        return environment

    @property
    def eval_ctx(self):
        from jinja2.nodes import EvalContext

        return EvalContext(self.environment)

    def get_all(self):
        return self

    parent = property(get_all)


class Functions(dict):
    """Filters or tests by name: those of Ansible, then those of Jinja."""

    def __init__(self, kind: str, of_jinja: dict[str, Any]) -> None:
        super().__init__()
        self.kind = kind
        self.of_jinja = of_jinja

    def __missing__(self, name):
        found = LOADERS[self.kind].get(name)
        return self.of_jinja[name] if found is None else found.j2_function

    def get(self, name: str, default: Any = None) -> Any:
        return self[name] if name in self else default

    def __contains__(self, name):
        return name in self.of_jinja or LOADERS[self.kind].get(name) is not None


class Templar:
    """The part of Ansible's templar that lookups use. The controller renders; variables and terms are already rendered."""

    environment = property(lambda _: Variables().environment)
    basedir = asked["basedir"]
    _loader = files

    def __init__(self, variables: Any = None) -> None:
        self.available_variables = Variables() if variables is None else variables

    def copy_with_new_env(self, available_variables: Any = None, **_: Any) -> "Templar":
        return Templar(self.available_variables if available_variables is None else available_variables)

    @contextlib.contextmanager
    def set_temporary_context(self, available_variables: Any = None, **_: Any) -> Iterator[None]:
        before = self.available_variables
        self.available_variables = before if available_variables is None else available_variables
        try:
            yield
        finally:
            self.available_variables = before

    def render(self, text: str, more: Any = None) -> Any:
        variables = self.available_variables
        changed = variables.changed if isinstance(variables, Variables) else variables
        return ask({"render": text, "with": {**changed, **(more or {})}})["value"]

    def template(self, variable: Any, *_: Any, **__: Any) -> Any:
        if isinstance(variable, list):
            return [self.template(item) for item in variable]
        if type(variable) is dict:
            return {key: self.template(value) for key, value in variable.items()}
        return self.render(variable) if self.is_template(variable) and is_trusted(variable) else variable

    do_template = template

    def evaluate_expression(self, expression: str, local_variables: Any = None, **_: Any) -> Any:
        if not is_trusted(expression):
            raise ValueError("Encountered untrusted template or expression.")
        return self.render("{{ " + expression + " }}", local_variables)

    def evaluate_conditional(self, conditional: Any) -> bool:
        return conditional if isinstance(conditional, bool) else bool(self.evaluate_expression(conditional))

    def is_template(self, data: Any, *_: Any) -> bool:
        return isinstance(data, str) and any(mark in data for mark in ("{{", "{%", "{#"))

    is_possibly_template = is_template


folders: list[list[str]] = []


def add_folders(wanted: list[list[str]]) -> None:
    """An included role can bring further plug-ins, also with a name that was used before."""
    if wanted != folders:
        folders[:] = wanted
        function_of.cache_clear()
        for kind, folder in folders:
            if kind in LOADERS:
                LOADERS[kind].add_directory(folder)


@functools.cache
def function_of(kind: str, name: str) -> Any:
    return LOADERS[kind].get(name).j2_function


def load_plugin(question):
    kind, name = question["kind"], question["name"]
    if kind not in LOADERS:
        return getattr(loader, kind + "_loader").find_plugin(name)
    if kind == "lookup":
        return LOADERS[kind].get(name, loader=files, templar=Templar())
    return LOADERS[kind].get(name)


def run(question):
    # only lookups have a templar
    terms, options = marked([question["terms"], question["options"]], question["kind"] == "lookup")
    if question["kind"] == "lookup":
        return load_plugin(question).run(terms, variables=Variables(), **options)
    function = function_of(question["kind"], question["name"])
    first_argument = getattr(getattr(function, "jinja_pass_arg", None), "name", None)
    if first_argument:
        context = Variables()
        objects = {"context": context, "environment": context.environment}
        terms.insert(0, objects.get(first_argument) or context.eval_ctx)
    return function(*terms, **options)


def documented_options(question: dict[str, Any]) -> Any:
    from ansible.utils.plugin_docs import get_docstring

    path = load_plugin(question)
    return path and get_docstring(path, loader.fragment_loader)[0]["options"]


def answer_to(question: dict[str, Any]) -> Any:
    add_folders(question["folders"])
    if question["do"] == "find":
        return load_plugin(question) is not None
    if question["do"] == "file":
        return load_plugin(question)
    if question["do"] == "options":
        return documented_options(question)
    # of the result of a test, only its truth counts
    return to_wire(run(question), strict=question["kind"] != "test")


def warnings_in(printed: str) -> list[str]:
    plain = re.sub(r"\x1b\[[0-9;]*m", "", printed)
    return [" ".join(text.split()) for text in re.split(r"(?m)^\[(?:DEPRECATION )?WARNING\]: ", plain)[1:]]


for line in sys.stdin:
    sys.stderr = printed = io.StringIO()
    try:
        answer = {"value": to_wire(answer_to(from_line(line)))}
    except Exception as problem:  # noqa: BLE001 (plug-ins can raise any exception)
        answer = {"failed": str(problem) or type(problem).__name__}
    if printed.tell():
        answer["warnings"] = warnings_in(printed.getvalue())
    say(answer)
