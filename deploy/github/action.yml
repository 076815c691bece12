# A composite action: `uses: OWNER/REPOSITORY/deploy/github@REF`. docs/check-packages.md has an example.
name: Quorate audit
description: Checks whether the packages of your lock files were rebuilt from their source

inputs:
  policy:
    description: Your policy, a file of your repository
    required: true
  server:
    description: Address of the coordinator. Not needed with a pack
    default: ""
  baseline:
    description: An earlier report in JSON. What it lists is accepted
    default: ""
  format:
    description: Format of the report, which is written to `quorate-audit.FORMAT`. `sarif` is also uploaded to code scanning
    default: sarif
  arguments:
    description: Lock files and other options of `quorate audit`, such as `--pack all.pack` or `--min-age 14d`. No spaces within one
    default: ""
  binary:
    description: Address of the released `quorate` for the runner. Without it, the action builds the program unless the machine has it
    default: ""
  sha256:
    description: SHA-256 of that file
    default: ""

runs:
  using: composite
  steps:
    - name: Get quorate
      shell: bash
      env:
        BINARY: ${{ inputs.binary }}
        SHA256: ${{ inputs.sha256 }}
      run: |
        if [ -n "$BINARY" ]; then
          mkdir -p "$RUNNER_TEMP/quorate" && cd "$RUNNER_TEMP/quorate"
          curl --fail --silent --show-error --location --output download "$BINARY"
          echo "${SHA256:?set the input sha256}  download" | shasum --algorithm 256 --check --strict
          install download quorate
          echo "$PWD" >>"$GITHUB_PATH"
        elif ! command -v quorate; then
          cd "$GITHUB_ACTION_PATH/../.." && cargo install --locked --path coordinator/client
        fi

    - name: Audit
      shell: bash
      env:
        QUORATE_POLICY: ${{ inputs.policy }}
        QUORATE_SERVER: ${{ inputs.server }}
        BASELINE: ${{ inputs.baseline }}
        FORMAT: ${{ inputs.format }}
        ARGUMENTS: ${{ inputs.arguments }}
      # $ARGUMENTS are several, so they stand without quotes.
      run: >-
        quorate audit $ARGUMENTS ${BASELINE:+--baseline "$BASELINE"}
        --report "$FORMAT=quorate-audit.$FORMAT" --report "markdown=$GITHUB_STEP_SUMMARY"

    - name: Show the findings in code scanning
      if: ${{ !cancelled() && hashFiles('quorate-audit.sarif') != '' }}
      uses: github/codeql-action/upload-sarif@v4
      with:
        sarif_file: quorate-audit.sarif
        category: quorate
