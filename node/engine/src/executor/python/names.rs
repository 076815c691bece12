//! Writes names in a built file as they were published, where they depend on the publisher's tools: the names of members, and the line
//! of a wheel that names the tool itself.
//!
//! Only names change. The comparison still sees every member and its content.

use quorate_proto::result::Assist;
use serde::{Deserialize, Serialize};

use crate::ecosystem::assist;
use quorate_inspect::registry::pypi::release::Names;

/// A Python function for the runner of build hooks. Returns which names it replaced in the file at `path`. It renames nothing if a new
/// name exists already.
pub(super) const RENAME: &str = r"
def rename(path, top_folder, python, generator):
    import base64, hashlib, os, re, tarfile, zipfile
    spare = path + '.renamed'
    if path.endswith('.whl') and (python or generator):
        with zipfile.ZipFile(path) as old:
            named = lambda name: re.sub(r'-py\d+\.\d+(?=-nspkg\.pth$)', '-py' + python, name) if python else name
            names, signed = {name: named(name) for name in old.namelist()}, {}
            for name in names if generator else []:
                if name.endswith('.dist-info/WHEEL'):
                    content = old.read(name)
                    published = re.sub(rb'(?m)^(Generator: )[^\r\n]*', lambda found: found[1] + generator.encode(), content)
                    if published != content:
                        signed[name] = published
            is_renamed = names.keys() != set(names.values())
            if not (is_renamed or signed) or len(set(names.values())) < len(names):
                return []
            def row_of(name, *rest):
                if name in signed:
                    hashed = base64.urlsafe_b64encode(hashlib.sha256(signed[name]).digest()).decode().rstrip('=')
                    rest = [f'sha256={hashed},{len(signed[name])}' + rest[0][len(rest[0].rstrip()):]]
                return ','.join([names.get(name, name), *rest])
            with zipfile.ZipFile(spare, 'w') as new:
                for member in old.infolist():
                    content = signed.get(member.filename) or old.read(member)
                    if member.filename.endswith('.dist-info/RECORD'):
                        content = ''.join(row_of(*row.split(',', 1)) for row in content.decode().splitlines(True)).encode()
                    member.filename = names[member.filename]
                    new.writestr(member, content)
            changed = ['python'] * is_renamed + ['generator'] * bool(signed)
    elif path.endswith('.tar.gz') and top_folder:
        with tarfile.open(path) as old:
            members = old.getmembers()
            tops = {member.name.split('/')[0] for member in members}
            if len(tops) != 1 or tops == {top_folder}:
                return []
            below = lambda name: top_folder + name[len(*tops):]
            with tarfile.open(spare, 'w:gz', format=tarfile.GNU_FORMAT) as new:
                for member in members:
                    content = old.extractfile(member) if member.isreg() else None
                    member.name, member.pax_headers = below(member.name), {}
                    if member.islnk():
                        member.linkname = below(member.linkname)
                    new.addfile(member, content)
            changed = ['top_folder']
    else:
        return []
    os.replace(spare, path)
    return changed
";

/// The arguments of [`RENAME`] besides the path.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Wanted<'a> {
    top_folder: Option<&'a str>,
    python: Option<&'a str>,
    generator: Option<&'a str>,
}

/// A name that was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Changed {
    /// The top folder of a source distribution.
    TopFolder,
    /// The Python version in the names of `.pth` files.
    Python,
    /// The tool that a wheel names.
    Generator,
}

impl<'a> From<&'a Names> for Wanted<'a> {
    fn from(names: &'a Names) -> Self {
        Self { top_folder: names.top_folder.as_deref(), python: names.python.as_deref(), generator: names.generator.as_deref() }
    }
}

/// The assist for a name that was replaced.
pub(super) fn assist_for(changed: Changed, names: &Names) -> Assist {
    let (name, value, reason) = match changed {
        Changed::TopFolder => (
            "top-folder",
            &names.top_folder,
            "the published source distribution has this top folder, which other versions of the tools spell otherwise",
        ),
        Changed::Python => {
            ("python-in-name", &names.python, "the names of published `.pth` files have the version of the publisher's Python")
        }
        Changed::Generator => {
            ("generator-name", &names.generator, "the published wheel names this tool, and the build was ordered to use another")
        }
    };
    assist(name, value.as_deref().unwrap_or_default(), reason)
}
