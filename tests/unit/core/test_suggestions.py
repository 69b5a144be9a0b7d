"""A misspelt word gets the most similar name, and an unrelated word gets none."""

from primetime.core.messages.suggestions import suggestion


def test_only_a_similar_name_is_suggested() -> None:
    assert [suggestion(word, ["redis", "hbase"]) for word in ("reddis", "kafka")] == ["did you mean redis?", ""]
