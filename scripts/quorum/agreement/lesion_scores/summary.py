"""The measures of many images' lesions or objects, with intervals from resampled patients."""

import math
from collections.abc import Collection
from dataclasses import dataclass, replace

import numpy as np
import pandas as pd
import scipy  # loads its parts on first use

from quorum.agreement.lesion_scores.scoring import FALSE_POSITIVE, FOUND, MISSED
from quorum.images.legend import ObjectKind
from quorum.metrics.bootstrap import INTERVAL, Bootstrap, CohortEstimate
from quorum.metrics.froc import FALSE_POSITIVE_RATES, Detections, froc
from quorum.metrics.intervals import bounded_estimate
from quorum.metrics.objects import VOLUME_IOU_PERCENT, measure_boxes, measure_instances

SENSITIVITY = "lesion_sensitivity"
FALSE_POSITIVES = "false_positives_per_image"
OBJECT_SENSITIVITY = "object_sensitivity"
MAIN_LESION_MEASURES = (SENSITIVITY, FALSE_POSITIVES)
MAIN_OBJECT_MEASURES: dict[ObjectKind, tuple[str, ...]] = {
    "instances": ("panoptic_quality", "f1", "absolute_count_error"),
    "boxes": ("ap10", "ap50", "ap", "froc_score"),
}
"""The most important one comes first. Only boxes in volumes have an `ap10`."""

_BOOTSTRAP = Bootstrap()
# These intervals only need the resamples' variance (Efron and Tibshirani 1993, section 6.4).
_FEW_RESAMPLES = Bootstrap(resamples=200)
# A sample is scored once per seed. Each of these scores is an image.
_IMAGE = ["patient_id", "sample_id", "seed"]
_SIZE_EDGES = (0, 5, 10, 20, 40, 80, 160, math.inf)
_MAX_NAMED_STRUCTURES = 3
_NUM_CURVE_POINTS = 41


@dataclass(frozen=True, eq=False)
class LesionScores:
    """One model's rows of the tables `lesion_scores` and `lesion_counts`.

    The runs of several seeds are pooled, so that each measure is their mean.
    """

    lesions: pd.DataFrame
    counts: pd.DataFrame

    def where(self, column: str, values: Collection[object]) -> LesionScores:
        """Return the rows with some values in a column, such as those of one structure."""
        lesions, counts = (rows[rows[column].isin(values)] for rows in (self.lesions, self.counts))
        return LesionScores(lesions, counts)

    def by_structure(self) -> dict[str, LesionScores]:
        """Return each structure's scores by its name. Many are pooled, to keep a page short."""
        names = self.counts["structure"].unique()
        if len(names) > _MAX_NAMED_STRUCTURES:
            return {f"all {len(names)} {'classes' if self.kind else 'kinds of lesion'}": self}
        return {name: self.where("structure", [name]) for name in names}

    @property
    def kind(self) -> ObjectKind | None:
        """What is scored; None for lesions."""
        return next(iter(self.counts["object_kind"].dropna()), None)

    @property
    def noun(self) -> str:
        """What a page calls one of them."""
        return "object" if self.kind else "lesion"

    @property
    def min_iou(self) -> float:
        """The IoU at which an instance or a box is found."""
        return float(self.counts["min_iou"].max())

    @property
    def images(self) -> pd.DataFrame:
        """The model's counts against all readers, with a row per image."""
        return _sum_by_image(self.counts[self.counts["left_out"].isna()])

    @property
    def num_seeds(self) -> int:
        """How often each image is scored."""
        return int(self.counts["seed"].nunique())

    def measures(self) -> dict[str, CohortEstimate]:
        """Return the measures that suit the `kind`, the most important first.

        The panoptic quality, F1, the average precisions and the FROC score pool the objects of all
        images, and are then averaged over the classes. The others disregard which class a row is
        of. A count's error is the model's minus the true one, as a mean over the images.
        """
        images = self.images
        errors = count_errors(images)
        return {
            **(self._class_means(images) if self.kind else {}),
            OBJECT_SENSITIVITY if self.kind else SENSITIVITY: _sensitivity(images),
            FALSE_POSITIVES: _false_positive_rate(images),
            "count_error": _mean(errors, images),
            "absolute_count_error": _mean(errors.abs(), images),
        }

    def by_size(self) -> dict[tuple[float, float], CohortEstimate]:
        """Return the sensitivity in each range of diameters [mm] that has lesions.

        Its `num_samples` is the number of these lesions. If all would be in the first range, as
        under a microscope, the ranges shrink by powers of ten.
        """
        lesions = self.lesions[self.lesions["outcome"].isin([FOUND, MISSED])]
        lesions = lesions.assign(num_lesions=1, num_found=lesions["outcome"].eq(FOUND).astype(int))
        diameters = lesions["diameter_mm"].astype(float)
        edges = np.array(_SIZE_EDGES)
        while 0 < diameters.max() < edges[1]:
            edges /= 10
        ranges = pd.cut(diameters, edges, right=False)
        return {
            (size.left, size.right): replace(
                _sensitivity(_sum_by_image(rows)), num_samples=len(rows) // self.num_seeds
            )
            for size, rows in lesions.groupby(ranges, observed=True)
        }

    def beside_readers(self) -> pd.DataFrame:
        """Return each reader's two main measures against the others; no rows with one reader.

        The column `reader` is missing in the last row: the model's, against the same references.
        """
        rows = self.counts[self.counts["left_out"].notna()]
        reader = rows["left_out"].mask(rows["is_model"].astype(bool)).rename("reader")
        points = []
        for name, counts in rows.groupby(reader, dropna=False):
            num_images = len(counts.drop_duplicates([*_IMAGE, "left_out"]))
            if num_lesions := counts["num_lesions"].sum():
                rate = counts["num_false_positives"].sum() / num_images
                points.append((name, counts["num_found"].sum() / num_lesions, rate))
        return pd.DataFrame(points, columns=["reader", SENSITIVITY, FALSE_POSITIVES])

    def curve(self) -> pd.DataFrame | None:
        """Return the table `froc`, with the dropped ones; None without confidences or lesions."""
        images = self.images
        lacks_confidence = self.lesions["confidence"].isna()
        is_predicted = self.lesions["outcome"].isin([FOUND, FALSE_POSITIVE])
        if (lacks_confidence & is_predicted).any() or not images["num_lesions"].any():
            return None
        detections = self._detections(images)
        # The curve ends with its last detection, but a flood of dropped ones mustn't squeeze it.
        own_rate = images["num_false_positives"].mean()
        num_false = (~detections.detections["is_hit"]).sum()
        last_rate = min(num_false / len(images), FALSE_POSITIVE_RATES[-1])
        top_rate = 1.1 * max(1, own_rate, last_rate, *self.beside_readers()[FALSE_POSITIVES])
        return froc(
            detections,
            resamples=_BOOTSTRAP.resamples,
            seed=_BOOTSTRAP.seed,
            patients=images["patient_id"].tolist(),
            rates=np.linspace(0, top_rate, _NUM_CURVE_POINTS).tolist(),
        )

    def _detections(self, images: pd.DataFrame) -> Detections:
        """Return the predictions for a FROC curve, each with its image's position in `images`."""
        scans = images[_IMAGE].assign(scan=range(len(images)))
        rows = self.lesions.dropna(subset="confidence").merge(
            scans, on=_IMAGE, validate="many_to_one"
        )
        # A missed lesion has a confidence if a dropped prediction hits it.
        is_hit = rows["outcome"].isin([FOUND, MISSED])
        rows = rows.assign(probability=rows["confidence"], is_hit=is_hit)
        return Detections(rows, images["num_lesions"].to_numpy(int), np.ones(len(images), bool))

    def _class_means(self, images: pd.DataFrame) -> dict[str, CohortEstimate]:
        """Return the measures of `object_measures`, as means over the classes and the seeds."""
        weights = _FEW_RESAMPLES.weights(images["patient_id"])
        index = pd.MultiIndex.from_frame(images[_IMAGE])
        parts = []
        for structure, seed in self.counts[["structure", "seed"]].drop_duplicates().to_numpy():
            part = self.where("structure", [structure]).where("seed", [seed])
            counts = part.images
            its_weights = weights[:, index.get_indexer(pd.MultiIndex.from_frame(counts[_IMAGE]))]
            if self.kind == "boxes":
                parts.append(pd.DataFrame(measure_boxes(part._detections(counts), its_weights)))
            else:
                parts.append(pd.DataFrame(measure_instances(counts, its_weights)))
        means = pd.concat(parts).groupby(level=0).mean()
        if self.min_iou > VOLUME_IOU_PERCENT / 100:
            means = means.drop(columns="ap10", errors="ignore")
        with_objects = images["patient_id"].to_numpy(str).repeat(images["num_lesions"])
        num_samples, num_patients = images[["sample_id", "patient_id"]].nunique()
        estimates = {
            name: bounded_estimate(means[name].to_numpy(), [with_objects]) for name in means
        }
        return {
            name: CohortEstimate(each.value, each.low, each.high, num_samples, num_patients)
            for name, each in estimates.items()
        }


