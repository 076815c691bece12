# A composite action: `uses: OWNER/REPOSITORY/deploy/github@REF`. docs/ci.md has examples.
name: Quorate audit
description: Checks whether the packages of your lock files match their source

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
    description: Format of the report, which is written to `quorate-audit.FORMAT`. `sarif` is also uploaded to code scanning. Without this input, SARIF is only written
    default: ""
  arguments:
    description: Lock files and options for `quorate scan` (`--verdicts-only` with a policy), such as `--no-build`. No spaces within one
    default: ""
  actions:
    description: "`true` also checks the GitHub Actions that your workflows use"
    default: "false"
  comment:
    description: "`true` posts the report as one comment on the pull request, and updates it in later runs. Needs the permission `pull-requests: write`. Rebuilds then need `persist-credentials: false` in the checkout step"
    default: "false"
  token:
    description: Token for the GitHub server that runs the job. Git uses it for the base of the change, and for the repositories of packages on that server
    default: ${{ github.token }}
  wheel:
    description: Address of Quorate's wheel. Without it, the program comes from the machine, from this revision's release, or is compiled
    default: ""
  binary:
    description: Address of the released `quorate`, in place of the wheel. Only rebuilds also need `quorate-node`
    default: ""
  sha256:
    description: SHA-256 of the wheel, or of the binary
    default: ""

