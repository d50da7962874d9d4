"""Search a study's samples for nodules with the code and the ONNX file that `quorum read` uses."""

import numpy as np
import pandas as pd

from quorum.core.logs import progress
from quorum.images.geometry import Geometry
from quorum.samples.shards import SampleSet
from quorum.screening.candidates.nodules import Candidate, search_image
from quorum.screening.models.metadata import DetectionMetadata
from quorum.screening.models.network import Network
from quorum.tasks.detection.measures import COORDINATES_MM

_SAMPLE_COLUMNS = ["sample_id", "patient_id", "is_cube", "fold", "seed"]


def search_again(
    detections: pd.DataFrame, detector: Network[DetectionMetadata], samples: SampleSet
) -> pd.DataFrame:
    """Return a run's detections, with an exported detector's candidates in place of its own.

    Args:
        detections: The run's rows of the table `detections`. The result has no `outcome`.
        detector: The run's model. Its threshold is ignored.
        samples: Those of its study: lungs or cubes, whose only mask says where to search.
    """
    scored = detections[_SAMPLE_COLUMNS].drop_duplicates()
    rows = []
    for sample_id in progress(scored["sample_id"].tolist(), "samples"):
        for candidate in _search(detector, samples, samples.index_of[sample_id]):
            rows.append([sample_id, *candidate.center_lps_mm, candidate.probability])
    candidates = pd.DataFrame(rows, columns=["sample_id", *COORDINATES_MM, "probability"])
    candidates = candidates.merge(scored).assign(subject="network")
    others = detections[detections["subject"] != "network"].drop(columns="outcome")
    return pd.concat([others, candidates], ignore_index=True)


def _search(
    detector: Network[DetectionMetadata], samples: SampleSet, index: int
) -> list[Candidate]:
    stride = detector.metadata.output_stride
    (image_hu,) = samples.unpadded("image", index)
    (lungs,) = samples.unpadded("readers", index)
    region = lungs[::stride, ::stride, ::stride] > 0
    image_hu = np.pad(image_hu, [(0, -side % stride) for side in image_hu.shape], mode="edge")

    # A sample is centred in the geometry of the largest one.
    geometry = samples.geometry(index)
    start_vox = (samples.shape_vox - samples.size_vox[index]) // 2
    origin_lps_mm = geometry.index_to_lps(start_vox + (stride - 1) / 2)
    spacing_mm = [stride * step_mm for step_mm in geometry.spacing_mm]
    grid = Geometry.regular(region.shape, spacing_mm, origin_lps_mm, geometry.direction)
    return search_image(detector, image_hu, region, grid, min_probability=0)
