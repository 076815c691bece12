#!/bin/sh
# Runs Bun. Some versions download a locked package from the public registry whatever their settings say, so the lock file has the proxy's
# addresses during the installation. The cache is not in the home directory, which is in memory and too small for a large project.
cp bun.lock /build/tools/hidden-lock || exit 1
sed -i -E 's|\["((@[^"/]+/)?([^"@/]+))@([0-9][^"]*)", *"[^"]*",|["\1@\4", "'"${npm_config_registry:?}"'\1/-/\3-\4.tgz",|g' bun.lock
BUN_INSTALL_CACHE_DIR=/build/tools/bun-cache "$@"
code=$?
rm -rf /build/tools/bun-cache
mv /build/tools/hidden-lock bun.lock
exit $code
