"""Advice for a link in the place of a data folder. systemd's wait for a disk does not follow links."""

import re


def instead_of_link(link: str, target: str) -> str:
    """The steps that put the folder `target` at the path of `link`."""
    source, point = (re.sub(r"[ \t\n\\]", lambda space: f"\\{ord(space[0]):03o}", path) for path in (target, link))
    return (
        "stop any service that uses it, replace the link by an empty folder, and mount that with this line in "
        f"/etc/fstab: {source} {point} none bind,nofail 0 0"
    )
