#!/bin/sh
# Prints the data disk's mount point $1 if it is unmounted, and each further folder that is on the disk but unmounted.
disk=$1
shift
mountpoint -q "$disk" || echo "$disk"
for folder; do
    on_disk=$disk/$(echo "${folder#/}" | tr / -)
    if test -d "$on_disk" && ! mountpoint -q "$folder"; then
        echo "$folder"
    fi
done
