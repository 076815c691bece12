#!/bin/sh
# Arguments: a lock file to hide because npm would rewrite it, the options of manifests.js, and npm's command.
hidden=$1 options=$2
shift 2
[ ! -f "$hidden" ] || mv -- "$hidden" /build/tools/hidden-lock
node /build/tools/manifests.js change "$options"
"$@"
code=$?
node /build/tools/manifests.js restore
[ ! -f /build/tools/hidden-lock ] || mv -- /build/tools/hidden-lock "$hidden"
exit $code
