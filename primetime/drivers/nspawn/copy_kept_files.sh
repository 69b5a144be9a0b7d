#!/bin/sh -e
# Copies files of a stopped node, in a mount namespace of its own. Arguments: FOLDER NODE LAYERS INTO PATH...
cd "$1"
node=$2 layers=$3 into=$4
shift 4
# The empty upper folder is there because overlayfs needs two lower ones.
mount -t overlay overlay -o "ro,lowerdir=$node/upper:$layers" "$node/root"
cd "$node/root"
for path; do
    if [ -e "$path" ] || [ -L "$path" ]; then
        cp -a --parents -- "$path" "$into"
    fi
done
sync -f "$into"
