#!/bin/sh
# Begins the programs `pnpm`, `yarn` and `bun`. It skips the installation, which is done, and the scripts that the command skips.
name=
for word in "$@"; do case "$word" in -v|--version) name=version; break;; -*|run|run-script) ;; *) name=$word; break;; esac; done
case "$name" in ""|i|install|ci) exit 0;; esac
! grep -qsxF -e "$name" /tmp/.quorate/skipped || exit 0
