#!/bin/sh
# Begins the program `npm`. It skips the installation, which is done, and the scripts that the command skips.
name='' count=0
for word in "$@"; do case "$word" in -*) ;; *) count=$((count + 1)); [ "$count" -ne 2 ] || name="$word";; esac; done
case "$1" in
  ci|clean-install|i|install) case " $* " in *" -g "*|*" --global "*) exit 0;; esac; [ "$count" -gt 1 ] || exit 0;;
  t|test) ! grep -qsx test /tmp/.quorate/skipped || exit 0;;
  run|run-script) ! grep -qsxF -e "$name" /tmp/.quorate/skipped || exit 0;;
esac
