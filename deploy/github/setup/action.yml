# A composite action: `uses: OWNER/REPOSITORY/deploy/github/setup@REF`. docs/ci.md describes it.
name: Set up Quorate
description: Puts `quorate` and `quorate-node` on the PATH, and prepares the runner for builds in a sandbox

inputs:
  wheel:
    description: Address of Quorate's wheel. Without it, the programs come from the machine, from this revision's release, or are compiled
    default: ""
  sha256:
    description: SHA-256 of that file
    default: ""
  cache:
    description: Whether compiled programs are cached. Set it to `false` in a job with secrets, because other workflows can write to the cache
    default: "true"

outputs:
  sandbox:
    description: "`true` if the runner can build packages, else `false`"
    value: ${{ steps.sandbox.outputs.sandbox }}

runs:
  using: composite
  steps:
    - name: Find Quorate
      id: find
      shell: bash
      env:
        WHEEL: ${{ inputs.wheel }}
        SHA256: ${{ inputs.sha256 }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
      run: '"$GITHUB_ACTION_PATH/programs" find quorate quorate-node'

    - name: Restore the compiled programs
      id: compiled
      if: steps.find.outputs.key && inputs.cache == 'true'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/quorate/bin
        key: ${{ steps.find.outputs.key }}

    - name: Compile Quorate
      if: steps.find.outputs.key && steps.compiled.outputs.cache-hit != 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/programs" compile quorate quorate-node'

    - name: Keep the compiled programs
      if: steps.find.outputs.key && inputs.cache == 'true' && steps.compiled.outputs.cache-hit != 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/quorate/bin
        key: ${{ steps.find.outputs.key }}

    - name: Prepare the sandbox
      id: sandbox
      shell: bash
      run: '"$GITHUB_ACTION_PATH/sandbox"'
