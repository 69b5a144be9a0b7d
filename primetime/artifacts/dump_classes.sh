#!/bin/bash -e
# Writes one archive for several units into FOLDER. $0 is the folder with the jars, and the units follow.
# The input has the names of the classes.
cat >/run/classes
mkdir -p "$FOLDER"
list=-XX:SharedClassListFile=/run/classes
archive=-XX:SharedArchiveFile=$FOLDER/all.jsa
# While it archives, Java does not enlarge its table of symbols, and the jars have 350,000.
quick="-XX:+UseSerialGC -XX:+IgnoreUnrecognizedVMOptions -XX:+UnlockExperimentalVMOptions -XX:SymbolTableSize=524288"
if ! java -Xshare:dump $quick $list $archive -cp "$0/*" >/run/dump.log 2>&1; then
    grep -v 'Preload Warning' /run/dump.log
    exit 1
fi
# At a random address, each daemon would rewrite the pointers in the archive, and keep a copy of its pages.
for unit in "$@"; do
    echo "CLASSES=$archive -XX:ArchiveRelocationMode=0" >"$FOLDER/$unit.env"
done
