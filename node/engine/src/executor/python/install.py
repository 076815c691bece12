# Installs the pure wheels in /build/src into the environment that runs this, and packs it as /build/out/environment.tar.
import configparser
import contextlib
import glob
import importlib
import importlib.util
import os
import site
import sys
import tarfile
import zipfile

packages = os.path.join(sys.prefix, "lib", f"python{sys.version_info.major}.{sys.version_info.minor}", "site-packages")
for path in sorted(glob.glob("/build/src/*.whl")):
    with zipfile.ZipFile(path) as wheel:
        for member in wheel.infolist():
            if member.filename.split("/")[0].endswith(".data"):
                sys.exit("this wheel needs pip")
            made = wheel.extract(member, packages)
            if member.external_attr >> 16 & 0o100:
                os.chmod(made, 0o755)

for path in sorted(glob.glob(packages + "/*.dist-info/entry_points.txt")):
    points = configparser.ConfigParser(delimiters="=", interpolation=None)
    points.optionxform = str  # type: ignore[assignment,method-assign]
    points.read(path, encoding="utf-8")
    for name, target in points.items("console_scripts") if points.has_section("console_scripts") else []:
        module, function = (part.strip() for part in target.split("[")[0].split(":"))
        script = os.path.join(sys.prefix, "bin", os.path.basename(name))
        with open(script, "x") as file:
            file.write(f"#!{sys.executable}\nimport sys\nfrom {module} import {function.split('.')[0]}\n")
            file.write(f'if __name__ == "__main__":\n    sys.exit({function}())\n')
        os.chmod(script, 0o755)

# Compiling these modules takes longer than most builds. Importing them leaves their byte code.
site.addsitedir(packages)
MODULES = """setuptools.build_meta setuptools.config.pyprojecttoml setuptools.config._validate_pyproject setuptools.command.egg_info
        setuptools.command.bdist_wheel setuptools.command.build setuptools.command.build_py setuptools.command.build_ext
        setuptools.command.install setuptools.command.install_lib setuptools.command.install_egg_info wheel.bdist_wheel setuptools_scm
        hatchling.build hatchling.builders.wheel hatchling.builders.sdist hatchling.metadata.core hatchling.plugin.manager pluggy
        packaging.requirements packaging.licenses flit_core.buildapi poetry.core.masonry.api pdm.backend"""
for module in MODULES.split():
    with contextlib.suppress(Exception):
        importlib.import_module(module)

with tarfile.open("/build/out/environment.tar", "w", format=tarfile.GNU_FORMAT) as archive:
    for folder, _, names in os.walk(sys.prefix):
        for path in (os.path.join(folder, name) for name in names if name != "pyvenv.cfg"):
            if os.path.islink(path):
                continue
            if "__pycache__" in folder and os.path.exists(importlib.util.source_from_cache(path)):
                # Unpacking changes the times of files, so the byte code must name its source by hash (PEP 552).
                with open(importlib.util.source_from_cache(path), "rb") as source, open(path, "r+b") as code:
                    code.seek(4)
                    code.write(b"\3\0\0\0" + importlib.util.source_hash(source.read()))
            entry = tarfile.TarInfo("environment" + path[len(sys.prefix) :])
            status = os.stat(path)
            entry.size, entry.mode = status.st_size, status.st_mode & 0o755
            with open(path, "rb") as content:
                archive.addfile(entry, content)
