#!/bin/sh
# Replaces the records in STATE by the input, which must have SIZE bytes: a connection that breaks looks like its end.
cd "$STATE" || exit
find . -maxdepth 1 -name 'records.*' -mmin +60 -delete || exit
trap 'rm -f records.$$' EXIT
cat >records.$$ || exit
test "$(wc -c <records.$$)" = "$SIZE" || exit
sync records.$$ || exit
mv records.$$ records || exit
sync .
