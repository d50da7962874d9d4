"""Calibration of the probabilities, and variability of the model compared with the readers'."""

from quorum.report import charts
from quorum.report.tables import Section, declared

TITLE = "Calibration and diversity"
PLACES = {"models": 80}
NEEDS = ("calibration", "distributions")
MEANS = (
    *("brier_band", "bias_band", "ged_squared", "ged_squared_distinct", "samples_diversity"),
    *("readers_diversity", "model_dice_vote", "model_dice_staple", "staple_dice_vote"),
)


def section(inputs) -> Section | None:
    """Return the calibration curve, and means over nodules, first averaged over runs."""
    frame = inputs.ordered("distributions")
    if not len(frame):
        return None
    runs = frame.groupby("experiment", sort=False)
    counts = runs.agg(num_nodules=("sample_id", "nunique"), num_samples=("num_samples", "max"))
    means = runs[["sample_id", *MEANS]].apply(lambda part: part.groupby("sample_id").mean().mean())
    table = declared("calibration", counts.join(means).reset_index())
    bins = inputs.tables["calibration"].query("num_voxels > 0").groupby("experiment")
    figure = charts.calibration(
        "calibration", "Probability and fraction of readers", bins, "mean_probability",
        "mean_share", x_label="model’s mean probability", y_label="fraction of readers",
    )  # fmt: skip
    different = frame.loc[frame["staple_voxels_different"] > 0, "sample_id"]
    values = {"band_mm": float(frame["band_mm"].iloc[0]), "num_different": different.nunique()}
    values["num_nodules"] = frame["sample_id"].nunique()
    gist = "does a probability of 0.5 mean half of the readers?"
    return Section(gist, values, [table], [figure])
