#!/bin/sh
# Moves a collector's spool to a small disk that is full, or back.
# Arguments: `in` or `out`, the disk's loop device, and the spool's folder.
set -e
direction=$1 device=$2 spool=$3
aside=/mnt/primetime-spool
shipper_dropins=/etc/systemd/system/primetime-shipper.service.d
collector_dropins=/etc/systemd/system/primetime-collector.service.d

mount_aside() {
    test -b "$device" || mknod "$device" b 7 "${device#/dev/loop}"
    mkdir -p "$aside"
    mount "$device" "$aside"
}

stop_services() {
    systemctl stop primetime-shipper primetime-collector
}

start_services() {
    systemctl daemon-reload
    systemctl start primetime-collector primetime-shipper
}

move_in() {
    mount_aside
    stop_services
    cp -a "$spool/." "$aside/"
    rmdir "$aside/lost+found"
    for dropins in "$shipper_dropins" "$collector_dropins"; do
        mkdir -p "$dropins"
        printf '[Unit]\nConditionPathIsMountPoint=%s\n' "$spool" >"$dropins/small-disk.conf"
    done
    mount "$device" "$spool"
    umount "$aside"
    cat /dev/zero >"$spool/ballast" 2>/dev/null || true
    start_services
}

# Replaces the spool's folder with the disk's content as a whole, so that an interrupted run can be repeated.
# The disk stays full until the collector has stopped: events accepted in between would be missing from every count.
copy_back() {
    copy=$spool.small-disk
    stop_services
    if [ -e "$copy" ] && [ ! -e "$spool" ]; then mv "$copy" "$spool"; fi
    mountpoint -q "$aside" || mount_aside
    if mountpoint -q "$spool"; then umount "$spool"; fi
    rm -f "$aside/ballast"
    if [ -e "$aside/spool.ulid" ]; then
        rm -rf "$copy"
        mkdir "$copy"
        cp -a "$aside/." "$copy/"
        rm -rf "$copy/lost+found" "$spool"
        mv "$copy" "$spool"
    fi
}

move_out() {
    # A disk that was never mounted as the spool has no drop-ins, and contains nothing new.
    if [ -e "$collector_dropins/small-disk.conf" ]; then copy_back; fi
    if mountpoint -q "$aside"; then umount "$aside"; fi
    rm -rf "$aside" "$device" "$shipper_dropins/small-disk.conf" "$collector_dropins/small-disk.conf"
    for dropins in "$shipper_dropins" "$collector_dropins"; do
        rmdir "$dropins" || true
    done
    start_services
}

case $direction in
in) move_in ;;
out) move_out ;;
esac
