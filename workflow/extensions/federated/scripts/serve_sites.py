r"""Lead a federated training of several machines: average their weights, round by round.

Example:
    .venv-federated/bin/python workflow/extensions/federated/scripts/serve_sites.py \
        --address 127.0.0.1:8765 \
        --certificate server.pem \
        --sites north.pem=66 \
        --out-record out/record.json
"""

import json
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.core.files import write_text
from quorum.core.provenance import step
from quorum_federated.site_list import parse_sites


@step
def serve_sites(
    *, address: str, certificate: Path, sites: list[str], minutes: float = 60, out_record: Path
) -> None:
    """Lead a federated training of several machines: average their weights, round by round.

    Each site trains on its own samples, and their mean weights go to all, as in a training on one
    machine. No image leaves its site. The model is written by each site, not here. If the sites'
    experiments or numbers of samples differ from what was agreed, the training ends at all of them.
    A site that fails later, is late, or sends impossible weights is left out.

    It runs on Flower, in the environment of `make env-federated`.

    Source: McMahan 2017 (arXiv 1602.05629).

    Args:
        address: `host:port` to listen at; every site runs join_sites with it as `--server`.
        certificate: The server's certificate (name.pem), with its key beside it (name.key). Every
            site has a copy of the certificate.
        sites: Every site's certificate and its agreed number of training samples, such as
            `north.pem=120 south.pem=80`. Nobody else can join.
        minutes: How long to wait for the sites to join, and for each round.
        out_record: JSON file to write: the seconds of each round, and why a site was left out.

    Raises:
        InputError: If a site doesn't join or differs from what was agreed, or no site is left.
    """
    agreed = parse_sites(sites)
    certificates = {name: site.certificate for name, site in agreed.items()}
    counts = {name: site.num_samples for name, site in agreed.items()}

    # Imported here, so that --help works without Flower.
    from quorum_federated.flower.server import lead
    from quorum_federated.flower.superlink import open_superlink

    with open_superlink(address, certificate, certificates) as (grid, node_ids):
        record = lead(grid, node_ids, counts, limit_s=minutes * 60)
    write_text(out_record, json.dumps(record, indent=1) + "\n")


if __name__ == "__main__":
    run_step(serve_sites)
