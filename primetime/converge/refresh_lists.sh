#!/bin/bash
# Fetches the package lists. Run with `bash -c`: $0 is the time to wait in seconds, followed by the packages.
# DPkg::Lock::Timeout does not apply to the lock of the lists.
until output=$(LC_ALL=C apt-get -q update --error-on=any 2>&1); do
    if [[ $output != *"Could not get lock"* ]] || ((SECONDS >= $0)); then
        echo "$output" >&2
        apt-get -qq --simulate satisfy "$@" >/dev/null 2>&1
        exit
    fi
    sleep 1
done
