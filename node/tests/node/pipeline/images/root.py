"""Makes a small root in the folder argv[1] from this machine's shell, Python, pip and C compiler."""

import glob
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from importlib.metadata import distribution

import pip

# A compiler elsewhere may be a wrapper, which does not work without the rest of its installation.
SYSTEM_PATH = "/usr/bin:/bin"

major, minor = sys.version_info[:2]
root, name = sys.argv[1], f"python{major}.{minor}"
programs: list[str] = []


def copy(source: str | None, to: str) -> None:
    assert source, f"this machine lacks {to}"
    os.makedirs(os.path.dirname(root + to), exist_ok=True)
    shutil.copy2(source, root + to)
    programs.append(source)


def said(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True).stdout.strip()


copy(shutil.which("sh"), "/bin/sh")
for tool in "gcc", "as", "ld", "rm", "mkdir", "cp":
    copy(shutil.which(tool, path=SYSTEM_PATH), "/usr/bin/" + tool)
for part in "cc1", "collect2":
    path = os.path.normpath(said(shutil.which("gcc", path=SYSTEM_PATH) or "gcc", "-print-prog-name=" + part))
    copy(path, path)

copy(os.path.realpath(getattr(sys, "_base_executable", sys.executable)), "/opt/_internal/bin/" + name)
library = f"{root}/opt/_internal/{sys.platlibdir}/{name}"
unused = "test site-packages idlelib tkinter lib2to3 ensurepip config-* sitecustomize.* _tkinter* _test* *.opt-?.pyc"
shutil.copytree(sysconfig.get_path("stdlib"), library, ignore=shutil.ignore_patterns(*unused.split()), ignore_dangling_symlinks=True)
shutil.copytree(pip.__path__[0], library + "/pip")
os.mkdir(library + "/pip.dist-info")
with open(library + "/pip.dist-info/METADATA", "w") as file:
    file.write(f"Name: pip\nVersion: {distribution('pip').version}\n")

needed = said("ldd", *programs, *glob.glob(sysconfig.get_path("stdlib") + "/lib-dynload/*.so"))
for soname, path in set(re.findall(r"(\S+) => (/\S+)", needed)):
    # Python's own libraries go where only Python looks. So does libgcc_s, because the node needs it and must bring its own.
    is_of_python = soname.startswith("libgcc_s") or "/lib-dynload/" in path
    copy(path, ("/opt/_internal/lib/" if is_of_python else "/usr/lib/") + soname)
for loader in set(re.findall(r"^\s+(/\S+) \(", needed, re.M)):
    copy(loader, loader)

os.mkdir(root + "/etc")
print(f"cp{major}{minor}", "/opt/_internal/bin/" + name)
