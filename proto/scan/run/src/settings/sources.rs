//! The command-line options that say where registries, repositories and the cache are.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use anyhow::Context as _;
use quorate_inspect::definition::Definitions;
use quorate_inspect::git::address::Forge;
use quorate_inspect::git::{Direct, ForgeHost, Forges, GitAccess, Mirror, MirrorEnd, PublicRepository, TokenFile};
use quorate_inspect::provenance::{RootRefresh, TufRepository};
use quorate_inspect::{Inspector, Services};
use quorate_lockfile::PrivateScopes;
use quorate_lockfile::target::Python;
use quorate_projects::settings::{Company, ProjectState};
use quorate_proto::PackageType;
use quorate_registries::Http;
use quorate_registries::cache::{Cache, Reuse};
use quorate_registries::secret::redacted;
use quorate_report::advice::for_shell;

/// The default of `--python`.
const PYTHON: &str = "python3";

/// The variable that names a mirror of Sigstore's TUF repository, or is `off`.
const TUF_VARIABLE: &str = "QUORATE_TUF";
/// The variable that names the first `root.json` of that repository, if it is not Sigstore's.
const TUF_ROOT_VARIABLE: &str = "QUORATE_TUF_ROOT";

/// The types that `--registry` accepts. `conda`, `deb` and `buildspecs` only matter for rebuilds.
const REGISTRY_TYPES: [&str; 9] = ["cargo", "deb", "golang", "maven", "npm", "pypi", "conda", "go", "buildspecs"];

/// The options that say where registries, repositories and the cache are.
#[derive(Debug, Default, clap::Args)]
#[group(skip)]
#[non_exhaustive]
pub struct SourceOptions {
    /// Read repositories from a mirror: PREFIX=TEMPLATE; repeatable
    ///
    /// Example: `https://github.com/=/mirrors/{owner}+{name}/repo`
    #[arg(long, value_name = "RULE")]
    git_mirror: Vec<Mirror>,
    /// When a mirror was last updated: [PREFIX=]TIME; repeatable
    ///
    /// A newer release that its mirror lacks gets no result, instead of
    /// being flagged. Example: `https://github.com/owner/name=2026-07-24`
    #[arg(long, value_name = "END", verbatim_doc_comment)]
    git_mirror_ends: Vec<MirrorEnd>,
    /// File with one value of --git-mirror-ends per line
    #[arg(long, value_name = "FILE")]
    git_mirror_ends_file: Option<PathBuf>,
    /// Allow cloning from this self-hosted git host; repeatable
    #[arg(long, value_name = "HOST")]
    git_forge: Vec<Forge>,
    /// File with the token for a git host; repeatable
    ///
    /// Default: the host's usual variable, such as `GITHUB_TOKEN`.
    #[arg(long, value_name = "HOST=FILE")]
    git_token: Vec<TokenFile>,
    /// Treat every repository on this git host as public; repeatable
    ///
    /// On other hosts, a token is only used for public repositories.
    #[arg(long, value_name = "HOST")]
    git_all_public: Vec<ForgeHost>,
    /// Public repository that shows if its host is up; repeatable
    #[arg(long, value_name = "URL")]
    git_public_repository: Vec<PublicRepository>,
    /// Clone repositories that have no mirror (the default)
    #[arg(long, overrides_with = "no_git_direct")]
    git_direct: bool,
    /// Read only mirrors, like `QUORATE_GIT_DIRECT=never`
    #[arg(long)]
    no_git_direct: bool,
    /// Registry for a package type, such as `npm=http://localhost/`
    ///
    /// Default: the registry that this machine's package client uses. `go` is
    /// another name for `golang`. For rebuilds, `conda` names a mirror of
    /// conda-forge, from which cargo, Go, Java and Python are downloaded, and
    /// `buildspecs` names a copy of Reproducible Central.
    #[arg(long, value_name = "TYPE=URL", value_parser = typed_url, verbatim_doc_comment)]
    registry: Vec<(String, String)>,
    /// Directory with reviewed build definitions, one YAML file each
    #[arg(long, value_name = "DIR")]
    pub definitions: Option<PathBuf>,
    /// The Python interpreter for builds
    #[arg(long, value_name = "PYTHON", default_value = PYTHON)]
    pub python: PathBuf,
    /// Cache directory [default: ~/.cache/quorate]
    #[arg(long, value_name = "DIR", env = "QUORATE_CACHE_DIR", hide_env_values = true)]
    cache_dir: Option<PathBuf>,
    /// Ignore cached registry pages and files, and download everything again
    #[arg(long, default_value_if("all_history", "true", "true"))]
    refresh: bool,
    #[arg(skip)]
    stated: OnceLock<Stated>,
}

