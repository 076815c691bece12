#!/bin/sh
# Runs a command of a recipe. Arguments: its directory, the names to skip (one on each line), its script, and the script's arguments.
umask 022
directory=$1 skipped=$2 script=$3
shift 3
if [ -n "$skipped" ]; then
    # The package managers in PATH read this list, and a program that does nothing takes the place of each name.
    mkdir -p /tmp/.quorate/bin && printf '%s\n' "$skipped" >/tmp/.quorate/skipped || exit
    while IFS= read -r name; do
        case $name in test | . | .. | */*) continue ;; esac
        echo '#!/bin/sh' >"/tmp/.quorate/bin/$name" && chmod +x "/tmp/.quorate/bin/$name"
    done </tmp/.quorate/skipped
    PATH=/tmp/.quorate/bin:$PATH
fi
# A build image may lack bash.
cd "$directory" && exec "$(command -v bash || echo /bin/sh)" -ec "$script" sh "$@"
