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
      - uses: actions/setup-node@v6
        with:
          node-version: "24"
          package-manager-cache: false
      - name: Build
        working-directory: ${{ env.FOLDER }}
        run: |
          # This is the root of the workspace if the package is in one, and else the package's folder.
          root=$(npm prefix)
          if [ -f "$root/package-lock.json" ] || [ -f "$root/npm-shrinkwrap.json" ]; then
            npm ci --no-audit
          else
            npm install --no-audit --no-package-lock
          fi
          npm run build --if-present
          mkdir "$RUNNER_TEMP/release"
          npm pack --pack-destination "$RUNNER_TEMP/release"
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
      - uses: actions/setup-node@v6
        with:
          node-version: "24"
          package-manager-cache: false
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
      - uses: actions/setup-node@v6
        with:
          node-version: "24"
          package-manager-cache: false
      - name: Publish
        run: |
          field() { tar -xOf "$RUNNER_TEMP"/release/*.tgz package/package.json | node -p "JSON.parse(fs.readFileSync(0)).$1"; }
          name=$(field name)
          version=$(field version)
          # Neither a pre-release, such as 2.0.0-rc.1, nor a backport, such as 1.0.1 after 2.0.0, may become `latest`.
          if [[ ${version%%+*} == *-* ]]; then
            options=(--tag next)
          elif [ -n "$(npm view "$name@>$version" version 2>/dev/null)" ]; then
            options=(--tag backport)
          fi
          npm publish "${options[@]}" "$RUNNER_TEMP"/release/*.tgz
