# Copy this file to .github/workflows/publish.yml, and fill in OWNER and COMMIT. Then a pushed tag publishes the release,
# but only if nodes will verify it. See docs/publish.md in Quorate.
name: Publish

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  # The package's folder in the repository.
  FOLDER: .

jobs:
  build:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          submodules: recursive
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - name: Build
        working-directory: ${{ env.FOLDER }}
        run: |
          python -m pip install build
          python -m build --outdir "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v5
        with:
          name: release
          path: ${{ runner.temp }}/release
          if-no-files-found: error

  # This job runs on another machine than the build, and cannot publish.
  check:
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: OWNER/quorate/deploy/github/setup@COMMIT
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: ${{ runner.temp }}/release
      - name: Check
        env:
          OPTIONS: ${{ vars.QUORATE_CHECK_OPTIONS }}
        run: |
          read -ra options <<<"$OPTIONS"
          quorate-node check "${options[@]}" "$RUNNER_TEMP"/release/*

  # Only this job can get a token. It runs none of the package's code.
  publish:
    needs: check
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: ${{ runner.temp }}/release
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - name: Publish
        run: |
          python -m pip install 'twine>=6.1'
          python -m twine upload --non-interactive "$RUNNER_TEMP"/release/*
