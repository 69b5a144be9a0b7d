"""A poll's question, labels and visibility in a topology."""

import re

import pytest

from primetime.core import notices
from primetime.core.errors import UsageError
from primetime.core.paths import REPO
from primetime.core.poll_spec import PollSpec
from primetime.core.shows.brand import contrast
from primetime.project.scaffolds.new_project import BRAND_AND_POLL, files_of
from primetime.shows.polls.actions.orders import PollControl
from primetime.shows.ready.declared import declared_by
from primetime.topology import parse


def demo_with(text):
    return parse((REPO / "inventories/demo.yml").read_text() + text, "t.yml")


@pytest.mark.parametrize(
    ("text", "spec"),
    [
        ("{choices: [a, b], votes_per_viewer: 20}", PollSpec({"a": "a", "b": "b"}, votes_per_viewer=20)),
        ("[yes, 1.50]", PollSpec({"yes": "yes", "1.50": "1.50"})),
        (
            "{choices: {b: No, a: 1989}, counts: live, preview: yes}",
            PollSpec({"b": "No", "a": "1989"}, "", "live", True),
        ),
        ("\n    question: >\n      Qui\u00a0?\n    choices: [a, b]", PollSpec({"a": "a", "b": "b"}, "Qui\u00a0?")),
    ],
)
def test_texts_are_read_as_they_are_written(text, spec):
    topology = demo_with(f"polls:\n  final: {text}\n")
    assert (topology.poll_specs, topology.polls) == ({"final": spec}, {"final": tuple(spec.choices)})


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("{a: Anna, b: Ben}", "write labels as in choices"),
        ("{question: Who}", "list 2 to 40 choices"),
        ("{choices: {a: Anna, b: }}", "the label of 'b'"),
        (
            f"{{choices: {{a: A, '2': {'x' * 67}}}}}",
            "the label of '2' in poll 'final' has 67 characters: write 1 to 64",
        ),
        (f"{{choices: [a, b], question: {'x' * 201}}}", "the question of poll 'final' has 201 characters"),
        ("{choices: [a, b], counts: [public]}", "secret, live, after_close"),
        ("{choices: [a, b], question: [x]}", "one line"),
        *((f"{{choices: [a, b], votes_per_viewer: {votes}}}", "from 1 to 100") for votes in ("yes", 2.5, "", "all")),
    ],
)
def test_a_mistake_is_refused_with_its_cause(text, problem):
    with pytest.raises(UsageError, match=problem):
        demo_with(f"polls:\n  final: {text}\n")


def many_polls(number):
    return "polls:\n" + "".join(f"  p{index}: [a, b]\n" for index in range(number))


POLL = "polls:\n  final:\n    choices:\n      a: Zoë\n"


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        (f"{POLL}      b: Ben\n    question: 🎤 Who is #1 tonight?", "#1 begins a comment .* only '🎤 Who is'"),
        (f"{POLL}      b: Symphony #9\r\n", "only 'Symphony'"),
        (f"{POLL}      b: &ME live", "&ME is an anchor .* only 'live'"),
        ("brand:\n  title: The #1 Show", "only 'The'"),
        pytest.param(many_polls(200), "", id="200 polls"),
        pytest.param(many_polls(201), "201 polls slow down", id="201 polls"),
        (f"{POLL}      b: 'No #9' #quoted\n      c: C# # note\n      d: =1+1  #note\n      '-1': Less", ""),
        (f"{POLL}      b: &ben Ben\n    question: *ben\nprotect_shows: true #note", ""),
    ],
)
def test_text_that_would_be_misread_loads_with_a_warning(text, warning, monkeypatch):
    sent = set()
    monkeypatch.setattr(notices, "send", sent.add)
    demo_with(text)
    assert len(sent) == bool(warning) and all(re.match(rf"warning: t.yml:\d+:\d+: .*{warning}", line) for line in sent)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (f"{POLL}      b: Zoe\u0308", "has 'Zoë' twice"),
        ("polls: {final: [a, b, a]}", "has 'a' twice"),
        (f"{POLL}      =1+1: Two", "as a formula"),
        ("polls: {final: [a, '@SUM(A1)']}", "as a formula"),
    ],
)
def test_choices_that_would_be_misread_are_refused(text, problem):
    with pytest.raises(UsageError, match=rf"t.yml:\d+:\d+: .*{problem}"):
        demo_with(text)


def test_the_comments_of_init_become_a_brand_and_a_poll():
    topology = demo_with(re.sub(r"(?m)^# ", "", BRAND_AND_POLL.partition("\n")[2]))
    assert topology.brand.title and topology.poll_specs["final"].question


def test_a_title_may_have_a_no_break_space_and_a_joined_emoji():
    assert demo_with("brand: {title: Le\u00a0Quiz \U0001f469\u200d\U0001f3a4}").brand.title.startswith("Le\u00a0")


def test_a_light_accent_gets_a_readable_shade_as_its_hint():
    with pytest.raises(UsageError) as refusal:
        demo_with('brand: {colours: {background: "#ffffff", accent: "#ff7f00"}}')
    assert 4.5 <= contrast(str(refusal.value)[-7:], "#ffffff") < 4.7


def test_the_commented_audience_of_init_fits_its_collector():
    text = files_of("mine", demo=True)["inventories/mine.yml"].replace("# - {", "- {")
    assert declared_by(parse(text, "mine.yml")).collectors == {"saturday": 1}


def test_a_poll_whose_votes_would_be_ignored_is_refused():
    assert demo_with(f"polls:\n  {'x' * 64}: {{choices: [a, b]}}\n  {'x' * 65}: [a, b]").polls
    with pytest.raises(UsageError, match="no vote can name"):
        demo_with(f"polls:\n  {'x' * 65}: {{choices: [a, b]}}")
    with pytest.raises(UsageError, match="no vote can name"):
        PollControl(None, "quiz", "x" * 65)