/// What the settings files add to the options, with the git hosts parsed.
#[derive(Debug)]
pub struct Stated {
    /// The tables of the files.
    pub company: Company,
    /// The self-hosted git hosts.
    pub hosts: Vec<Forge>,
    /// The user's token files.
    pub tokens: Vec<TokenFile>,
}

impl Stated {
    /// Reads the user's settings, and those of the project in the current directory.
    pub fn read(state: ProjectState<'_>) -> anyhow::Result<Self> {
        let company = Company::read(state)?;
        let hosts = company.git.hosts.iter().map(|host| host.parse()).collect::<Result<_, _>>().context("reading `git.hosts`")?;
        let tokens = company.git.tokens.iter().map(|(host, path)| format!("{host}={}", path.display()).parse());
        let tokens = tokens.collect::<Result<_, _>>().context("reading `git.tokens`")?;
        Ok(Self { company, hosts, tokens })
    }
}

/// The options that say where the repositories of actions are, for a command that reads no other repository.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[non_exhaustive]
pub struct ActionSources {
    /// Read the repositories of actions from a mirror: PREFIX=TEMPLATE
    #[arg(long, value_name = "RULE")]
    git_mirror: Vec<Mirror>,
}

impl ActionSources {
    /// Returns these options, with the defaults for all others.
    pub fn with_defaults(&self) -> SourceOptions {
        SourceOptions { git_mirror: self.git_mirror.clone(), ..SourceOptions::of_environment() }
    }
}

impl SourceOptions {
    /// Returns the options of a command that has no flags for them: the defaults, and what environment variables set.
    pub fn of_environment() -> Self {
        let cache_dir = std::env::var_os("QUORATE_CACHE_DIR").map(PathBuf::from);
        Self { python: PYTHON.into(), cache_dir, ..Self::default() }
    }

    /// Completes the options with what the settings files state. Only the first call counts, because a process works on one project.
    pub fn read_company(&self, state: ProjectState<'_>) -> anyhow::Result<()> {
        let stated = Stated::read(state)?;
        self.stated.get_or_init(|| stated);
        Ok(())
    }

    /// Returns the private names of the settings that apply.
    pub fn private(&self) -> PrivateScopes {
        self.stated.get().map_or_default(|stated| stated.company.private.clone())
    }

    /// Returns the registries that the settings call public, apart from the private names.
    pub fn public_registries(&self) -> Vec<String> {
        self.stated.get().map_or_default(|stated| stated.company.registries.urls())
    }

    /// Returns the token files. Of several for one host, the first counts.
    pub fn token_files(&self) -> Vec<TokenFile> {
        self.git_token.iter().chain(self.stated.get().into_iter().flat_map(|stated| &stated.tokens)).cloned().collect()
    }

    fn git_hosts(&self) -> Vec<Forge> {
        self.git_forge.iter().chain(self.stated.get().into_iter().flat_map(|stated| &stated.hosts)).cloned().collect()
    }

