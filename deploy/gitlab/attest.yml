# A template: include this file, and add a pipeline schedule for the default branch. The schedule rebuilds the public packages in your
# lock files, and publishes the signed results on GitLab Pages. It replaces the project's whole Pages site.
# docs/share-rebuilds.md in Quorate explains the key and the runner.
spec:
  inputs:
    url:
      description: URL at which the results are served
      default: $CI_PAGES_URL
    arguments:
      description: Lock files and options for `quorate publish attest build`. No spaces within one
      default: ""
    wheel:
      description: URL of Quorate's wheel. Not needed if the image has `quorate-node`
      default: ""
    sha256:
      description: SHA-256 of the wheel
      default: ""
    image:
      description: Image with git and Python, and with `quorate-node`, or curl and unzip to fetch it
      default: python:3
    stage:
      description: Stage of both jobs. Set it if your pipeline's `stages` do not include `test`
      default: test
---
.quorate-attest: &job
  stage: $[[ inputs.stage ]]
  image: $[[ inputs.image ]]
  # Only a schedule of the protected default branch starts these jobs, and never a merge request.
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $CI_COMMIT_REF_PROTECTED == "true"
  # The project's defaults could add a cache, which other pipelines can write to, or scripts that run the project's code.
  inherit:
    default: [tags]
  cache: []
  variables: &variables
    QUORATE_ATTEST_URL: $[[ inputs.url ]]
    QUORATE_ATTEST_ARGUMENTS: $[[ inputs.arguments ]]
    QUORATE_ATTEST_WHEEL: $[[ inputs.wheel ]]
    QUORATE_ATTEST_SHA256: $[[ inputs.sha256 ]]
  before_script:
    - |
      # Get `quorate-node`, which runs `quorate publish attest`. The jobs call it directly, because an image may lack `quorate`.
      scratch=$(mktemp -d)
      if [ -n "$QUORATE_ATTEST_WHEEL" ]; then
        curl --fail --silent --show-error --location --retry 3 --output "$scratch/download" "$QUORATE_ATTEST_WHEEL"
        echo "${QUORATE_ATTEST_SHA256:?set the input sha256}  $scratch/download" | sha256sum -c
        mkdir "$scratch/share"
        unzip -q -j "$scratch/download" '*.data/scripts/*' -d "$scratch/bin"
        unzip -q -j "$scratch/download" '*/registries.toml' -d "$scratch/share/quorate"
        export PATH="$scratch/bin:$PATH"
      fi
      command -v quorate-node || { echo "quorate-node is not installed: set the inputs wheel and sha256." && exit 2; }

# This job runs package code, in a sandbox. It has no environment, and so it does not get the key.
quorate-attest-build:
  <<: *job
  # It takes no artifacts from the pipeline's other jobs.
  needs: []
  timeout: 3h
  script:
    - |
      if [ -n "${QUORATE_PUBLISHER_KEY:-}" ]; then
        echo "This job runs package code and must not have the key. Set the scope of QUORATE_PUBLISHER_KEY to the environment quorate-publisher."
        exit 2
      fi
    - |
      if ! command -v bwrap && [ "$(id -u)" = 0 ] && command -v apt-get; then
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends bubblewrap gpgv
      fi
    - |
      # The rebuilds stop before the job's time limit, so that the results so far are published.
      set -- --stop-after "$((${CI_JOB_TIMEOUT:-3600} * 4 / 5))"
      case " $QUORATE_ATTEST_ARGUMENTS" in *" --stop-after"*) set -- ;; esac
      # shellcheck disable=SC2086 # The arguments are several words.
      quorate-node attest build --url "$QUORATE_ATTEST_URL" --dir "$scratch/rebuilds" --cache-dir "$scratch/cache" \
        --out quorate-findings.json "$@" $QUORATE_ATTEST_ARGUMENTS
  artifacts:
    paths: [quorate-findings.json]
    expire_in: 1 day

# Only this job has the key. It has no checkout, and runs no code of a package or of the project.
quorate-attest-sign:
  <<: *job
  needs: [quorate-attest-build]
  environment: quorate-publisher
  resource_group: quorate-attest
  variables:
    <<: *variables
    GIT_STRATEGY: empty
  script:
    - |
      # Anything that is already there came with the other job's artifact, and must not be published.
      rm -rf public
      quorate-node attest sign quorate-findings.json --url "$QUORATE_ATTEST_URL" --out public
  pages: true
  artifacts:
    paths: [public]
