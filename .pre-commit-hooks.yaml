# For https://pre-commit.com. docs/ci.md has an example.
- id: quorate-audit
  name: quorate scan
  description: Checks whether the packages of changed lock files match their source
  entry: deploy/pre-commit/audit
  # The script runs the installed `quorate`: pre-commit's own installation of Rust programs does not find one in a workspace.
  language: script
  require_serial: true
  files: >-
    (?xi)(^|/)(
      Cargo\.lock|uv\.lock|poetry\.lock|pdm\.lock|Pipfile\.lock|pylock.*\.toml|[^/]*\.py\.lock|
      requirements.*\.txt|[^/]*(requirements|constraints)[^/]*\.(txt|lock)|
      package-lock\.json|npm-shrinkwrap\.json|yarn\.lock|pnpm-lock(\.[^/]+)?\.yaml|bun\.lock|go\.mod|go\.sum|go\.work|go\.work\.sum|
      [^/]*\.lockfile|verification-metadata\.xml|s?bom\.json|bom\.xml|[^/]*\.(cdx\.json|cdx\.xml|spdx\.json|spdx)|
      [^/]*\.(patch|diff)
    )$
- id: quorate-actions
  name: quorate actions
  description: Checks the GitHub Actions that changed workflows use
  entry: deploy/pre-commit/audit --actions
  language: script
  require_serial: true
  files: (?i)^\.github/workflows/[^/]+\.ya?ml$|(^|/)action\.ya?ml$
