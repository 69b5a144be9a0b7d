#!/bin/sh -e
# Stops the UNITS, and moves the archives that they write into FOLDER, for their next start.
systemctl stop $UNITS
for unit in $UNITS; do
    rm -f "$FOLDER/$unit.env"
    if test -s "/dev/shm/$unit.jsa"; then
        install -m 644 "/dev/shm/$unit.jsa" "$FOLDER/"
        echo "CLASSES=-XX:SharedArchiveFile=$FOLDER/$unit.jsa" >"$FOLDER/$unit.env"
    fi
    rm -f "/dev/shm/$unit.jsa"
done
