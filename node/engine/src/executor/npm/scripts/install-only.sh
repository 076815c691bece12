#!/bin/sh
# Installs some packages in an empty project, and moves them into the current directory. The arguments are npm's command.
root=$PWD
mkdir /build/tools/called && cd /build/tools/called && echo '{}' >package.json || exit 1
"$@" && mv node_modules "$root/node_modules"