def count_errors(images: pd.DataFrame) -> pd.Series:
    """Return the model's count minus the reference's in each of `LesionScores.images`."""
    return images["num_predicted"] + images["num_disputed"] - images["num_lesions"]


def _sum_by_image(counts: pd.DataFrame) -> pd.DataFrame:
    columns = [name for name in counts.columns if name.startswith("num_")]
    types = dict.fromkeys(columns, int) | dict.fromkeys(counts.filter(["summed_iou"]), float)
    return counts.groupby(_IMAGE, sort=False)[list(types)].sum().astype(types).reset_index()


def _mean(values: pd.Series, images: pd.DataFrame) -> CohortEstimate:
    mean = _BOOTSTRAP.mean(values, images["patient_id"])
    return replace(mean, num_samples=images["sample_id"].nunique())


def _sensitivity(images: pd.DataFrame) -> CohortEstimate:
    """Return the share of all lesions that are found. It rests on the images that have any."""
    found, lesions = images[["num_found", "num_lesions"]].to_numpy(float).T
    patients = images["patient_id"].to_numpy(str)
    with np.errstate(invalid="ignore"):
        shares = _BOOTSTRAP.resample(
            lambda weights: weights @ found / (weights @ lesions), patients
        )
    share = bounded_estimate(shares, [patients.repeat(lesions.astype(int))])
    num_samples, num_patients = images.loc[lesions > 0, ["sample_id", "patient_id"]].nunique()
    return CohortEstimate(share.value, share.low, share.high, num_samples, num_patients)


def _false_positive_rate(images: pd.DataFrame) -> CohortEstimate:
    """Return the mean per image. Its interval is at least as wide as that of a Poisson count.

    No resample can show an error that the sample lacks: none in ten images would get 0 to 0.
    """
    rate = _mean(images["num_false_positives"], images)
    count = rate.value * rate.num_samples
    # The exact limits of Garwood 1936, doi 10.1093/biomet/28.3-4.437.
    limits = scipy.special.gammaincinv([count, count + 1], np.divide(INTERVAL, 100))
    low, high = np.nan_to_num(limits) / rate.num_samples
    low, high = float(np.minimum(rate.low, low)), float(np.maximum(rate.high, high))
    return replace(rate, low=low, high=high)
