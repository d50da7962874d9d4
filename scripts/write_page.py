"""Write a page that reads scans in any browser: without a server, a network or an installation.

Not a medical device: the results are for research and never for a patient's care.

Reads
    --models  a model.pt, or a folder with some: the newest counts, for nodules with those for the
              other parts of reading a scan. By default, the reader in the box
Writes
    --out-folder  index.html: the page, with the networks and all that runs them
Method
    The networks are exported as ONNX. Everything else that read_scan and segment_images do is done
    by the modules in workflow/page. The page's security policy forbids connections.
Source
    onnxruntime-web (MIT), https://onnxruntime.ai; dcm2niix (BSD-2-Clause),
    https://github.com/rordenlab/dcm2niix
"""

from pathlib import Path

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError
from quorum.core.files import write_whole_folder
from quorum.core.logs import LOG
from quorum.core.model_files import read_model
from quorum.export.page import write_page
from quorum.export.page_models import Model
from quorum.prediction.trained import newest_models, trained_models


def choose_models(place: str | None) -> dict[str, Model]:
    """Return the page's models by part."""
    data_kind = "scan"
    if place:
        part, path, model = next(trained_models(place), [None] * 3)
        if not part:
            raise InputError(
                f"{place} holds no network that the page can run",
                "one for nodules, or one that segments 3D images with a single channel",
                "name another folder of results, or a model.pt",
            )
        if part == "whole":
            LOG.info("model: %s", path)
            return {part: model}
        data_kind = model["data_kind"]
    paths = newest_models(place, data_kind)
    return {part: read_model(path, None) for part, path in paths.items() if path}


def main(argv=None):
    """Export the models and write the page."""
    parser = make_parser(__doc__)
    parser.add_argument("--models", help="model.pt, or a folder of results")
    parser.add_argument("--out-folder", default="results/page", help="folder to write")
    args = parser.parse_args(argv)
    models = choose_models(args.models)
    with write_whole_folder(args.out_folder, with_file="index.html") as folder:
        write_page(folder / "index.html", models)
    print(f"page: {Path(args.out_folder, 'index.html').resolve()}")


if __name__ == "__main__":
    run_command(main)