    /// Returns the typed options that lead to registries and repositories, each after a space and without any password.
    pub(crate) fn typed(&self) -> String {
        let mut options: Vec<_> = self.registry.iter().map(|(kind, url)| format!("--registry={kind}={url}")).collect();
        options.extend(self.git_mirror.iter().map(|mirror| format!("--git-mirror={}={}", mirror.prefix, mirror.template)));
        options.extend(self.git_mirror_ends_file.iter().map(|file| format!("--git-mirror-ends-file={}", file.display())));
        options.extend(self.git_forge.iter().map(|host| format!("--git-forge={host}")));
        options.extend(self.git_token.iter().map(|token| format!("--git-token={token}")));
        // The option describes one token, and whoever pastes the command may have another in the environment.
        options.extend(self.git_all_public.iter().filter(|_| !self.git_token.is_empty()).map(|host| format!("--git-all-public={host}")));
        options.extend(self.definitions.iter().map(|directory| format!("--definitions={}", directory.display())));
        options.extend(self.no_git_direct.then(|| "--no-git-direct".to_owned()));
        options.iter().flat_map(|option| [" ".to_owned(), for_shell(&redacted(option))]).collect()
    }

    /// Returns whether any repository is read from a mirror.
    pub fn has_mirrors(&self) -> bool {
        !self.git_mirror.is_empty()
    }

    /// Returns whether repositories that have no mirror may be cloned from their git host.
    pub fn clones(&self) -> bool {
        (self.git_direct || !self.no_git_direct) && Direct::Clone.unless_forbidden() == Direct::Clone
    }

    /// Prepares the process for a command that somebody waits for: see [`quorate_registries::interactive`]. Call it before any request.
    ///
    /// Such a command also refreshes the trust roots when it meets an unknown one. If it may read only mirrors, it must not contact public
    /// hosts, so it then refreshes them only from a mirror that `QUORATE_TUF` names.
    pub fn make_interactive(&self) -> anyhow::Result<()> {
        quorate_registries::interactive::enable();
        match std::env::var(TUF_VARIABLE).unwrap_or_default().as_str() {
            "" if self.clones() => RootRefresh::new(None).install(),
            "" | "off" => {}
            mirror => {
                let url = quorate_registries::address::parse(mirror, TUF_VARIABLE).ok();
                let url = url.with_context(|| format!("{TUF_VARIABLE} must be `off`, or the http or https URL of a TUF repository"))?;
                let first_root = std::env::var_os(TUF_ROOT_VARIABLE).map(std::fs::read).transpose();
                let first_root = first_root.with_context(|| format!("reading the file that {TUF_ROOT_VARIABLE} names"))?;
                RootRefresh::new(Some(TufRepository::at(url.into(), first_root))).install();
            }
        }
        Ok(())
    }

    /// The configured registries, by package type.
    pub fn registries(&self) -> BTreeMap<String, String> {
        let is_typed = |kind| self.registry.iter().any(|(name, _)| PackageType::from_alias(name) == Some(kind));
        let stated = self.stated.get().into_iter().flat_map(|stated| stated.company.registries.by_type());
        let stated = stated.filter(|(kind, _)| !is_typed(*kind)).map(|(kind, url)| (kind.as_str().to_owned(), url.to_owned()));
        stated.chain(self.registry.iter().cloned()).collect()
    }

    /// Returns the npm registry that the user has configured. Toolchains come from there, because a project must not choose them.
    pub fn own_npm_registry(&self) -> anyhow::Result<Option<String>> {
        let typed = self.registry.iter().rfind(|(name, _)| PackageType::from_alias(name) == Some(PackageType::Npm));
        let own = Company::read(ProjectState::Ignored)?.registries;
        let stated = own.by_type().find(|(kind, _)| *kind == PackageType::Npm);
        Ok(typed.map(|(_, url)| url.as_str()).or(stated.map(|(_, url)| url)).map(str::to_owned))
    }

    /// Returns the URLs of all configured registries.
    ///
    /// The scan downloads packages from these URLs, so a dependency that points to one of them is treated as coming from the public
    /// registry.
    pub(crate) fn registry_urls(&self) -> Vec<String> {
        self.registry.iter().map(|(_, url)| url.clone()).chain(self.public_registries()).collect()
    }