runs:
  using: composite
  steps:
    - name: Choose the audit
      id: plan
      shell: bash
      env:
        POLICY: ${{ inputs.policy }}
        SERVER: ${{ inputs.server }}
        ARGUMENTS: ${{ inputs.arguments }}
        COMMENT: ${{ inputs.comment }}
        ACTIONS: ${{ inputs.actions }}
        ITSELF: ${{ github.action_repository }}/deploy/github@${{ github.action_ref }}
      run: '"$GITHUB_ACTION_PATH/audit" plan'

    # An action cannot use another one of its own revision, so the steps of setup/action.yml stand here too.
    - name: Find Quorate
      id: find
      shell: bash
      env:
        WHEEL: ${{ inputs.wheel }}
        BINARY: ${{ inputs.binary }}
        SHA256: ${{ inputs.sha256 }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
        PROGRAMS: ${{ steps.plan.outputs.programs }}
      run: |
        # shellcheck disable=SC2086 # There can be two programs.
        "$GITHUB_ACTION_PATH/setup/programs" find $PROGRAMS

    - name: Restore the compiled programs
      id: compiled
      if: steps.find.outputs.key
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/quorate/bin
        key: ${{ steps.find.outputs.key }}

    - name: Compile Quorate
      if: steps.find.outputs.key && steps.compiled.outputs.cache-hit != 'true'
      shell: bash
      env:
        PROGRAMS: ${{ steps.plan.outputs.programs }}
      run: |
        # shellcheck disable=SC2086 # There can be two programs.
        "$GITHUB_ACTION_PATH/setup/programs" compile $PROGRAMS

    - name: Keep the compiled programs
      if: steps.find.outputs.key && steps.compiled.outputs.cache-hit != 'true'
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/quorate/bin
        key: ${{ steps.find.outputs.key }}

    - name: Prepare the sandbox
      id: sandbox
      if: steps.plan.outputs.builds
      shell: bash
      run: '"$GITHUB_ACTION_PATH/setup/sandbox"'

    - name: Find the base of the change
      id: base
      if: steps.plan.outputs.compares
      shell: bash
      env:
        PULL_BASE: ${{ github.event.pull_request.base.sha }}
        PULL_HEAD: ${{ github.event.pull_request.head.sha }}
        QUEUE_BASE: ${{ github.event.merge_group.base_sha }}
        BEFORE: ${{ github.event.before }}
        DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        GITHUB_TOKEN: ${{ inputs.token }}
      run: '"$GITHUB_ACTION_PATH/base"'

    - name: Restore downloads and repositories
      id: restored
      if: steps.plan.outputs.command == 'scan'
      uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/quorate/cache
        # No cache has exactly this key, so the newest one that begins with it is taken.
        key: quorate-cache-${{ runner.arch }}-
        restore-keys: quorate-cache-${{ runner.arch }}-

    # A token that can post a comment must not reach the step that builds packages. So this step, which runs no package code, downloads
    # the repositories for it.
    - name: Download the repositories
      id: download
      if: steps.plan.outputs.builds && steps.plan.outputs.comments
      shell: bash
      env:
        ARGUMENTS: ${{ inputs.arguments }}
        ACTIONS: ${{ steps.plan.outputs.actions }}
        COMMENTS: ${{ steps.plan.outputs.comments }}
        BASE: ${{ steps.base.outputs.commit }}
        LACKS_BASE: ${{ steps.base.outputs.missing }}
        UNFETCHED_BASE: ${{ steps.base.outputs.unfetched }}
        SANDBOX: ${{ steps.sandbox.outputs.sandbox }}
        QUORATE_RUNNING_ACTION: ${{ steps.plan.outputs.itself }}
        IS_PUBLIC: ${{ github.server_url == 'https://github.com' && github.event.repository.visibility == 'public' }}
        GITHUB_TOKEN: ${{ inputs.token }}
        JOB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/audit" download'

    - name: Audit
      id: audit
      shell: bash
      env:
        COMMAND: ${{ steps.plan.outputs.command }}
        POLICY: ${{ inputs.policy }}
        SERVER: ${{ inputs.server }}
        BASELINE: ${{ inputs.baseline }}
        FORMAT: ${{ inputs.format }}
        ARGUMENTS: ${{ inputs.arguments }}
        ACTIONS: ${{ steps.plan.outputs.actions }}
        COMMENTS: ${{ steps.plan.outputs.comments }}
        BASE: ${{ steps.base.outputs.commit }}
        LACKS_BASE: ${{ steps.base.outputs.missing }}
        UNFETCHED_BASE: ${{ steps.base.outputs.unfetched }}
        SANDBOX: ${{ steps.sandbox.outputs.sandbox }}
        QUORATE_RUNNING_ACTION: ${{ steps.plan.outputs.itself }}
        IS_PUBLIC: ${{ github.server_url == 'https://github.com' && github.event.repository.visibility == 'public' }}
        QUORATE_LISTED_SINCE: ${{ steps.download.outputs.began }}
        GITHUB_TOKEN: ${{ !steps.download.outputs.builds && inputs.token || '' }}
        JOB_TOKEN: ${{ !steps.download.outputs.builds && github.token || '' }}
      run: '"$GITHUB_ACTION_PATH/audit" run'

    - name: Comment on the pull request
      if: ${{ !cancelled() && steps.plan.outputs.comments && github.event.pull_request.number }}
      continue-on-error: true
      shell: bash
      env:
        PULL_NUMBER: ${{ github.event.pull_request.number }}
        PULL_HEAD: ${{ github.event.pull_request.head.sha }}
        POLICY: ${{ inputs.policy }}
        ARGUMENTS: ${{ inputs.arguments }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/comment"'

    - name: Measure the cache
      id: measured
      if: ${{ !cancelled() && steps.plan.outputs.command == 'scan' }}
      shell: bash
      env:
        PREFIX: quorate-cache-${{ runner.arch }}-
      run: '"$GITHUB_ACTION_PATH/audit" measure'

    - name: Keep downloads and repositories
      if: ${{ !cancelled() && steps.measured.outputs.key && steps.measured.outputs.key != steps.restored.outputs.cache-matched-key }}
      uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
      with:
        path: ${{ runner.temp }}/quorate/cache
        key: ${{ steps.measured.outputs.key }}

    - name: Show the findings in code scanning
      if: ${{ !cancelled() && inputs.format == 'sarif' && steps.audit.outputs.report }}
      # The token of a fork's pull request cannot upload, and the job summary has the report too.
      continue-on-error: ${{ github.event_name == 'pull_request' }}
      shell: bash
      env:
        REPORT: ${{ steps.audit.outputs.report }}
        GITHUB_TOKEN: ${{ github.token }}
      run: '"$GITHUB_ACTION_PATH/upload"'
