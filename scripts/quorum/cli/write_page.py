"""The step of the command `quorum page`."""

from pathlib import Path

from quorum.core.files import atomic_folder
from quorum.core.terminal import say
from quorum.screening.models.loading import load_models
from quorum.screening.models.metadata import Metadata, WholeImageMetadata
from quorum.screening.models.network import Network
from quorum.screening.outputs import page

_PAGE_NAME = "index.html"


def write_page(*, models: Path | None = None, out_folder: Path = Path("results/page")) -> None:
    """Write a page that reads scans in any browser: without a server, a network or an installation.

    Not a medical device: the results are for research and never for a patient's care.

    The page runs the same ONNX files as `quorum read`. Its security policy forbids connections.

    Source: onnxruntime-web (MIT), https://onnxruntime.ai; dcm2niix (BSD-2-Clause),
    https://github.com/rordenlab/dcm2niix; dcmjs (MIT), https://github.com/dcmjs-org/dcmjs;
    fflate (MIT), https://github.com/101arrowz/fflate.

    Args:
        models: A folder of `quorum export onnx`, whose models replace the pretrained ones. If it
            has one for whole images, the page runs that one alone.
        out_folder: The folder to write. Its index.html holds the networks and all that runs them.

    Raises:
        InputError: If the page can't run the models, or its libraries can't be downloaded.
    """
    networks = _load_networks(models)
    with atomic_folder(out_folder, kind="page") as folder:
        page.write_page(folder / _PAGE_NAME, networks)
    say(f"page: {(out_folder / _PAGE_NAME).resolve()}")


def _load_networks(folder: Path | None) -> list[Network[Metadata]]:
    if folder and (path := folder / f"{WholeImageMetadata.role}.onnx").is_file():
        return [Network(path, WholeImageMetadata)]
    return load_models(folder).networks
