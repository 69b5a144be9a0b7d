"""A bucket for archives and backups: its region, its name, checksums, and missing objects."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from primetime.core.errors import PrimetimeError, UsageError
from primetime.data.archive.places import open_destination
from primetime.drivers.aws.errors import NotAws
from primetime.drivers.aws.s3 import StorageDriver
from tests.support.aws.bucket_server import BEHIND_A_PROXY, HOME, NAME, OF_OTHERS, BucketServer, bucket_server


@pytest.fixture
def s3(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[BucketServer]:
    with bucket_server() as server:
        for name in ("AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE", "AWS_ENDPOINT_URL_S3"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
        monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
        monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
        yield server


@pytest.mark.parametrize("region", ["", "eu-central-1"])
@pytest.mark.parametrize("answer", [(301, "PermanentRedirect"), (400, "AuthorizationHeaderMalformed")])
def test_a_bucket_is_found_in_its_own_region(region: str, answer: tuple[int, str], s3: BucketServer) -> None:
    s3.elsewhere = answer
    open_destination(f"s3://{NAME}/shows", region).write("a", b"events")
    assert s3.objects == {"shows/a": b"events"}
    assert s3.seen == [("GET", region or "us-east-1"), ("GET", HOME), ("PUT", HOME)]


def test_the_region_of_the_profile_is_asked_first(s3: BucketServer, tmp_path: Path) -> None:
    (tmp_path / "config").write_text(f"[default]\nregion = {HOME}\n")
    open_destination(f"s3://{NAME}")
    assert s3.seen == [("GET", HOME)]


def test_a_mistyped_bucket_is_named(s3: BucketServer) -> None:
    with pytest.raises(UsageError, match="there is no bucket evenigs: correct its name"):
        open_destination("s3://evenigs/shows")
    with pytest.raises(PrimetimeError, match=f"may not list s3://{OF_OTHERS}/shows/: check the name"):
        open_destination(f"s3://{OF_OTHERS}/shows")


@pytest.mark.parametrize("content", [b"", b" <not XML \n", bytes(range(256)) * 9000], ids=["empty", "text", "binary"])
def test_an_object_is_written_with_its_checksum_and_read_with_one_call(content: bytes, s3: BucketServer) -> None:
    bucket = open_destination(f"s3://{NAME}", HOME)
    bucket.write("a", content)
    assert bucket.read("a") == content
    assert [verb for verb, _ in s3.seen] == ["GET", "PUT", "GET"]


def test_a_missing_object_is_reported_like_a_missing_file(s3: BucketServer) -> None:
    with pytest.raises(FileNotFoundError, match=f"s3://{NAME}/shows/a"):
        open_destination(f"s3://{NAME}/shows", HOME).read("a")


def test_a_proxy_s_error_page_never_counts_as_a_missing_object(s3: BucketServer) -> None:
    with pytest.raises(NotAws):
        StorageDriver(region=HOME).ex_read_object(BEHIND_A_PROXY, "a")
