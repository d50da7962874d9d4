r"""Lead a federated training of several machines: average their weights, round by round.

Example:
    .venv-federated/bin/python workflow/extensions/federated/scripts/serve_sites.py \
        --address 127.0.0.1:8765 \
        --certificate server.pem \
        --sites north.pem=66 \
        --out-record out/record.json
"""

from quorum.core.command_line import run_step
from quorum_federated.steps.serve_sites import serve_sites

if __name__ == "__main__":
    run_step(serve_sites)
