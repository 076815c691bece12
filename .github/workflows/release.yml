# Makes all packages of a tag `vVERSION`, and publishes them as a release. CONTRIBUTING.md says how to release.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  # Runs the tests of `quorate scan` on every system that gets a binary.
  tests:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    defaults:
      run:
        shell: bash
    env:
      QUORATE_GIT_DIRECT: never
      QUORATE_OSV: "off"
    steps:
      # Tests compare files of the checkout byte by byte.
      - name: Keep line endings as they are committed
        run: git config --global core.autocrlf false

      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false

      # The tests of lock files compare our results with those of pip and Go.
      - uses: actions/setup-python@ece7cb06caefa5fff74198d8649806c4678c61a1 # v6.3.0
        with:
          python-version: "3.15"

      - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
        with:
          go-version: stable
          cache: false

      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install

      - name: Test the libraries
        run: cargo test --locked -p quorate-rules -p quorate-inspect -p quorate-scan -p quorate-lockfile -p quorate-normalize

      - name: Test the cache
        run: cargo test --locked -p quorate-registries -p quorate-durable

      - name: Test the command
        run: cargo test --locked -p quorate-client --test scan

  # Runs every step, including those that CI leaves out for lack of time.
  checks:
    runs-on: ubuntu-24.04
    # The steps install Debian's packages, and need root for namespaces and sandboxes.
    container:
      image: rust:1-bookworm
      options: --privileged --shm-size 8g
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false

      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install

      - name: Run every step
        env:
          QUORATE_STRICT_SKIPS: "1"
        run: |
          git config --global --add safe.directory "$PWD"
          tests/run all

  advisories:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false

      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install

      - name: Check the dependencies for advisories
        run: tests/run advisories

  workflows:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
          # The scan needs the history, because an action's cooldown starts at the commit that first pinned it.
          fetch-depth: 0

      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install

      - name: Build `quorate`, and scan the actions that this project uses
        run: tests/run workflows

  # Builds the programs for every system except Linux on x86-64, which the job `packages` builds for.
  programs:
    strategy:
      matrix:
        include:
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm, container: "rust:1-bookworm" }
          - { target: aarch64-apple-darwin, runner: macos-15 }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
          - { target: x86_64-pc-windows-msvc, runner: windows-2025 }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    permissions:
      contents: read
    defaults:
      run:
        shell: bash
    env:
      TARGET: ${{ matrix.target }}
      # deploy/packages/build writes this version into the names of the wheels for macOS.
      MACOSX_DEPLOYMENT_TARGET: "11.0"
      # With the C runtime linked in, users need not install the Visual C++ Redistributable.
      CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS: -C target-feature=+crt-static
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false

      - name: Install the toolchain of rust-toolchain.toml
        run: rustup toolchain install

      - name: Build the programs
        run: |
          case $TARGET in
          *-linux-*) crates=(-p quorate-client -p quorate-node) programs=(quorate quorate-node) ;;
          *-windows-*) crates=(-p quorate-client) programs=(quorate.exe) ;;
          *) crates=(-p quorate-client) programs=(quorate) ;;
          esac
          cargo build --locked --release --bins --target "$TARGET" "${crates[@]}"
          mkdir -p "cross/$TARGET"
          for program in "${programs[@]}"; do
            "target/$TARGET/release/$program" --version
            cp "target/$TARGET/release/$program" "cross/$TARGET"
          done

      - uses: actions/upload-artifact@330a01c490aca151604b8cf639adc76d48f6c5d4 # v5.0.0
        with:
          name: programs-${{ matrix.target }}
          path: cross

  packages:
    needs: programs
    runs-on: ubuntu-24.04
    # The programs need the glibc that they were built on. Making the image needs mounts.
    container:
      image: rust:1-bookworm
      options: --privileged
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false

      - name: Compare the tag with the version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "::error::Cargo.toml has the version $version: tag it as v$version" && exit 1; }

      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          pattern: programs-*
          merge-multiple: true
          path: cross

      - name: Make the packages
        shell: bash
        env:
          # The container's own file system cannot hold another overlay.
          STORAGE_DRIVER: vfs
        run: |
          git config --global --add safe.directory "$PWD"
          deploy/packages/build deb rpm binary wheel image --cross cross \
            --address "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME" >"$RUNNER_TEMP/files"
          mkdir release
          xargs -d '\n' cp -t release <"$RUNNER_TEMP/files"
          (cd release && sha256sum -- *) >"$RUNNER_TEMP/SHA256SUMS"
          mv "$RUNNER_TEMP/SHA256SUMS" release

      - uses: actions/upload-artifact@330a01c490aca151604b8cf639adc76d48f6c5d4 # v5.0.0
        with:
          name: release
          path: release

  # A job of its own, so that no build script of a dependency runs beside the token that can write.
  publish:
    needs: [tests, checks, advisories, workflows, packages]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with:
          name: release
          path: release

      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" release/* --repo "$GITHUB_REPOSITORY" --verify-tag --notes "CHANGELOG.md says what is new."
