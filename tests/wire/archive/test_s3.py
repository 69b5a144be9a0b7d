"""Archives a show in an S3 bucket, and reads it from there."""

import boto3

from primetime.data.archive import shows
from primetime.data.archive.places import open_destination
from tests.support.archived_show import EVENTS, SHOW, quiet
from tests.support.aws.moto_server import Moto

REGION = "eu-central-1"


def test_an_archive_in_a_bucket_has_the_same_files_as_in_a_folder(moto: Moto) -> None:
    client = boto3.client("s3", region_name=REGION, endpoint_url=moto.url)
    client.create_bucket(Bucket="evenings", CreateBucketConfiguration={"LocationConstraint": REGION})
    client.put_object(Bucket="evenings", Key="other/show=quiz-20261121/mine", Body=b"not ours")
    to = open_destination("s3://evenings/shows/2026", REGION)
    assert shows.write(EVENTS, SHOW, to, quiet).changed == 2
    assert shows.write(EVENTS, SHOW, to, quiet).changed == 0
    assert sorted(shows.read(SHOW, to)) == sorted(receipt.wrap() for receipt in EVENTS)
    assert shows.write(EVENTS[::2], SHOW, to, quiet, accept_loss=True).removed == 1
    assert client.get_object(Bucket="evenings", Key="other/show=quiz-20261121/mine")["Body"].read() == b"not ours"
