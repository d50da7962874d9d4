"""A real S3 server (moto's) on this machine, for tests, with publicly readable objects."""

import contextlib
import os
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import boto3
from ports import free_port

PUBLIC_BUCKET = "idc-open-data"


@contextlib.contextmanager
def s3_server():
    """Run the server on a free port; yield its endpoint URL."""
    port = free_port()
    endpoint = f"http://127.0.0.1:{port}"
    process = subprocess.Popen(
        [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(port)],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        env={**os.environ, "AWS_REGION": "us-east-1"},
    )
    try:
        _wait_until_up(endpoint)
        yield endpoint
    finally:
        process.kill()
        process.wait()


def _wait_until_up(endpoint: str):
    """Wait until the server responds, for about 30 s."""
    for _ in range(150):
        with contextlib.suppress(OSError):
            urllib.request.urlopen(f"{endpoint}/moto-api/", timeout=2).read()
            return
        time.sleep(0.2)
    raise RuntimeError("the S3 server did not start")


def client(endpoint: str):
    """Return a client with write access."""
    return boto3.client(
        "s3",
        endpoint_url=endpoint,
        aws_access_key_id="test",
        aws_secret_access_key="test",
        region_name="us-east-1",
    )


def put_series(endpoint: str, folder: Path, crdc_series_uuid: str, bucket: str = PUBLIC_BUCKET):
    """Store a folder's DICOM files under `<crdc_series_uuid>/`, publicly readable."""
    s3 = client(endpoint)
    if bucket not in [existing["Name"] for existing in s3.list_buckets()["Buckets"]]:
        s3.create_bucket(Bucket=bucket, ACL="public-read")
    for path in sorted(folder.glob("*.dcm")):
        s3.put_object(
            Bucket=bucket,
            Key=f"{crdc_series_uuid}/{path.name}",
            Body=path.read_bytes(),
            ACL="public-read",
        )
