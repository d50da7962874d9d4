"""The flag --sites: who takes part, as the server and all sites have agreed beforehand."""

from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError


class FederatedSite(NamedTuple):
    """A site's certificate, and its agreed number of training samples."""

    certificate: Path
    num_samples: int


def parse_sites(entries: list[str]) -> dict[str, FederatedSite]:
    """Return the sites by name, from entries such as `north.pem=120` for the site `north`."""
    sites = {}
    for entry in entries:
        path, _, count = entry.rpartition("=")
        name = Path(path).stem
        if not name or name in sites or not count.isdecimal() or int(count) == 0:
            raise InputError(
                f"--sites has {entry!r}, which is malformed or repeats a site's name",
                "one entry per site of the federated training: its certificate file, `=`, and "
                "its number of training samples",
                "write the entry as in north.pem=120, with a different file name for each site",
            )
        sites[name] = FederatedSite(Path(path), int(count))
    if not sites:
        raise InputError(
            "--sites is empty",
            "the sites (such as hospitals) that take part in the federated training",
            "list each site's certificate with its number of training samples, as in --sites "
            "north.pem=120",
        )
    return sites
