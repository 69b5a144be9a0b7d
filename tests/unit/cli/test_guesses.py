"""A natural command line that primetime does not have is answered with the one that was meant."""

import pytest

from primetime.cli import _parser
from primetime.core.errors import UsageError


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("start", "unknown command start: did you mean demo, or up "),
        ("stop", "did you mean down --keep-data, "),
        ("destroy", "did you mean down, which deletes the cluster"),
        ("restart", "did you mean ssh HOST -- systemctl restart primetime-ROLE?"),
        ("undo", "git revert and then converge"),
        ("ping", "did you mean status --check?"),
        ("role", "the roles are app, "),
        ("package", "the setting base_extra_packages"),
        ("plan --check", "did you mean converge --dry-run"),
        ("test --all", "run .ci/run and test --release"),
        ("test --release --resume", "repeat its failed files"),
        ("test --minutes 5", "choose a part with --shard"),
        ("redis", "redis is a role: "),
        (
            "converge --tags redis",
            "applies all roles of a host, because they share its firewall and monitoring: --role",
        ),
        ("converge -e redis_port=1", "write it under settings: in the topology"),
        ("verify redis", "did you mean --role redis?"),
        ("secret undo", "did you mean secret set NAME --previous"),
        ("init role motd", "did you mean --role motd?"),
        ("vote", "did you mean poll, "),
        ("report quiz", "did you mean show report?"),
        ("rollback", "did you mean app rollback, or for a converge git revert"),
        ("STATUS", "did you mean status?"),
        ("xyz", "choose one of demo, init, doctor, check, plan, up, converge, verify, status, down, or see "),
        ("demo stop", "unknown command demo stop: did you mean down, "),
        ("demo --expires 2h --top=demo stop", "unknown command demo stop"),
        ("demo --port 28301", "unrecognized arguments: --port: did you mean stage, "),
        ("demo --expirse 2h", "did you mean --expires?"),
        ("poll", "poll is incomplete: add one of open, close, "),
        ("app console", "did you mean app run -- COMMAND?"),
        ("poll start quiz finale", "did you mean poll open?"),
        ("open hdfs", "did you mean ssh HOST -- hdfs dfsadmin -report, "),
        ("poll results quiz finale", "did you mean result?"),
        ("show quiz", "choose from capacity, calendar, "),
        ("show report quiz --ouput=r.html", "did you mean --output?"),
        ("show report quiz --what", "primetime show report --help"),
        ("ledger deadletters lsit", "did you mean list?"),
        ("status demo", "did you mean -t demo?"),
        ("up my.yml", "did you mean -t my.yml?"),
        ("verify redis-1", "did you mean --node redis-1?"),
        ("rehearse 1000", "did you mean --updates 1000?"),
        ("backup /mnt/b", "did you mean --to /mnt/b?"),
        ("events --show quiz", "write the show without --show"),
    ],
)
def test_the_answer_names_what_was_meant(line: str, answer: str) -> None:
    with pytest.raises(UsageError) as refusal:
        _parser(line.split()).parse_args(line.split())
    assert answer in str(refusal.value)
