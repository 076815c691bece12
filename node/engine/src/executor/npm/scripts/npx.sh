#!/bin/sh
# Begins the program `npx`. It runs an installed program at once, because npx looks in fewer folders and then asks the registry.
while :; do case "$1" in --no-install|--no|-y|--yes|-q|--quiet|--) shift;; *) break;; esac; done
case "$1" in -*) ;; *) ! command -v "$1" >/dev/null || exec "$@";; esac
