#!/usr/bin/env python3
"""Writes python.txt: each plug-in in Python, once in a project and once in a collection. The test `plug_ins_in_python` of
tests/runs.rs records what ansible-core prints, and compares. `OWN.` stands for the collection in a name."""

import textwrap
from pathlib import Path

MODULE = """from ansible.module_utils.basic import AnsibleModule
module = AnsibleModule({"word": {}}, supports_check_mode=True)
module.exit_json(word=module.params["word"], checks=module.check_mode)
"""


def action(body: str) -> str:
    head = "from ansible.errors import *\nfrom ansible.plugins.action import ActionBase\nclass ActionModule(ActionBase):\n"
    head += "    def run(self, tmp=None, task_vars=None):\n        super().run(tmp, task_vars)\n"
    return head + textwrap.indent(body, " " * 8) + "\n"


CASES: dict[str, tuple[dict[str, str], list[str]]] = {
    "values keep their types": (
        {"filter/own.py": "class FilterModule:\n    def filters(self): return {'same': lambda x: x, 'kind': lambda x: hasattr(x, 'year')}\n"},
        ["debug: msg={{ [(ports | OWN.same)[22], day | OWN.kind, (day | OWN.same).year, mark | OWN.same] }}"],
    ),
    "an action runs its module": (
        {"action/own.py": action("return self._execute_module(task_vars=task_vars)"), "modules/own.py": MODULE},
        ["{OWN.own: {word: '{{ text }}'}, check_mode: true, register: r}", "debug: msg={{ [r.word, r.checks] }}"],
    ),
    "an action reads and sets variables": (
        {
            "action/own.py": action(
                "seen = [self._templar.template(task_vars[name]) for name in ('text', 'far', 'raw')]\n"
                "return {'ansible_facts': {'seen': [*seen, task_vars['hostvars']['h3']['group_names'], task_vars['ports'][22]]}}"
            )
        },
        ["OWN.own:", "debug: var=seen"],
    ),
    "an action runs commands and transfers files": (
        {
            "action/own.py": action(
                "path = self._transfer_data(self._make_tmp_path() + 'f', 'sent')\n"
                "self._connection.fetch_file(path, 'back')\n"
                "ran = self._low_level_execute_command(f'cat {path} -; exit 3', in_data=b' in')\n"
                "return {'seen': [ran['rc'], ran['stdout'], open('back').read()], 'path': path}"
            )
        },
        ["{OWN.own: {}, register: r}", "debug: msg={{ r.seen + [r.path is exists] }}"],
    ),
    "an action extends template": (
        {
            "action/own.py": "from ansible.plugins.action.template import ActionModule as Template\nclass ActionModule(Template): pass\n",
            "templates/t.j2": "{{ text }} {{ hostvars.h2.inventory_hostname }}\n",
        },
        ["{OWN.own: {src: t.j2, dest: ./made, mode: '0640'}, loop: [1, 2]}", "debug: msg={{ lookup('pipe', 'stat -c %a made; cat made') }}"],
    ),
    "an action fails": (
        {"action/own.py": action("if self._task.args: raise AnsibleActionFail('no')\nreturn {'failed': True, 'msg': 'never'}")},
        ["{OWN.own: {a: 1}, register: a, failed_when: false, ignore_errors: true}", "{OWN.own: {}, register: b, failed_when: false}", "debug: msg={{ [a.msg, b.msg] }}"],
    ),
    "a module hides a built-in one": (
        {"modules/ping.py": MODULE},
        ["{ping: {word: mine}, collections: [t.c], register: r}", "debug: var=r.word"],
    ),
    "the implicit localhost has the Python of ansible-core": (
        {"modules/own.py": "import resolvelib\n" + MODULE},
        ["{OWN.own: {}, delegate_to: localhost}", "command: \"{{ ansible_playbook_python }} -c 'import resolvelib'\""],
    ),
}

PLAY = """@ play.yml
- hosts: h1
  gather_facts: false
  vars: {ports: {22: deny}, day: 2024-05-06, text: "on {{ inventory_hostname }}", far: "{{ hostvars.h2.group_names }}",
    raw: !unsafe "{{ 1 }}", mark: {__quorate_trusted: x}}
  tasks:
"""


def place(path: str, in_collection: bool) -> str:
    kind, name = path.split("/")
    if kind == "templates":
        return path
    if in_collection:
        return f"collections/ansible_collections/t/c/plugins/{path}"
    return f"library/{name}" if kind == "modules" else f"{kind}_plugins/{name}"


with Path(__file__).with_name("python.txt").open("w") as out:
    for title, (files, tasks) in CASES.items():
        for prefix in ("", "t.c."):
            out.write(f"== {title}, in a {'collection' if prefix else 'project'}\n")
            out.writelines(f"@ {place(path, bool(prefix))}\n{text}" for path, text in files.items())
            out.write(PLAY + "".join(f"    - {task.replace('OWN.', prefix)}\n" for task in tasks) + ">\n")
