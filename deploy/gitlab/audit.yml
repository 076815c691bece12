# A template: include this file with `inputs`. docs/check-packages.md has an example.
spec:
  inputs:
    policy:
      description: Your policy, a file of your repository
    server:
      description: Address of the coordinator. Not needed with a pack
      default: ""
    baseline:
      description: An earlier report in JSON. What it lists is accepted
      default: ""
    format:
      description: Format of the report, which is kept as `quorate-audit.FORMAT`. `junit` is also shown in merge requests
      default: junit
    arguments:
      description: Lock files and other options of `quorate audit`, such as `--pack all.pack` or `--min-age 14d`. No spaces within one
      default: ""
    binary:
      description: Address of the released `quorate` for the runner. Without it, the job builds the program unless the image has it
      default: ""
    sha256:
      description: SHA-256 of that file
      default: ""
    image:
      description: Image that has `quorate`, curl to fetch it, or cargo to build it
      default: rust:1
    source:
      description: Where cargo finds Quorate, such as `--git https://forge.example/quorate --rev COMMIT`. Not needed if the image has it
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
    QUORATE_AUDIT_BINARY: $[[ inputs.binary ]]
    QUORATE_AUDIT_SHA256: $[[ inputs.sha256 ]]
    QUORATE_AUDIT_SOURCE: $[[ inputs.source ]]
  # Arguments and source are several words, so they stand without quotes.
  script:
    - |
      if [ -n "$QUORATE_AUDIT_BINARY" ]; then
        fetched=$(mktemp -d)
        curl --fail --silent --show-error --location --output "$fetched/download" "$QUORATE_AUDIT_BINARY"
        echo "${QUORATE_AUDIT_SHA256:?set the input sha256}  $fetched/download" | sha256sum -c
        install "$fetched/download" "$fetched/quorate"
        export PATH="$fetched:$PATH"
      fi
    - command -v quorate || cargo install --locked --root .quorate ${QUORATE_AUDIT_SOURCE:?set the input binary or source, or use an image that has quorate} quorate-client
    - export PATH="$PATH:$PWD/.quorate/bin"
    - quorate audit $QUORATE_AUDIT_ARGUMENTS ${QUORATE_AUDIT_BASELINE:+--baseline "$QUORATE_AUDIT_BASELINE"} --report "$QUORATE_AUDIT_FORMAT=quorate-audit.$QUORATE_AUDIT_FORMAT"
  # With it, cargo builds the program only once.
  cache:
    key: quorate
    paths: [.quorate]
  artifacts:
    when: always
    paths: [quorate-audit.$QUORATE_AUDIT_FORMAT]
    reports:
      junit: quorate-audit.junit
