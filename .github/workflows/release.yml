# Makes all packages of a tag `vVERSION`, and publishes them as a release. CONTRIBUTING.md says how to release.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  packages:
    runs-on: ubuntu-24.04
    # The programs need the glibc that they were built on. Making the image needs mounts.
    container:
      image: rust:1-bookworm
      options: --privileged
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: Compare the tag with the version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "::error::Cargo.toml has the version $version: tag it as v$version" && exit 1; }

      - name: Make the packages
        shell: bash
        env:
          # The container's own file system cannot hold another overlay.
          STORAGE_DRIVER: vfs
        run: |
          git config --global --add safe.directory "$PWD"
          deploy/packages/build deb rpm binary wheel image \
            --address "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME" >"$RUNNER_TEMP/files"
          mkdir release
          xargs -d '\n' cp -t release <"$RUNNER_TEMP/files"
          (cd release && sha256sum -- *) >"$RUNNER_TEMP/SHA256SUMS"
          mv "$RUNNER_TEMP/SHA256SUMS" release

      - uses: actions/upload-artifact@v5
        with:
          name: release
          path: release

  # A job of its own, so that no build script of a dependency runs beside the token that can write.
  publish:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: release

      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" release/* --repo "$GITHUB_REPOSITORY" --verify-tag --notes "CHANGELOG.md says what is new."
