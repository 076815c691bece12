# A template: include this file. docs/ci.md has examples.
# GitLab does not tell a job where its template is from. So a release has a copy of this file, in which `wheel` and `sha256` are set.
spec:
  inputs:
    policy:
      description: Your policy, a file of your repository. With it, the verdicts of its operators count. Without it, `quorate scan` checks what has changed
      default: ""
    server:
      description: Address of the coordinator, for a policy. Not needed with a pack
      default: ""
    baseline:
      description: An earlier report in JSON. What it lists is accepted
      default: ""
    format:
      description: Format of the report, which is kept as `quorate-audit.FORMAT`. `junit` is also shown in merge requests
      default: junit
    arguments:
      description: Lock files and options for `quorate scan` (`--verdicts-only` with a policy), such as `--no-build`. No spaces within one
      default: ""
    wheel:
      description: Address of Quorate's wheel. Not needed with `binary` or `source`, or if the image has `quorate`
      default: ""
    binary:
      description: Address of the released `quorate`, in place of the wheel. Only rebuilds also need `quorate-node`
      default: ""
    sha256:
      description: SHA-256 of the wheel, or of the binary
      default: ""
    image:
      description: Image with git, and with `quorate`, or curl and unzip to fetch it, or cargo to build it
      default: rust:1
    source:
      description: Where cargo finds Quorate, such as `--git https://forge.example/quorate --rev COMMIT`, in place of the wheel
      default: ""
    stage:
      description: Stage of the job. Set it if your pipeline's `stages` do not include `test`
      default: test
