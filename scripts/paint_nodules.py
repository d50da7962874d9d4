"""Make volumes of nodules that no patient had, to train a detector with them.

Writes
    --out-volumes  folder: images/*.nii.gz (int16, HU) and masks/*.nii.gz (uint8), each with a note
                   that it is generated, and volumes.csv, the table painted_volumes
Method
    Only nodules that the network learned from are used, so that held-out patients stay unseen. They
    are painted over in turn, with their own diameter and the ratings of another one. The outline is
    what is denser than lung; if that is smaller than 3 mm, there is no volume.
Source
    See the task's file.
"""

import itertools

import numpy as np
import torch
from scipy import ndimage

from quorum.core.command import make_parser, provenance, run_command
from quorum.core.files import write_whole_folder
from quorum.core.logs import log_counts
from quorum.core.model_files import read_model, refuse_other_kind
from quorum.core.tables import write_table
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.prediction.predict import load_network
from quorum.samples.shards import open_shards
from quorum.tasks import make_task
from quorum.tasks.generation import GENERATED, OPAQUE, WORDS, balls, words_of
from quorum.training.crops import middle_crops
from quorum.training.store import load_store

MIN_DIAMETER_MM = 3.0  # LIDC-IDRI's readers outlined nodules from 3 mm


def painted(model: dict, samples, *, seed: int):
    """Yield new nodules without end: sample painted over, description, image and outline."""
    task, known = make_task(model), set(model["known"]["sample_id"])
    chosen = [k for k, name in enumerate(samples.sample_id) if str(name) in known]
    predict, device = load_network(model, cubes=samples)
    store = load_store(samples, chosen, device=device, arrays=task.ARRAYS, columns=task.COLUMNS)
    described = words_of(store.columns)
    generator = torch.Generator().manual_seed(seed)
    while True:
        for part, image, *_ in middle_crops(store, model["settings"]):
            words = words_of(part.columns)
            others = torch.randint(len(described), (len(words),), generator=generator)
            words[:, 1:] = described[others, 1:]
            made = task.paint(predict, image, words, generator).cpu()
            inside = (made > OPAQUE) & (balls(words, image.shape[2:]) > 0)
            yield from zip(part.sample_id, words.numpy(), made[:, 0], inside[:, 0], strict=True)


def largest_part(mask) -> np.ndarray:
    """Return the largest connected part of a mask."""
    parts, count = ndimage.label(mask)
    return parts == 1 + np.argmax(np.bincount(parts.ravel())[1:]) if count else mask


def write_nodule(folder, number: int, image, mask, *, window, samples) -> str:
    """Write a nodule's image and outline; return the image's place in the folder."""
    name, (low, high) = f"generated_{number:05d}.nii.gz", window
    hu = (low + (image + 1) / 2 * (high - low)).round().astype(np.int16)
    grid = Geometry.regular(mask.shape, samples.spacing_zyx_mm)
    for part, array in (("images", hu), ("masks", mask)):
        (folder / part).mkdir(exist_ok=True)
        write_volume(folder / part / name, array, grid, "GENERATED, not a patient's nodule")
    return f"images/{name}"


def main(argv=None):
    """Read the model, paint the nodules, write their volumes."""
    flags = "count=350 seed=0 threads=1"
    parser = make_parser(__doc__, flags, reads="model shards+", outputs="volumes")
    parser.add_argument("--task", required=True, choices=("generation", "adversarial"))
    args = parser.parse_args(argv)
    torch.set_num_threads(args.threads)
    samples, model = open_shards(args.shards), read_model(args.model, args.task)
    refuse_other_kind(model, samples.data_kind)
    patient_of = dict(zip(samples.sample_id, samples.patient_id, strict=True))
    shared = {"experiment": model["experiment"], "data_kind": samples.data_kind}
    options = {"window": model["settings"]["hu_window"], "samples": samples}
    rows = []
    with write_whole_folder(args.out_volumes) as folder, torch.inference_mode():
        made = painted(model, samples, seed=args.seed)
        for number, (name, words, image, inside) in enumerate(itertools.islice(made, args.count)):
            mask = largest_part(inside.numpy())
            diameter_mm = 2 * (3 * mask.sum() * samples.spacing_mm**3 / (4 * np.pi)) ** (1 / 3)
            file = None
            if diameter_mm >= MIN_DIAMETER_MM:
                file = write_nodule(folder, number, image.numpy(), mask, **options)
            said = dict(zip(WORDS, words.round(3).tolist(), strict=True))
            ids = {"file": file, "sample_id": name, "patient_id": patient_of[name], **shared}
            rows.append({"subject": GENERATED, **ids, **said, "diameter_mm": diameter_mm})
        write_table(rows, folder / "volumes.csv", "painted_volumes", provenance(__file__, args))
    num_small = sum(row["file"] is None for row in rows)
    dropped, kept = {f"smaller than {MIN_DIAMETER_MM:g} mm": num_small}, len(rows) - num_small
    log_counts("generated nodules", came_in=len(rows), dropped=dropped, went_out=kept)


if __name__ == "__main__":
    run_command(main)
