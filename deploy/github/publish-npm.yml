# Copy this file to .github/workflows/publish.yml, and fill in OWNER and COMMIT. Then a pushed tag publishes the release,
# but only if nodes will verify it. See docs/publish.md in Quorate.
# When you add this workflow as a trusted publisher on npm, tick "Allow npm publish", and publish within two days.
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
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: "26"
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
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: "26"
          package-manager-cache: false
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
      - uses: actions/setup-node@249970729cb0ef3589644e2896645e5dc5ba9c38 # v6.5.0
        with:
          node-version: "26"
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
          npm publish "${options[@]}" "$RUNNER_TEMP"/release/*.tgz || {
            echo "::error::npm did not publish the release. If it denied access, check the package's trusted publisher:" \
              "'Allow npm publish' must be ticked, and a new publisher expires unless it is used within two days."
            exit 1
          }
