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
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
          submodules: recursive
      - name: Build
        working-directory: ${{ env.FOLDER }}
        run: |
          cargo package --locked --target-dir "$RUNNER_TEMP/target"
          mkdir "$RUNNER_TEMP/release"
          cp "$RUNNER_TEMP"/target/package/*.crate "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@330a01c490aca151604b8cf639adc76d48f6c5d4 # v5.0.0
        with:
          name: release
          path: ${{ runner.temp }}/release
          if-no-files-found: error

  # This job runs on another machine than the build, and cannot publish.
  check:
    needs: build
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - uses: OWNER/quorate/deploy/github/setup@COMMIT
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: release
          path: ${{ runner.temp }}/release
      - name: Check
        env:
          OPTIONS: ${{ vars.QUORATE_CHECK_OPTIONS }}
          # GitHub throttles anonymous clones. The check sends this read-only token only to the server that runs the job.
          GITHUB_TOKEN: ${{ github.token }}
          IS_PUBLIC: ${{ github.server_url == 'https://github.com' && github.event.repository.visibility == 'public' }}
        run: |
          read -ra options <<<"$OPTIONS"
          # The token of a public repository can read nothing private, so it can be sent with every request.
          if [ "$IS_PUBLIC" = true ] && [ -z "${GH_TOKEN:-}" ]; then options+=(--git-all-public github.com); fi
          quorate publish check "${options[@]}" "$RUNNER_TEMP"/release/*

  # Only this job can get a token for the registry. It runs none of the package's code.
  publish:
    needs: check
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: release
          path: ${{ runner.temp }}/release
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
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
        uses: rust-lang/crates-io-auth-action@c6f97d42243bad5fab37ca0427f495c86d5b1a18 # v1.0.5
      - name: Publish
        working-directory: ${{ env.FOLDER }}
        env:
          CARGO_REGISTRY_TOKEN: ${{ steps.token.outputs.token }}
        run: cargo publish --locked --no-verify
