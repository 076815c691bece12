# A template: include this file. docs/ci.md has examples.
# GitLab does not tell a job where its template is from. So a release has a copy of this file, in which `wheel` and `sha256` are set.
spec:
  inputs:
    policy:
      description: Your policy, a file of your repository. With it, the verdicts of its operators count. Without it, the job checks what has changed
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
      description: Lock files and other options of the audit, such as `--no-build` or `--min-age 14d`. No spaces within one
      default: ""
    wheel:
      description: Address of Quorate's wheel. Not needed with `binary` or `source`, or if the image has the program
      default: ""
    binary:
      description: Address of the released `quorate`, in place of the wheel. It is enough with a policy
      default: ""
    sha256:
      description: SHA-256 of the wheel, or of the binary
      default: ""
    image:
      description: Image with git, and with the program, or curl and unzip to fetch it, or cargo to build it
      default: rust:1
    source:
      description: Where cargo finds Quorate, such as `--git https://forge.example/quorate --rev COMMIT`, in place of the wheel
      default: ""
---
quorate-audit:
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
      # Choose the audit. A policy without its server must fail, so either input chooses `quorate`.
      program=quorate-node crate=quorate-node
      if [ -n "$QUORATE_POLICY$QUORATE_SERVER" ]; then program=quorate crate=quorate-client; fi
      given() { printf ' %s ' "$QUORATE_AUDIT_ARGUMENTS" | tr '\n=' '  ' | grep -qF " $1 "; }
      scratch=$(mktemp -d)
      # The cache must be in the project's folder, where the audit would find the lock files in it.
      mkdir -p .quorate
      echo '*' >.quorate/.gitignore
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
      if ! command -v $program; then
        # shellcheck disable=SC2086 # The source is several words.
        cargo install --locked --root .quorate ${QUORATE_AUDIT_SOURCE:?include the template of a release, or set the input wheel or source} $crate
        export PATH="$PATH:$PWD/.quorate/bin"
      fi
    - |
      # Find the base of the change. Compared with the push before it, a branch would pass with the package that failed then.
      base=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-${CI_MERGE_REQUEST_DIFF_BASE_SHA:-}}
      if [ -z "$base" ] && [ "${CI_PIPELINE_SOURCE:-}" = push ] && echo "${CI_COMMIT_BEFORE_SHA:-}" | grep -q '[1-9a-f]'; then
        base=refs/heads/$CI_DEFAULT_BRANCH
        if [ "${CI_COMMIT_BRANCH:-}" = "$CI_DEFAULT_BRANCH" ]; then base=$CI_COMMIT_BEFORE_SHA; fi
      fi
      fetch_base() {
        if [ "${base#refs/}" = "$base" ] && git rev-parse --quiet --verify "$base^{commit}"; then return; fi
        depth=$(git rev-parse --is-shallow-repository | sed 's/true/--depth=1/; s/false//')
        git fetch --quiet --no-tags --no-recurse-submodules ${depth:+"$depth"} origin "$base" && git rev-parse 'FETCH_HEAD^{commit}'
      }
      set -- --report "$QUORATE_AUDIT_FORMAT=quorate-audit.$QUORATE_AUDIT_FORMAT"
      if [ $program = quorate-node ] && ! given --since; then
        if [ -n "$base" ] && commit=$(fetch_base); then
          set -- "$@" --since "$commit"
        else
          echo "This job has no earlier commit to compare with, so all packages are audited."
        fi
      fi
    - |
      # Prepare an audit without a network of operators. Its folder has private keys, so it is outside the cache.
      if [ $program = quorate-node ]; then
        set -- "$@" --report markdown=quorate-audit.md
        given --dir || set -- "$@" --dir "$scratch/data"
        export QUORATE_CACHE_DIR="${QUORATE_CACHE_DIR:-$PWD/.quorate/cache}"
        # Above 2 GiB, only the memory of earlier releases stays.
        if [ -d .quorate/cache ] && [ "$(du -sk .quorate/cache | cut -f 1)" -gt 2097152 ]; then
          chmod -R u+w .quorate/cache
          find .quorate/cache -mindepth 1 -maxdepth 1 ! -name 'memory-*' -exec rm -r {} +
        fi
        if given --no-build || quorate-node doctor >/dev/null 2>&1; then
          given --allow-unverified || set -- "$@" --allow-unverified
        else
          echo "This job cannot build in a sandbox, so the audit runs with --no-build: no package is rebuilt. 'quorate-node doctor' says why."
          set -- "$@" --no-build
        fi
      fi
    - |
      # shellcheck disable=SC2086 # The arguments are several words.
      $program audit $QUORATE_AUDIT_ARGUMENTS ${QUORATE_AUDIT_BASELINE:+--baseline "$QUORATE_AUDIT_BASELINE"} "$@"
  # It has downloads, repositories, and the program if cargo built it.
  cache:
    key: quorate
    paths: [.quorate]
    when: always
  artifacts:
    when: always
    paths: [quorate-audit.$QUORATE_AUDIT_FORMAT, quorate-audit.md]
    reports:
      junit: quorate-audit.junit
