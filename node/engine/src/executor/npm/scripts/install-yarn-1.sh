#!/bin/sh
# Runs yarn 1, which downloads from the addresses in its lock file. They lead to the proxy during the installation.
# Its cache has every package unpacked, for all platforms. In the home folder, which is in memory, a large project would not fit.
[ ! -f yarn.lock ] || cp yarn.lock /build/tools/hidden-lock || exit 1
[ ! -f yarn.lock ] || sed -i -E "s#^(  resolved \"?)https?://[^/]+/(.*/-/)#\1${npm_config_registry:?}\2#" yarn.lock
"$@" --cache-folder /build/tools/yarn-cache
code=$?
rm -rf /build/tools/yarn-cache
[ ! -f /build/tools/hidden-lock ] || mv /build/tools/hidden-lock yarn.lock
exit $code
