"""Where the Imaging Data Commons' buckets are. `quorum doctor` needs this without `requests`."""

MAIN_BUCKET = "idc-open-data"
"""The bucket of LIDC-IDRI and of most other collections."""


def url_of_bucket(bucket: str, endpoint: str | None) -> str:
    """Return the URL of a bucket; without `endpoint`, on the public server."""
    if endpoint:
        return f"{endpoint.rstrip('/')}/{bucket}"
    return f"https://{bucket}.s3.amazonaws.com"
