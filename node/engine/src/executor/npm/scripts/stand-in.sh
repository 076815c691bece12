#!/bin/sh
# Replaces yarn, pnpm and bun if they are not among the tools. It runs the same scripts with npm.
# The counter stops scripts that call themselves, such as `"build": "yarn build"`.
QUORATE_CALLS=$((${QUORATE_CALLS:-0} + 1)); export QUORATE_CALLS
[ "$QUORATE_CALLS" -lt 20 ] || { echo "a script calls itself: $*" >&2; exit 1; }
where=
while [ $# -gt 0 ]; do case "$1" in
  -r|--recursive) where=--workspaces; shift;;
  -F|--filter) where=--workspace=$2; shift 2;;
  -C|--dir|--cwd) cd "$2" || exit 1; shift 2;;
  --filter=*) where=--workspace=${1#--filter=}; shift;;
  -*) shift;;
  workspaces) where=--workspaces; shift; case "$1" in foreach) shift;; esac;;
  workspace) where=--workspace=$2; shift 2;;
  run|run-script) shift;;
  *) break;;
esac; done
case "$1" in exec|dlx) shift; exec npx --no-install "$@";; install|"") exit 0;; esac
if [ -n "$where" ]; then
  case "$where" in *[{}*!^.]*) where=--workspaces;; esac
  name="$1"; shift
  exec npm run --silent "$where" --if-present "$name" -- "$@"
fi
name="$1"; [ $# -gt 0 ] && shift
if node -e 'process.exit((JSON.parse(require("fs").readFileSync("package.json")).scripts||{})[process.argv[1]]?0:1)' "$name"; then
  exec npm run --silent "$name" -- "$@"
fi
command -v "$name" >/dev/null || [ -e "node_modules/.bin/$name" ] || [ "${0##*/}" != bun ] || { echo "bun: not found" >&2; exit 127; }
exec npx --no-install "$name" "$@"
