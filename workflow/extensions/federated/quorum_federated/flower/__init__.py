"""Training between machines, on Flower. Only its own environment can import this package.

`client` and `server` say what a site and the server do, in Flower's `Message`s. `supernode` and
`superlink` carry these over Flower's Fleet API.

They use Flower as a library, because its programs can't keep our guarantees (version 1.42):
`flower-supernode` runs whatever code the server sends, and `flower-superlink` lets anyone who
reaches the sites' port register a site and start such code, through its Control API.

Source: Beutel 2020, Flower: a friendly federated learning research framework (arXiv 2007.14390).
"""

import importlib
import logging
import os

from quorum.core.errors import InputError

# Flower reads these as it is imported. With them, it contacts nobody but the server.
os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
os.environ["FLWR_DISABLE_UPDATE_CHECK"] = "1"

# Libraries of Flower that would log their start, and every request.
logging.getLogger("alembic").setLevel(logging.WARNING)
logging.getLogger("httpx").setLevel(logging.WARNING)

try:
    importlib.import_module("flwr")
except ModuleNotFoundError as error:
    raise InputError(
        f"this Python environment has no Flower, the package for federated training ({error})",
        "the Python environment .venv-federated",
        "run `make env-federated`, and start the script with .venv-federated/bin/python",
    ) from error

# Flower has a handler of its own, and sets its level as it is imported.
logging.getLogger("flwr").setLevel(logging.ERROR)
logging.getLogger("flwr").propagate = False