---
quorate-audit:
  stage: $[[ inputs.stage ]]
  # GitLab leaves a job without rules out of merge request pipelines. A branch with an open merge request is not skipped, because a
  # project's `workflow:rules` may allow only branch pipelines, and its merge requests would then never be audited.
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH
    - if: $CI_COMMIT_TAG
  image: $[[ inputs.image ]]
  variables:
    QUORATE_POLICY: $[[ inputs.policy ]]
    QUORATE_SERVER: $[[ inputs.server ]]
    QUORATE_AUDIT_BASELINE: $[[ inputs.baseline ]]
    QUORATE_AUDIT_FORMAT: $[[ inputs.format ]]
    QUORATE_AUDIT_ARGUMENTS: $[[ inputs.arguments ]]
    QUORATE_AUDIT_WHEEL: $[[ inputs.wheel ]]
    QUORATE_AUDIT_BINARY: $[[ inputs.binary ]]
    QUORATE_AUDIT_SHA256: $[[ inputs.sha256 ]]
    QUORATE_AUDIT_SOURCE: $[[ inputs.source ]]
  script:
    - |
      # Choose the command. A policy without its server must fail, so either input chooses `quorate scan --verdicts-only`.
      # Its earlier spelling, `audit`, also works if the installed program is older than this template.
      subcommand=scan
      if [ -n "$QUORATE_POLICY$QUORATE_SERVER" ]; then subcommand=audit; fi
      # GitLab also sets the variable of an input that was not given, and `quorate` rejects an empty file name.
      [ -n "$QUORATE_POLICY" ] || unset QUORATE_POLICY
      # `given` also finds an option with a value, such as `--rebuild=all`.
      given() { printf ' %s ' "$QUORATE_AUDIT_ARGUMENTS" | tr '\n=' '  ' | grep -qF " $1 "; }
      scratch=$(mktemp -d)
      # The cache must be in the project's folder, where the audit would find the lock files in it.
      mkdir -p .quorate
      echo '*' >.quorate/.gitignore
    - |
      # Git refuses a checkout of another user, as in an image that does not run as root. The exception goes into a temporary file that
      # includes the user's configuration, because a shell runner keeps its home directory.
      if [ -e .git ] && command -v git >/dev/null && ! git rev-parse --git-dir >/dev/null 2>&1; then
        configure() { git config --file "$scratch/gitconfig" --add "$@"; }
        [ -n "${GIT_CONFIG_GLOBAL:-}" ] || configure include.path "${XDG_CONFIG_HOME:-${HOME:-}/.config}/git/config"
        configure include.path "${GIT_CONFIG_GLOBAL:-${HOME:-}/.gitconfig}"
        configure safe.directory "$(pwd -P)"
        export GIT_CONFIG_GLOBAL="$scratch/gitconfig"
      fi
    - |
      # Get the program.
      download() {
        curl --fail --silent --show-error --location --retry 3 --output "$scratch/download" "$1"
        echo "${QUORATE_AUDIT_SHA256:?set the input sha256}  $scratch/download" | sha256sum -c
      }
      mkdir "$scratch/bin"
      export PATH="$scratch/bin:$PATH"
      if [ -n "$QUORATE_AUDIT_BINARY" ]; then
        download "$QUORATE_AUDIT_BINARY"
        install "$scratch/download" "$scratch/bin/quorate"
      elif [ -n "$QUORATE_AUDIT_WHEEL" ] && [ -z "$QUORATE_AUDIT_SOURCE" ]; then
        download "$QUORATE_AUDIT_WHEEL"
        unzip -q -j "$scratch/download" '*.data/scripts/*' -d "$scratch/bin"
        mkdir "$scratch/share"
        # Status 11 says that the wheel has no such file.
        unzip -q -j "$scratch/download" '*/registries.toml' -d "$scratch/share/quorate" 2>/dev/null || [ $? -eq 11 ]
      fi
      compile() {
        # shellcheck disable=SC2086 # The source is several words.
        cargo install --locked --root .quorate ${QUORATE_AUDIT_SOURCE:?$1 is not installed: include the template of a release, or set the input wheel or source} "$2"
        export PATH="$PATH:$PWD/.quorate/bin"
      }
      command -v quorate || compile quorate quorate-client
    - |
      # Find the base of the change. Compared with the push before it, a branch would pass with the package that failed then.
      base=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-${CI_MERGE_REQUEST_DIFF_BASE_SHA:-}}
      if [ -z "$base" ] && [ "${CI_PIPELINE_SOURCE:-}" = push ] && [ -n "${CI_COMMIT_BRANCH:-}" ]; then
        if [ "$CI_COMMIT_BRANCH" != "$CI_DEFAULT_BRANCH" ]; then
          base=refs/heads/$CI_DEFAULT_BRANCH
        elif echo "${CI_COMMIT_BEFORE_SHA:-}" | grep -q '[1-9a-f]'; then
          base=$CI_COMMIT_BEFORE_SHA
        fi
      fi
      fetch_base() {
        if [ "${base#refs/}" = "$base" ] && git rev-parse --quiet --verify "$base^{commit}"; then return; fi
        depth=$(git rev-parse --is-shallow-repository | sed 's/true/--depth=1/; s/false//')
        git fetch --quiet --no-tags --no-recurse-submodules ${depth:+"$depth"} origin "$base" && git rev-parse 'FETCH_HEAD^{commit}'
      }
      set -- --report "$QUORATE_AUDIT_FORMAT=quorate-audit.$QUORATE_AUDIT_FORMAT"
      if [ $subcommand = scan ] && ! given --since; then
        if [ -n "$base" ] && commit=$(fetch_base); then
          set -- "$@" --since "$commit"
        else
          echo "This job has no earlier commit to compare with, so all packages are audited."
          # A change whose base could not be fetched may have added an old release, which would then only get a warning.
          [ -z "$base" ] || export QUORATE_OLD_FINDINGS=block
          # The history shows how long a package has been pinned, which counts if its registry states no upload time.
          if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" = true ]; then
            git fetch --quiet --no-tags --no-recurse-submodules --unshallow origin "$(git rev-parse HEAD)" ||
              echo "The history could not be fetched, so old packages may be held as new."
          fi
          # Without its base, a merge request would be checked under its own quorate.toml.
          if [ -n "${CI_MERGE_REQUEST_IID:-}${CI_MERGE_REQUEST_DIFF_BASE_SHA:-}${CI_EXTERNAL_PULL_REQUEST_IID:-}" ]; then
            echo "The scan uses its default settings, because it cannot read the quorate.toml of the merge request's base."
            given --no-config || set -- "$@" --no-config
          fi
        fi
      fi
    - |
      # Prepare the scan.
      if [ $subcommand = scan ]; then
        if ! quorate scan --help >/dev/null 2>&1; then
          echo "$(command -v quorate) is too old to have 'quorate scan'. Install a newer quorate, or set the inputs wheel and sha256 to a newer release."
          exit 2
        fi
        set -- "$@" --report markdown=quorate-audit.md
        # GitHub Actions are checked only on request.
        given --actions || given --no-actions || set -- "$@" --no-actions
        export QUORATE_CACHE_DIR="${QUORATE_CACHE_DIR:-$PWD/.quorate/cache}"
        # Above 2 GiB, only the memory of earlier releases and of first sightings stays.
        if [ -d .quorate/cache ] && [ "$(du -sk .quorate/cache | cut -f 1)" -gt 2097152 ]; then
          chmod -R u+w .quorate/cache
          find .quorate/cache -mindepth 1 -maxdepth 1 ! -name 'memory-*' ! -name derived -exec rm -r {} +
          [ ! -d .quorate/cache/derived ] || find .quorate/cache/derived -mindepth 1 -maxdepth 1 ! -name 'seen-*' -exec rm -r {} +
        fi
      fi
    - |
      # Rebuild if the job has a sandbox. The node takes long to compile, so it is only compiled if bubblewrap starts.
      if [ $subcommand = scan ] && ! given --no-build; then
        if [ -n "$QUORATE_AUDIT_SOURCE" ] && ! command -v quorate-node && bwrap --unshare-user --ro-bind / / true; then
          compile quorate-node quorate-node
        fi
        if given --rebuild; then
          echo "The arguments have --rebuild, so this job needs quorate-node and a sandbox."
        elif quorate-node doctor >/dev/null 2>&1; then
          set -- "$@" --rebuild
        else
          echo "No package is rebuilt, because this job lacks quorate-node or a sandbox. 'quorate-node doctor' checks the sandbox."
        fi
        # This directory holds the private keys that sign rebuild results, so it is outside the cache.
        case " $QUORATE_AUDIT_ARGUMENTS $* " in *" --rebuild"[\ =]*) given --dir || set -- "$@" --dir "$scratch/data" ;; esac
      fi
    - |
      # shellcheck disable=SC2086 # The arguments are several words.
      quorate $subcommand $QUORATE_AUDIT_ARGUMENTS ${QUORATE_AUDIT_BASELINE:+--baseline "$QUORATE_AUDIT_BASELINE"} "$@"
  # It has downloads, repositories, and the programs if cargo built them.
  cache:
    key: quorate
    paths: [.quorate]
    when: always
  artifacts:
    when: always
    paths: [quorate-audit.$QUORATE_AUDIT_FORMAT, quorate-audit.md]
    reports:
      junit: quorate-audit.junit
