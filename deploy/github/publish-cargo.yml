# Copy this file to .github/workflows/publish.yml, and fill in OWNER and COMMIT. Then a pushed tag publishes the release,
# but only if nodes will verify it. Cargo.lock must be committed. See docs/publish.md in Quorate.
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
      - name: Build
        working-directory: ${{ env.FOLDER }}
        run: |
          cargo package --locked --target-dir "$RUNNER_TEMP/target"
          mkdir "$RUNNER_TEMP/release"
          cp "$RUNNER_TEMP"/target/package/*.crate "$RUNNER_TEMP/release"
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
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          submodules: recursive
      # `cargo publish` takes no file and packs again. The same cargo packs the same checkout to the same bytes.
      - name: Compare with the checked file
        working-directory: ${{ env.FOLDER }}
        run: |
          cargo package --locked --no-verify --target-dir "$RUNNER_TEMP/target"
          for file in "$RUNNER_TEMP"/target/package/*.crate; do
            cmp "$file" "$RUNNER_TEMP/release/${file##*/}" || {
              echo "::error::cargo packs another file than was checked. Pin cargo in rust-toolchain.toml, or run all jobs again."
              exit 1
            }
          done
      - id: token
        uses: rust-lang/crates-io-auth-action@v1
      - name: Publish
        working-directory: ${{ env.FOLDER }}
        env:
          CARGO_REGISTRY_TOKEN: ${{ steps.token.outputs.token }}
        run: cargo publish --locked --no-verify
