#!/bin/sh
# Starts Maven without its own script, which would split `-Dline.separator`.
# Arguments: the umask, the tree (a copy is made if it is not the source), the folder to start in, the number of runs, and Java's command.
umask "$1" && { [ "$2" = "$PWD" ] || cp -a "$PWD" "$2"; } && chmod -R =rwX "$2" && cd "$2/$3" || exit
runs=$4 java=$5
shift 5
for _ in $(seq "$runs"); do "$java" -classpath /build/tools/maven/boot/plexus-classworlds-*.jar "$@" || exit; done