    /// The settings for git hosts, with the tokens from the environment.
    pub fn forges(&self) -> anyhow::Result<Forges> {
        let forges = Forges::of_environment().with_all_public(&self.git_all_public).with_public(&self.git_public_repository);
        let forges = forges.with_own(self.stated.get().map_or_default(|stated| stated.hosts.clone()));
        forges
            .with_mirror_ends_file(self.git_mirror_ends_file.clone())
            .with_tokens(&self.token_files())
            .context("reading the tokens for git hosts")
    }

    /// The settings for reaching repositories.
    pub fn git_access(&self) -> GitAccess {
        GitAccess {
            mirrors: self.git_mirror.clone(),
            mirror_ends: self.git_mirror_ends.clone(),
            forges: self.git_hosts(),
            direct: if self.clones() { Direct::Clone } else { Direct::Never },
            reuse: self.reuse(),
            ..GitAccess::default()
        }
    }

    /// Returns whether cached registry pages and files may be used, which `--refresh` and `--all-history` turn off.
    pub const fn reuse(&self) -> Reuse {
        if self.refresh { Reuse::Anew } else { Reuse::Kept }
    }

    /// Returns the cache directory, or `None` if no directory was specified and the user has no home directory.
    pub fn cache_dir(&self) -> Option<PathBuf> {
        super::cache::cache_dir(self.cache_dir.as_deref())
    }

    /// Returns the Python interpreter to run. If `--python` is only a version number, such as `3.12`, this is the default `python3`.
    pub fn interpreter(&self) -> &Path {
        if Python::of_version(&self.python.to_string_lossy()).is_some() { Path::new(PYTHON) } else { &self.python }
    }

    /// Returns the Python version or interpreter that determines which wheels are checked, or `None` if `--python` has its default value.
    pub(crate) fn target_python(&self) -> Option<String> {
        Some(self.python.to_string_lossy().into_owned()).filter(|python| python != PYTHON)
    }

    /// Creates the clients for registries and repositories.
    pub fn services(&self, cache: &Cache) -> anyhow::Result<Services> {
        Ok(Services {
            http: Http::new().context("cannot create the HTTP client")?.keeping(cache.clone(), self.reuse()),
            cache: cache.clone(),
            git: self.git_access(),
            registries: self.registries(),
            python: self.interpreter().to_owned(),
        })
    }

    /// Creates an inspector with these settings.
    pub fn inspector(&self, services: Services) -> anyhow::Result<Inspector> {
        Ok(Inspector::new(services)?.with_forges(self.forges()?).with_definitions(self.read_definitions()?))
    }

    /// Returns a text that changes with every option that can change what an inspection finds. It may contain credentials.
    pub(crate) fn inspection_settings(&self) -> anyhow::Result<String> {
        let ends = self.git_mirror_ends_file.as_ref().and_then(|path| std::fs::read(path).and_then(quorate_lockfile::decode_file).ok());
        let mirrors = (&self.git_mirror, &self.git_mirror_ends, ends);
        let hosts = (self.git_hosts(), self.private(), &self.git_all_public, self.clones());
        Ok(format!("{:?} {mirrors:?} {hosts:?} {:?}", self.registries(), self.read_definitions()?))
    }

    fn read_definitions(&self) -> anyhow::Result<Definitions> {
        let definitions = self.definitions.as_deref().map(Definitions::open).transpose().context("cannot use the reviewed definitions")?;
        Ok(definitions.unwrap_or_default())
    }
}

fn typed_url(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(kind, _)| REGISTRY_TYPES.contains(kind));
    let (kind, url) = pair.ok_or_else(|| format!("expected TYPE=URL, where TYPE is one of {}", REGISTRY_TYPES.join(", ")))?;
    Ok((kind.to_owned(), url.to_owned()))
}

/// Returns whether a scan reads the repositories of a server, such as `https://git.example`, although no setting lists it.
pub fn is_known_git_host(server: &str) -> bool {
    quorate_inspect::git::address::repository(&format!("{server}/owner/name")).is_some()
}
