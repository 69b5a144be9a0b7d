"""What a topology's flows need: programs on hosts, credentials, and the selected events."""

import pytest
from aws_kinesis_agg.aggregator import RecordAggregator

from primetime.agents.shipper.selector import Selector
from primetime.converge.aws_keys import profile
from primetime.core.errors import PrimetimeError
from primetime.data.storage.kinesis.aggregation import aggregated, deaggregate
from primetime.drivers.aws.iam import Account
from primetime.providers.ec2.policies import iam_policy
from primetime.topology import parse
from primetime.topology.secrets import topology as secrets
from primetime.topology.secrets.value import Value
from tests.support.aws.valid_topology import GOOD as EVENING
from tests.support.shipping import event
from tests.support.valid_topology import GOOD

LOCAL = (
    GOOD.replace("[redis]", "[collector, shipper, stream]").replace("count: 2", "count: 1")
    + "partial: true\nflows:\n  out: {source: spool, sink: 'kinesis:votes', region: eu-west-1, types: [vote]}\n"
    + "  in: {source: 'kinesis:guests', sink: collector, region: eu-west-1}\n"
)


def test_only_shippers_with_a_flow_have_the_dependencies_of_streams() -> None:
    assert "shipper_kinesis" in parse(LOCAL, "t.yml").nodes[0].groups
    without = parse(LOCAL[: LOCAL.index("flows:")], "t.yml")
    assert "shipper_kinesis" not in without.nodes[0].groups
    assert not any("kinesis" in key for key in without.settings)


def test_outside_ec2_the_aws_keys_are_given_secrets() -> None:
    wanted = secrets.declared(parse(LOCAL, "t.yml"))
    assert {name for name, (_, secret) in wanted.items() if not secret.random_bytes} >= {
        "shipper_kinesis_keys",
        "stream_keys",
    }


def test_on_ec2_a_machine_may_write_to_its_streams_alone() -> None:
    topology = parse(
        EVENING.replace("[collector]", "[collector, shipper]")
        + "flows: {out: {source: spool, sink: 'kinesis:votes'}}\n",
        "t.yml",
    )
    assert topology.cloud
    allowed = {}
    for group in topology.cloud.groups:
        of_group = iam_policy.policy(topology, group, Account("123456789012", "aws"))["Statement"]
        allowed[group.name] = [each["Resource"] for each in of_group if each["Action"] == ["kinesis:PutRecords"]]
    stream = "arn:aws:kinesis:eu-central-1:123456789012:stream/votes"
    assert allowed == {"collector": [[stream]], "cache": []}
    assert secrets.declared(topology).keys() & {"shipper_kinesis_keys"} == set()


def test_keys_are_written_as_aws_reads_them() -> None:
    written = profile(Value("stream_keys", f"{'A' * 20}:{'b/+=' * 10}"))
    assert written.text.splitlines()[1:] == [
        f"aws_access_key_id = {'A' * 20}",
        f"aws_secret_access_key = {'b/+=' * 10}",
    ]


@pytest.mark.parametrize("text", ["AKIA", "aws_access_key_id = AKIAIOSFODNN7EXAMPLE", ":"])
def test_an_invalid_pair_of_keys_is_refused_with_the_format(text: str) -> None:
    with pytest.raises(PrimetimeError, match=r"is not an AWS key: .* secret set stream_keys"):
        profile(Value("stream_keys", text))


def test_a_record_has_the_bytes_that_aws_s_own_aggregator_gives_it() -> None:
    events = [event(number, more=" " * number) for number in range(300)]
    theirs = RecordAggregator()
    for each in events:
        theirs.add_user_record("key", each)
    assert aggregated(events, "key") == theirs.clear_and_get().get_contents()[2]
    assert deaggregate(aggregated(events, "key")) == events


@pytest.mark.parametrize("data", [b"", b'{"id":1}', b"\xf3\x89\x9a\xc2", b"\xf3\x89\x9a\xc2" + b"x" * 40])
def test_a_record_without_aggregation_is_one_event(data: bytes) -> None:
    assert deaggregate(data) == [data]


VOTE, ANSWER = event(1, "vote", show="quiz-20261128"), event(2, show="quiz-20261128")
UNTYPED, NEWS = event(3, show="quiz").replace(b',"type":"answer"', b""), event(4, "vote", show="news")
EVERY = [VOTE, ANSWER, UNTYPED, NEWS, b'{"show":"quiz"}', event(5, "vote", show="quiz-final")]


@pytest.mark.parametrize(
    ("shows", "types", "chosen"),
    [
        ([], [], [VOTE, ANSWER, UNTYPED, NEWS, EVERY[-1]]),
        (["quiz"], [], [VOTE, ANSWER, UNTYPED]),
        (["quiz-20261128"], ["vote"], [VOTE]),
        ([], ["unknown"], [UNTYPED]),
        (["news", "quiz-final"], ["vote", "answer"], [NEWS, EVERY[-1]]),
    ],
)
def test_a_selector_chooses_among_valid_events(shows: list[str], types: list[str], chosen: list[bytes]) -> None:
    assert Selector(shows, types).of(EVERY) == chosen
    assert Selector(shows, types).of([each for each in EVERY if b'"id"' in each]) == chosen


@pytest.mark.parametrize("types", [[], ["vote"]])
@pytest.mark.parametrize("show", ["drill", "drill-rehearsal"])
def test_invented_votes_go_only_to_a_flow_that_names_their_show(show: str, types: list[str]) -> None:
    invented = event(6, "vote", show=show)
    for _ in range(2):  # a show that was seen before takes the fast way
        assert Selector([], types).of([VOTE, invented]) == [VOTE]
    assert Selector([show], types).of([VOTE, invented]) == [invented]


def test_on_ec2_a_machine_may_use_the_keys_of_its_streams_alone() -> None:
    flows = "flows: {out: {source: spool, sink: 'kinesis:votes'}, in: {source: 'kinesis:guests', sink: collector}}\n"
    topology = parse(
        EVENING.replace("[redis]", "[collector, shipper, stream]").replace("count: 2", "count: 1, spool_gb: 20")
        + flows,
        "t.yml",
    )
    assert topology.cloud
    statements = iam_policy.policy(topology, topology.cloud.groups[-1], Account("123456789012", "aws"))["Statement"]
    grants = [(action, statement) for statement in statements for action in statement["Action"]]
    allowed = {
        action: statement["Condition"]["StringEquals"]["kms:EncryptionContext:aws:kinesis:arn"]
        for action, statement in grants
        if action.startswith("kms:")
    }
    arn = "arn:aws:kinesis:eu-central-1:123456789012:stream"
    assert allowed == {"kms:GenerateDataKey": [f"{arn}/votes"], "kms:Decrypt": [f"{arn}/guests"]}
