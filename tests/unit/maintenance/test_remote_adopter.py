"""Reading a host's answers for `spool adopt`, with a local shell in place of SSH."""

from pathlib import Path

import pytest

from primetime.core import ssh
from primetime.providers.ec2.scaling.orphaned_spools import RemoteAdopter


@pytest.mark.parametrize("count", [0, 1, 2])
def test_each_answer_is_read_with_the_name_of_its_request(
    count: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers = {f"vol-0123456{number}.1": "cannot be shipped: a" for number in range(count)}
    for name, text in answers.items():
        (tmp_path / name).write_text(f"{text}\n")

    def locally(config: str, node: str, command: str, **_: float) -> list[str]:
        return ["sh", "-c", command.replace("/run/primetime-adopt", str(tmp_path))]

    monkeypatch.setattr(ssh, "command", locally)
    assert RemoteAdopter("collector", "").answered() == answers
