"""Score a study's masks with cleanlab, from the probabilities behind the masks of check_labels.

A case's `cleanlab_quality` is its default score for segmentations, the softmin of the probabilities
of its pixels' labels (Lad and Mueller 2023, arXiv 2307.05080). The lowest is the most suspect.
"""

import argparse
from pathlib import Path

import numpy as np
import pandas as pd
from cleanlab.segmentation.rank import get_label_quality_scores

from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.learning.training.model_files import load_model
from quorum.results.label_checks.applying import assign_cases
from quorum.results.prediction.ensembles import without_flips
from quorum.results.prediction.predict import WholeImageSegmenter


def main() -> None:
    """Score the study that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path)
    parser.add_argument("out_qualities", type=Path)
    options = parser.parse_args()
    samples = open_shards(sorted(options.results.glob("make_samples/*.h5")))
    models = list(map(load_model, sorted(options.results.glob("train_model/*/*/model.pt"))))
    splits = read_table(options.results / "split_patients/splits.csv", "splits")
    rows = []
    for model, cases in assign_cases(models, samples, splits):
        segmenter = WholeImageSegmenter([without_flips(model)], samples)
        rows += [(samples.sample_id[index], _quality(segmenter, samples, index)) for index in cases]
    table = pd.DataFrame(rows, columns=["case", "cleanlab_quality"])
    table.to_csv(options.out_qualities, index=False)


def _quality(segmenter: WholeImageSegmenter, samples: SampleSet, index: int) -> float:
    """Return a case's score. It treats all pixels alike, so a volume's slices form one image."""
    maps = segmenter.segment(index, keeps_probabilities=True).probabilities
    assert maps is not None
    foreground = np.stack(list(maps))
    probabilities = np.concatenate([(1 - foreground.sum(0, keepdims=True)).clip(0), foreground])
    masks = samples.label_map(index)
    labels = np.where(masks.table.any(1), masks.table.argmax(1) + 1, 0)[masks.values]
    width = labels.shape[-1]
    qualities, _ = get_label_quality_scores(
        labels.reshape(1, -1, width),
        probabilities.reshape(1, len(probabilities), -1, width),
        verbose=False,
    )
    return float(qualities[0])


if __name__ == "__main__":
    main()
