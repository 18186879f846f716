# Packs a module with the controller's ansible-core, with a placeholder for its arguments.
# In: JSON on standard input. Out, on standard output: a line with the version of ansible-core, a line of JSON with the paths that the
# result depends on, and the packed module. Exit status 3: this ansible-core cannot pack the module; 4: it does not have the module.
import glob
import json
import os
import sys

from values import find_collections

opened: set[str] = set()


def note_file(event: str, arguments: tuple[object, ...]) -> None:
    if event == "open" and isinstance(arguments[0], (str, bytes, os.PathLike)):
        opened.add(os.fsdecode(arguments[0]))


def sources(collections: list[str], libraries: list[str]) -> list[str]:
    """The files that were read, and the folders in which a new file could take the place of one."""
    imported = {vars(module).get("__file__") or "" for module in list(sys.modules.values()) if hasattr(module, "__dict__")}
    files = {path for path in opened | imported if path.endswith((".py", ".yml", ".json", ".cfg"))}
    folders = {os.path.dirname(path) for path in files if path.endswith(".py")}

    for root in collections + sys.path:
        top = root if os.path.basename(root) == "ansible_collections" else os.path.join(root, "ansible_collections")
        folders.update([top], glob.glob(glob.escape(top) + "/*"))
    for library in libraries:
        folders.update(folder for folder, _, _ in os.walk(library))
    return sorted({os.path.abspath(path) for path in files | folders})


sys.addaudithook(note_file)
asked = json.load(sys.stdin)
args = {"quorate": asked["mark"]}
try:
    from ansible import release
    from ansible.executor.module_common import modify_module
    from ansible.parsing.dataloader import DataLoader
    from ansible.plugins import loader
    from ansible.template import Templar
except ImportError as problem:
    print(problem, file=sys.stderr)
    sys.exit(3)

find_collections(asked["collections"])
for folder in asked["module_utils"]:
    loader.module_utils_loader.add_directory(folder)
name, path = asked["name"], asked["path"]
if not path:
    found = loader.module_loader.find_plugin_with_context(name)
    path = found.plugin_resolved_path if found.resolved else None
    if not path or not path.endswith(".py"):
        sys.exit(4)
    name = getattr(found, "resolved_fqcn", None) or name
values = {"ansible_python_interpreter": "/usr/bin/python3"}
templar = Templar(loader=DataLoader(), variables=values)
built = modify_module(
    module_name=name,
    module_path=path,
    module_args=args,
    templar=templar,
    task_vars=values,
    module_compression="ZIP_DEFLATED",
    environment={},
)
# before ansible-core 2.19, `modify_module` returns a tuple
data = built[0] if isinstance(built, tuple) else built.b_module_data
text = data.decode("utf-8")
given = repr(json.dumps({"ANSIBLE_MODULE_ARGS": args}))
if text.count(given) != 1:
    print("the payload of ansible-core " + release.__version__ + " has another form", file=sys.stderr)
    sys.exit(3)
print(release.__version__, json.dumps(sources(asked["collections"], asked["module_utils"])), sep="\n")
sys.stdout.write(text.replace(given, asked["place"]))
