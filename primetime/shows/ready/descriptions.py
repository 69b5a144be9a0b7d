"""The checks of `show ready`, in the order in which they run. docs/show-ready.md is generated from them."""

from __future__ import annotations

from typing import NamedTuple


class Description(NamedTuple):
    """`title` names the check on the producer's page. `passes_if` continues the words "The check passes if"."""

    title: str
    passes_if: str


CHECKS = {
    "hosts": Description(
        "Hosts and services",
        "every fixed host answers ssh, and its services answer Prometheus. After a single missed scrape, the next "
        "one decides. It warns if AWS has announced a host's retirement",
    ),
    "capacity": Description(
        "Capacity for the audience",
        "there are enough collectors and RegionServers. A group that scales needs all its members from 15 minutes "
        "before the start",
    ),
    "safeguards": Description(
        "Backup, pager and tokens",
        "the topology has `backup`, a channel for pages, `collector_tokens`, `collector_origins` and on EC2 "
        "`reservation`, or states that it does without each of them",
    ),
    "calendar": Description(
        "Scheduled collectors",
        "the group's present size and its scheduled actions cover the show, its image exists, and no process that "
        "it needs to grow is suspended. It warns if failed members are not replaced",
    ),
    "quotas": Description(
        "Quotas at AWS",
        "the account has enough vCPUs left, and with `reservation: manual` the load balancer has a reservation from "
        "12 hours before the show. It warns if the reserved units are not in force",
    ),
    "launch": Description(
        "Start of new hosts",
        "a member of each scaling group has started from the current bundle and secrets. It warns until one has, "
        "and fails if the latest one could not start. It sees the present members, and those in the group's last "
        "100 activities, which AWS keeps for six weeks",
    ),
    "dns": Description(
        "DNS name",
        "the public names lead only to the balancer or the collectors. On your own servers, or with "
        "`collector_public_port`, any address passes",
    ),
    "certificate": Description(
        "Certificate",
        "the certificate covers the public names, and is valid until the end of the overrun. It warns of a chain "
        "without a known root, a key that Chrome cannot use, and an issuer that asks for a renewal",
    ),
    "drift": Description(
        "Configuration",
        "no host differs from the declaration, and on EC2 no resource does",
    ),
    "secrets": Description(
        "Keys and secrets",
        "the key of the scheduled backups was given or has been written by `secret keep --to`, and each secret "
        "that a restore has asked for was set or accepted since",
    ),
    "spools": Description(
        "Space in the spools",
        "each spool has room for its part of the burst, and is at most half full",
    ),
    "store": Description(
        "Space in the store",
        "HDFS has room for all copies of the burst, and before the start for the show's `events`. It warns of too "
        "little disk for the warehouse or the kept broadcasts",
    ),
    "redis": Description(
        "Space for live counts",
        "Redis has 190 bytes free for each event, or for each vote of each viewer, is at most 85 % full, and has no"
        " broken replica. Before the start it needs room for all polls, which is only a warning unless the show "
        "states its `events`",
    ),
    "backup": Description(
        "Last backup",
        "the newest scheduled backup is at most 3 hours overdue",
    ),
    "drill": Description(
        "Last restore drill",
        "a backup of the last 35 days has passed a restore test",
    ),
    "ledger": Description(
        "Earlier events",
        "the ledger has no problem",
    ),
    "firing": Description(
        "Urgent alerts",
        "no paging alert is firing, silenced or not, and no stream is behind. It warns of other tickets",
    ),
    "alert": Description(
        "Trial alert",
        "every channel accepts a test alert",
    ),
    "name": Description(
        "Name of the show",
        "the collectors accept the broadcast's name",
    ),
    "polls": Description(
        "Polls",
        "the state of each poll can be read. It warns of a poll that is already open or closed",
    ),
    "web": Description(
        "Hosts of the app",
        "enough web hosts serve the app, or AWS has scheduled them. Without the app's `phones_per_s`, it only warns"
        " of too few",
    ),
    "app": Description(
        "Page of the app",
        "the app's health path answers 200 over HTTPS under each of its `names`, with a certificate that is valid "
        "until the end of the overrun",
    ),
    "origins": Description(
        "Voting pages",
        "a browser's preflight passes from each of `collector_origins`, and from the app's `names`",
    ),
    "burst": Description(
        "Test burst",
        "100 events to each public address reach HBase. These events do not appear in any count",
    ),
    "counts": Description(
        "Live counts",
        "Redis catches up with the newest segment of every spool after that burst",
    ),
}
