#!/bin/sh
# Appends the entries of the input to HISTORY, and copies that to JOB_COPY if JOB_FOLDER exists.
# A lost connection may end the input, and a crash the file, within a line.
umask 077
test -z "$(tail -c1 "$HISTORY" 2>/dev/null)" || echo >>"$HISTORY"
grep --line-buffered '}$' >>"$HISTORY" && sync "$HISTORY" || exit 1
test ! -d "$JOB_FOLDER" || install -m 644 "$HISTORY" "$JOB_COPY"
