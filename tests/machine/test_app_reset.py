"""`demo reset` empties the queues and buckets of a local app, and lets its release process fill them again."""

from pathlib import Path

import pytest
import yaml

from tests.conftest import Cli

pytestmark = pytest.mark.release

# `put KEY` stores an empty object; `list` prints the bucket's listing.
BUCKET = """\
import os, sys, urllib.request
url = f"{os.environ['AWS_ENDPOINT_URL']}/{os.environ['BUCKET_THINGS']}"
scope = "Credential=local/20260101/us-east-1/s3/aws4_request"
signed = {"Authorization": f"AWS4-HMAC-SHA256 {scope}, SignedHeaders=host, Signature=0"}
path, method = (f"/{sys.argv[2]}", "PUT") if sys.argv[1] == "put" else ("", "GET")
print(urllib.request.urlopen(urllib.request.Request(url + path, headers=signed, method=method)).read())
"""


def test_a_reset_leaves_only_what_the_release_process_stores(tmp_path: Path) -> None:
    (tmp_path / "page").mkdir()
    (tmp_path / "page/bucket.py").write_text(BUCKET)
    (tmp_path / "page/Procfile").write_text("web: python -m http.server $PORT\nrelease: python bucket.py put seeded\n")
    head = {"name": "test-app-reset", "provider": "nspawn", "image": "bookworm", "shows": ["film"]}
    app = {"name": "page", "source": "page", "health": "/", "watch": "1s", "buckets": ["things"]}
    groups = {"web": {"roles": ["app/web", "moto"], "count": 1, "memory_mb": 512}}
    cli = Cli(tmp_path / "t.yml")
    cli.topology.write_text(yaml.safe_dump({**head, "app": app, "groups": groups}))

    def bucket(*words: str) -> str:
        return cli.run("app", "run", "--", "python", "bucket.py", *words).stdout

    with cli.converged():
        cli.run("app", "deploy")
        bucket("put", "uploaded")
        assert "uploaded" in bucket("list")
        cli.run("demo", "reset", "--accept", "no-demo", "--purge")
        listed = bucket("list")
        assert "seeded" in listed and "uploaded" not in listed
