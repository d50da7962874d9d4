"""Find nodules in any chest CT with a detector, a model of the task `detection`.

    from quorum.core.model_files import read_model
    from quorum.prediction.find_nodules import find_nodules
    from quorum.sources.any_series import open_series

    scan, about = open_series(folder)
    marks = find_nodules(read_model("model.pt", "detection"), scan)

`marks` is a DataFrame with one row per mark, at most 100, the most probable first: center_x_mm,
center_y_mm, center_z_mm (LPS) and probability. A third argument is the least probability.
"""

import numpy as np
import pandas as pd
import torch

from quorum.images.lungs import read_lungs
from quorum.networks import crop_divisors
from quorum.prediction.predict import ready_network
from quorum.tasks.detection.marks import find_peaks, join_stages, stage_maps
from quorum.tasks.detection.measures import COORDINATES_MM
from quorum.training.augmentation import normalise

# ASSUME: a chance of one in five is worth a look, as missing a nodule is worse than looking twice.
LEAST = 0.2


def find_nodules(model: dict, scan, min_probability: float = LEAST) -> pd.DataFrame:
    """Return where a detector sees nodules in a scan's lungs; InputError if it shows no lungs."""
    settings = model["settings"]
    image, lungs, _, geometry = read_lungs(scan, model["spacing_mm"][0])
    inputs = normalise(torch.from_numpy(image).float(), settings["hu_window"])[None, None]
    predict, device = ready_network(model)
    (divisor, *_), flip_axes = crop_divisors(settings["network"]), settings["flip_axes"]
    maps = stage_maps(predict, inputs.to(device), divisor, flip_axes)
    places, heights = find_peaks(maps, lungs)
    points = [geometry.index_to_lps(place) for place in places]
    found = pd.DataFrame(np.reshape(points, (-1, 3)), columns=COORDINATES_MM)
    found["probability"] = join_stages(heights, model["stage_weights"])
    found = found[found["probability"] >= min_probability]
    return found.sort_values("probability", ascending=False, ignore_index=True)
