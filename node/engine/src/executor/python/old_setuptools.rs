//! Runs setuptools from before August 2019, which wrote the metadata of many published files.
//!
//! It needs names that Python has removed since. Before 40.8 it also has no hooks for sources without a build system.

/// Python code for the runner of build hooks. `restore` adds the removed names. `SetupCommands` has the hooks.
pub(super) const OLD_SETUPTOOLS: &str = r"
def restore():
    import collections, collections.abc, distutils.command, html, html.parser, sys, types
    from distutils.cmd import Command
    for name in collections.abc.__all__:
        if not hasattr(collections, name):
            setattr(collections, name, getattr(collections.abc, name))
    if not hasattr(html.parser.HTMLParser, 'unescape'):
        html.parser.HTMLParser.unescape = staticmethod(html.unescape)
    # Commands for Windows installers are listed and loaded, but not run.
    empty = {'user_options': [], **dict.fromkeys(['initialize_options', 'finalize_options', 'run'], lambda self: None)}
    module = types.ModuleType('distutils.command.bdist_wininst')
    module.bdist_wininst = type('bdist_wininst', (Command,), empty)
    sys.modules.setdefault(module.__name__, module)

class SetupCommands:
    def run(self, *argv):
        import os, runpy, sys
        sys.argv = ['setup.py', *argv]
        sys.path.insert(0, os.getcwd())
        runpy.run_path('setup.py', run_name='__main__')

    def requires(self, settings):
        import setuptools.dist
        found = []
        def fetch(self, requires):
            found.extend([requires] if isinstance(requires, str) else requires)
            raise SystemExit
        setuptools.dist.Distribution.fetch_build_eggs = fetch
        try:
            self.run('egg_info')
        except SystemExit:
            pass
        return found

    def build(self, command, out, settings):
        import os
        before = set(os.listdir(out))
        self.run(command, '--dist-dir', out, *settings.get('--global-option', []))
        return min(set(os.listdir(out)) - before)

    get_requires_for_build_wheel = get_requires_for_build_sdist = requires

    def build_wheel(self, out, settings):
        return self.build('bdist_wheel', out, settings)

    def build_sdist(self, out, settings):
        return self.build('sdist', out, settings)
";
