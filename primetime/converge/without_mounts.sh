#!/bin/sh
# Prints each argument that is no mount point, and has none below it.
for folder; do
    resolved=$(realpath "$folder")
    grep -qF -e " $resolved " -e " $resolved/" /proc/self/mountinfo || echo "$folder"
done
