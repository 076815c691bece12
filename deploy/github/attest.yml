# Copy this file to .github/workflows/attest.yml, and fill in OWNER and COMMIT. Every day it rebuilds the public packages in your lock
# files, and publishes the signed results on GitHub Pages. It replaces the repository's whole Pages site.
# docs/share-rebuilds.md in Quorate explains the key, the environment and the variables.
name: Attest

# Add no trigger that a pull request can cause.
on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions: {}

# Each run continues the file that the run before it has published.
concurrency:
  group: quorate-attest

env:
  URL: ${{ vars.QUORATE_PUBLISHER_URL }}

# No job restores a cache, because other workflows of the repository can write to it.
jobs:
  # This job runs package code, in a sandbox. It has no secret.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: OWNER/quorate/deploy/github/setup@COMMIT
        with:
          cache: "false"
      - name: Rebuild
        env:
          OPTIONS: ${{ vars.QUORATE_ATTEST_OPTIONS }}
          # GitHub throttles anonymous clones. This read-only token is only used for public repositories.
          GITHUB_TOKEN: ${{ github.token }}
        run: |
          read -ra options <<<"$OPTIONS"
          # The rebuilds stop before the job's time limit, so that the results so far are published.
          [[ " $OPTIONS" == *" --stop-after"* ]] || options+=(--stop-after 16200)
          quorate publish attest build --url "${URL:?set the variable QUORATE_PUBLISHER_URL}" --dir "$RUNNER_TEMP/rebuilds" \
            --cache-dir "$RUNNER_TEMP/cache" --out "$RUNNER_TEMP/findings/findings.json" "${options[@]}"
      - uses: actions/upload-artifact@330a01c490aca151604b8cf639adc76d48f6c5d4 # v5.0.0
        with:
          name: findings
          path: ${{ runner.temp }}/findings
          if-no-files-found: error
          retention-days: 1

  # Only this job has the key. It runs on another machine, and runs no code of a package or of the repository.
  sign:
    needs: build
    runs-on: ubuntu-24.04
    # Allow only the default branch to use this environment.
    environment: quorate-publisher
    steps:
      - uses: OWNER/quorate/deploy/github/setup@COMMIT
        with:
          cache: "false"
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: findings
          path: ${{ runner.temp }}/findings
      - name: Sign
        env:
          QUORATE_PUBLISHER_KEY: ${{ secrets.QUORATE_PUBLISHER_KEY }}
        run: quorate publish attest sign "$RUNNER_TEMP/findings/findings.json" --url "$URL" --out "$RUNNER_TEMP/site"
      - uses: actions/upload-pages-artifact@7b1f4a764d45c48632c6b24a0339c27f5614fb0b # v4.0.0
        with:
          path: ${{ runner.temp }}/site

  deploy:
    needs: sign
    runs-on: ubuntu-24.04
    environment: github-pages
    permissions:
      pages: write
      id-token: write
    steps:
      - uses: actions/deploy-pages@d6db90164ac5ed86f2b6aed7e0febac5b3c0c03e # v4.0.5
