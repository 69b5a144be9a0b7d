#!/bin/sh -e
# Lets each of the UNITS write an archive when it ends. All daemons may write to /dev/shm, whatever their sandbox allows.
mkdir -p "$FOLDER"
for unit in $UNITS; do
    echo "CLASSES=-XX:ArchiveClassesAtExit=/dev/shm/$unit.jsa" >"$FOLDER/$unit.env"
done
