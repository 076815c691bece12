#!/bin/sh
# Arguments: the locked versions that the registry lacks, and pnpm's command. They are marked as optional, so that pnpm goes on without them.
# The store is in the source tree, because hard links do not cross mounts. After a failure it stays for the next try.
lacking=$1
shift
if [ -n "$lacking" ]; then
    cp pnpm-lock.yaml /build/tools/hidden-lock || exit 1
    for one in $lacking; do
        key=$(echo "${one%@*}[@/]${one##*@}" | sed 's/[.+]/\\&/g')
        sed -i -E "s#^(  '?/?$key([(_].*)?'?:)( \{\})?\r?\$#\1\n    optional: true#" pnpm-lock.yaml
    done
fi
"$@" --store-dir "$PWD/.quorate-store"
code=$?
[ $code != 0 ] || rm -rf .quorate-store
[ -z "$lacking" ] || mv /build/tools/hidden-lock pnpm-lock.yaml
exit $code
