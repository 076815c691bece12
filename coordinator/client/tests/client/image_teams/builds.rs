//! The steps of five Containerfiles, run with the real tools. The programs of the base images are stand-ins.

use std::fs;
use std::path::PathBuf;

use quorate_proto::Digest;
use serde_json::json;

use super::upstream::{GOOD, Upstream, run, write};

/// One build, with the folders `checkout`, `base` for the base image, and `root` for the layer on top of it.
pub(super) struct Build {
    pub(super) folder: PathBuf,
    /// The program that the team compiled.
    pub(super) compiled: Option<Digest>,
}

impl Build {
    /// Begins beside the folder of the published packages, which scripts know as `../upstream`.
    fn new(upstream: &Upstream, version: &str, checkout: &[(&str, &str)]) -> Self {
        let folder = upstream.folder.with_file_name(version);
        write(&folder, &[("base/", ""), ("root/", "")]);
        write(&folder.join("checkout"), checkout);
        Self { folder, compiled: None }
    }

    /// Makes the base image a Debian with these files besides, as the official images of languages are.
    fn install_debian(&self, more: &[(&str, &str)]) {
        write(&self.folder.join("base"), &[&[("etc/passwd", "root:x:0:0::/root:/bin/sh\n"), ("var/lib/dpkg/", "")], more].concat());
        self.run(
            r#"PATH=$PATH:/usr/sbin:/sbin dpkg --root="$PWD/base" --log="$PWD/dpkg.log" --force-not-root --force-script-chrootless \
                   --install ../upstream/*.deb"#,
        );
    }

    fn run(&self, script: &str) {
        run(&self.folder, script);
    }

    /// Packs one of the folders.
    pub(super) fn layer(&self, name: &str) -> Vec<u8> {
        self.run(&format!("tar -cf {name}.tar -C {name} ."));
        fs::read(self.folder.join(format!("{name}.tar"))).expect("packed")
    }

    /// The bytes of a file of the image.
    pub(super) fn read(&self, path: &str) -> Vec<u8> {
        ["root", "base"].iter().find_map(|layer| fs::read(self.folder.join(layer).join(path)).ok()).unwrap_or_else(|| panic!("{path}"))
    }
}

/// `COPY . /app` and `uv sync`, with bytecode, as uv's guide has it.
pub(super) fn with_uv(upstream: &Upstream, version: &str) -> Build {
    let project = format!(
        "[project]\nname = \"shop\"\nversion = \"1.0\"\nrequires-python = \">=3.9\"\ndependencies = [\"library=={version}\"]\n\
         [project.scripts]\nshop = \"shop:main\"\n[build-system]\nrequires = [\"uv_build\"]\nbuild-backend = \"uv_build\"\n"
    );
    let files = [("pyproject.toml", &*project), ("src/shop/__init__.py", "from library import main\n"), (".gitignore", ".venv\n")];
    let build = Build::new(upstream, version, &files);
    build.run(
        r#"export UV_NO_CONFIG=1 UV_OFFLINE=1 UV_CACHE_DIR="$PWD/cache" UV_FIND_LINKS="$PWD/../upstream/wheels" UV_PYTHON=python3
           uv lock --no-index --directory checkout
           cp -r checkout root/app
           uv sync --no-index --frozen --compile-bytecode --link-mode=copy --directory root/app
           root/app/.venv/bin/python -B root/app/.venv/bin/shop"#,
    );
    let python = fs::read_link(build.folder.join("root/app/.venv/bin/python")).expect("a link");
    build.install_debian(&[(&format!(".{}*", python.display()), "\x7fELF python")]);
    build
}

/// `COPY . /app` and `npm ci`, which leaves its cache and its log.
pub(super) fn with_npm(upstream: &Upstream, version: &str) -> Build {
    let manifest = json!({ "name": "shop", "version": "1.0.0", "private": true, "dependencies": { "library": version } }).to_string();
    let files = [("package.json", &*manifest), ("server.js", "require('library/cli')\n"), (".gitignore", "node_modules\n")];
    let build = Build::new(upstream, version, &files);
    build.install_debian(&[("usr/local/bin/node*", "\x7fELF node"), ("usr/local/bin/docker-entrypoint.sh*", "#!/bin/sh\nexec \"$@\"\n")]);
    build.run(&format!(
        r#"options="--registry={} --noproxy=127.0.0.1 --no-audit --no-fund --no-update-notifier"
           (cd checkout && npm install --package-lock-only --cache=../cache $options)
           cp -r checkout root/app
           cd root/app
           npm ci --omit=dev --cache=../root/.npm $options
           node server.js"#,
        upstream.npm
    ));
    build
}

/// A static program on a base that has Debian's files without dpkg, and an `os-release` of its own.
pub(super) fn with_go(upstream: &Upstream, version: &str) -> Build {
    let manifest = format!("module shop.example/server\n\ngo 1.19\n\nrequire go.example/library v{version}\n");
    let source = "package main\n\nimport \"go.example/library\"\n\nfunc main() { println(library.Name()) }\n";
    let build = Build::new(upstream, version, &[("go.mod", &manifest), ("main.go", source), (".gitignore", "/bin\n")]);
    build.run(
        r#"mkdir -p base/var/lib/dpkg/status.d
           dpkg-deb --extract ../upstream/base-files.deb base
           dpkg-deb --field ../upstream/base-files.deb >base/var/lib/dpkg/status.d/base-files
           (cd base && md5sum usr/lib/os-release etc/issue >var/lib/dpkg/status.d/base-files.md5sums)
           export GOPROXY="file://${PWD%/*}/upstream/go" GOSUMDB=off GOMODCACHE="$PWD/modules" GOFLAGS=-modcacherw GOTOOLCHAIN=local
           cd checkout
           CGO_ENABLED=0 go build -mod=mod -buildvcs=false -ldflags='-s -w' -o bin/server
           cp bin/server ../root/"#,
    );
    let written = [
        ("usr/lib/os-release", "PRETTY_NAME=\"Distroless\"\nNAME=\"Debian GNU/Linux\"\nID=\"debian\"\nVERSION_ID=\"12\"\n"),
        ("etc/passwd", "nonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin\n"),
        ("etc/nsswitch.conf", "hosts: files dns\n"),
        ("etc/ssl/certs/ca-certificates.crt", "-----BEGIN CERTIFICATE-----\n"),
    ];
    write(&build.folder.join("base"), &written);
    Build { compiled: Some(Digest::of(&build.read("server"))), ..build }
}

/// A jar with its libraries stored in `BOOT-INF/lib`, on a base with a Java runtime.
pub(super) fn with_spring(upstream: &Upstream, version: &str) -> Build {
    let source = "public class Shop { public static void main(String[] arguments) {} }\n";
    let build = Build::new(upstream, version, &[("src/Shop.java", source), (".gitignore", "target/\n")]);
    build.install_debian(&[("opt/java/bin/java*", "\x7fELF java"), ("opt/java/lib/modules", "classes"), ("opt/java/release", "17\n")]);
    build.run(&format!(
        "mkdir -p root/app checkout/target/jar/BOOT-INF/lib
         cp ../upstream/jars/library-{version}.jar checkout/target/jar/BOOT-INF/lib/
         cd checkout
         javac -d target/jar/BOOT-INF/classes src/Shop.java
         jar --create --no-compress --file target/shop.jar --main-class org.springframework.boot.loader.launch.JarLauncher -C target/jar .
         cp target/shop.jar ../root/app/"
    ));
    Build { compiled: Some(Digest::of(&build.read("app/shop.jar"))), ..build }
}

/// `pip install` and a start script, on a base with apk's database. Here the library is the base's musl.
pub(super) fn on_alpine(upstream: &Upstream, version: &str) -> Build {
    let build = Build::new(upstream, version, &[("main.py", "import library\n"), ("start.sh*", "#!/bin/sh\nexec python3 main.py\n")]);
    let database = format!(
        "P:busybox\nV:1.36.1-r29\nA:x86_64\no:busybox\nF:bin\nR:busybox\n\nP:musl\nV:{version}-r0\nA:x86_64\no:musl\nF:lib\nR:ld-musl.so.1\n\n"
    );
    let base = [
        ("bin/busybox*", "\x7fELF busybox"),
        ("bin/sh->/bin/busybox", ""),
        ("etc/alpine-release", "3.20.3\n"),
        ("etc/apk/world", "busybox\n"),
        ("etc/os-release", "ID=alpine\nVERSION_ID=3.20.3\n"),
        ("etc/profile", "umask 022\n"),
        ("lib/apk/db/installed", &database),
        ("lib/ld-musl.so.1*", "\x7fELF musl"),
        ("usr/local/bin/python3*", "\x7fELF python"),
    ];
    write(&build.folder.join("base"), &base);
    build.run(&format!(
        "cp -r checkout root/app
         python3 -m pip --isolated install --no-index --no-cache-dir --find-links ../upstream/wheels --target root/app/vendor library=={GOOD}"
    ));
    build
}
