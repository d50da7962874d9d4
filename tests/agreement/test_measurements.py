"""Counts, sizes and intensities by reader and by model, and what is concluded from them."""

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from labelled_folders import save
from scipy import stats

import quorum
from quorum.agreement.measurements.groups import CaseGrouping, choose_controls, conclude
from quorum.agreement.measurements.quantities import list_quantities
from quorum.agreement.measurements.reliability import agreement_rows
from quorum.core.tables import write_table
from quorum.metrics.groups import difference_of_means, p_of_any_difference

SHAPE = (32, 128)
INSTANCES = {"instances": True, "images": "images/{case}.png", "masks": "masks/{reader}/{case}.png"}
# Table 2 of Shrout and Fleiss 1979, whose ICC(2,1) is 0.29.
JUDGES = {
    "a": [9, 6, 8, 7, 10, 6],
    "b": [2, 1, 4, 1, 5, 2],
    "c": [5, 3, 6, 2, 6, 4],
    "d": [8, 2, 8, 6, 9, 7],
}


def cells(count):
    """Return a binary mask of squares of 16 pixels, from left to right."""
    mask = np.zeros(SHAPE, np.uint8)
    for number in range(count):
        mask[8:12, 8 * number : 8 * number + 4] = 255
    return mask


def save_counts(folder, counts, prefix="Zwicky"):
    """Save each reader's masks, and images whose value is the column's number."""
    for reader, its_counts in counts.items():
        for case, count in enumerate(its_counts):
            image = np.tile(np.arange(SHAPE[1], dtype=np.uint8), (SHAPE[0], 1))
            image[20:] = np.random.default_rng(case).integers(0, 255, image[20:].shape)
            save(folder / f"images/{prefix}{case}.png", image)
            save(folder / f"masks/{reader}/{prefix}{case}.png", cells(count))
    return folder


def count_quantity(counts, patients=None, models=()):
    rows = [
        {
            "image": f"c{case}",
            "patient_id": patients[case] if patients else f"c{case}",
            "structure": "cell",
            "source": source,
            "source_type": "model" if source in models else "reader",
            "count": count,
        }
        for source, its_counts in counts.items()
        for case, count in enumerate(its_counts)
    ]
    empty = dict.fromkeys(["total_size", "mean_size", "size_unit", "intensity_unit"])
    (quantity,) = list_quantities(pd.DataFrame(rows).assign(**empty))
    return quantity


def differences(counts, **options):
    """Return the differences between the first and the second half of the cases."""
    quantity = count_quantity(counts, **options)
    first, second = np.split(np.array([f"c{case}" for case in range(len(quantity.values))]), 2)
    grouping = CaseGrouping("arm", {"sham": list(first), "treated": list(second)}, "sham")
    return pd.DataFrame(grouping.difference_rows(quantity))


def test_every_source_is_measured_and_no_shared_file_names_a_case(tmp_path):
    counts = {"ann": [2, 3, 2, 6, 7, 6], "bob": [2, 3, 3, 6, 7, 8], "eve": [1, 2, 2, 5, 6, 6]}
    folder = save_counts(tmp_path / "in", counts)
    model = save_counts(tmp_path / "model", {"net": [4, 4, 5, 9, 9, 8]}) / "masks/net"
    groups = tmp_path / "groups.csv"
    rows = [f"Zwicky{case}.png,{'treated' if case > 2 else 'WT'}" for case in range(6)]
    groups.write_text("\n".join(["file,genotype", *rows]))
    out = tmp_path / "out"
    result = quorum.compare(
        folder, out, models={"net": model}, subgroups=groups, description=INSTANCES, num_pictures=0
    )

    first = pd.read_csv(out / "measurements.csv").query("image == 'Zwicky0'").set_index("source")
    assert first["count"].to_dict() == {"ann": 2, "bob": 2, "eve": 1, "consensus": 2, "net": 4}
    columns = ["total_size", "mean_size", "size_unit", "mean_intensity"]
    assert first.loc["net", columns].tolist() == [64, 16, "pixels", (1.5 + 25.5) / 2]
    by_source = result.group_differences.query("measure == 'count'").set_index("source")
    assert set(by_source["control"]) == {"WT"}
    assert by_source.loc[["ann", "net"], "difference"].tolist() == pytest.approx([4, 13 / 3])
    assert "All 5 sources agree: the groups differ" in (out / "index.html").read_text("utf-8")
    for path in [out / "index.html", *out.glob("figures/*"), *out.glob("tables/*")]:
        assert "Zwicky" not in path.read_text(encoding="utf-8"), path


@pytest.mark.parametrize(
    ("instances", "has_groups"), [(True, False), (False, True), (False, False)]
)
def test_measurements_lead_the_page_only_for_objects_or_groups(tmp_path, instances, has_groups):
    folder = save_counts(tmp_path / "in", {"ann": [2, 3, 5, 6], "bob": [2, 4, 5, 7]})
    groups = tmp_path / "groups.csv"
    groups.write_text("case,arm\nZwicky0,sham\nZwicky1,sham\nZwicky2,drug\nZwicky3,drug\n")
    quorum.compare(
        folder,
        tmp_path / "out",
        description=INSTANCES | {"instances": instances},
        subgroups=groups if has_groups else None,
        num_pictures=0,
    )
    page = (tmp_path / "out/index.html").read_text("utf-8")
    is_first = page.index("How well do the measurements agree?") < page.index("a mean Dice of")
    assert is_first == (instances or has_groups)


def test_a_single_readers_masks_are_measured(tmp_path):
    folder = save_counts(tmp_path / "in", {"ann": [2, 0, 5]})
    result = quorum.compare(folder, tmp_path / "out", description=INSTANCES)
    assert result.measurements["count"].tolist() == [2, 0, 5]
    assert result.measurements["mean_intensity"].isna().tolist() == [False, True, False]
    assert result.pairs.empty
    assert "Dice" not in str(result)


@pytest.mark.parametrize("instances", [True, False])
def test_cells_that_the_border_cuts_are_counted_but_not_in_the_mean_size(tmp_path, instances):
    folder = save_counts(tmp_path / "in", {"ann": [1, 1]})
    mask = np.roll(cells(3), 2, axis=1)
    mask[:2, 40:46] = mask[20:26, -2:] = 255
    save(folder / "masks/ann/Zwicky0.png", mask)
    description = INSTANCES | {"instances": instances}
    rows = quorum.compare(folder, tmp_path / "out", description=description).measurements
    sizes = rows[["count", "num_truncated", "total_size", "mean_size"]].astype(float).to_numpy()
    np.testing.assert_equal(sizes, [[5, 2, 72, 16], [1, 1, 16, np.nan]])


def test_a_blank_image_has_no_mean_intensity(tmp_path):
    folder = save_counts(tmp_path / "in", {"ann": [2, 2]})
    save(folder / "images/Zwicky1.png", np.zeros(SHAPE, np.uint8))
    rows = quorum.compare(folder, tmp_path / "out", description=INSTANCES).measurements
    assert rows["mean_intensity"].isna().tolist() == [False, True]


def test_sizes_and_tolerances_follow_a_microscopes_scale(tmp_path):
    for reader, start in (("ann", 10), ("bob", 20)):
        mask = np.zeros((64, 64), np.uint8)
        mask[10:30, start : start + 20] = 1
        image = sitk.GetImageFromArray(mask)
        image.SetSpacing((0.0005, 0.0005))
        (tmp_path / "in" / reader).mkdir(parents=True)
        sitk.WriteImage(image, tmp_path / "in" / reader / "p1.nrrd")
    result = quorum.compare(tmp_path / "in", tmp_path / "out")
    sizes = result.measurements.query("source == 'ann'")[["total_size", "size_unit"]]
    assert sizes.to_numpy().tolist() == [[100, "µm²"]]
    assert result.pairs["dice"].item() == 0.5
    assert 0.25 < result.pairs["surface_dice"].item() < 0.4, "they share a third of the outline"
    assert result.pairs["hd95_mm"].item() == pytest.approx(0.005)
    assert "µm" in (tmp_path / "out/index.html").read_text(encoding="utf-8")


def test_the_icc_is_the_published_one_and_a_bias_is_against_the_other_readers():
    counts = JUDGES | {"net": [7, 4, 8, 5, 9, 6]}
    between, *sources = agreement_rows(count_quantity(counts, models=["net"]))
    assert (between["icc_form"], round(between["icc"], 2)) == ("icc_2_1", 0.29)
    table = pd.DataFrame(counts)
    for row, others in ((sources[0], ["b", "c", "d"]), (sources[-1], list(JUDGES))):
        expected = table[row["source"]] - table[others].mean(axis=1)
        assert row["bias"] == pytest.approx(expected.mean())
        assert row["upper_limit"] == pytest.approx(expected.mean() + 1.96 * expected.std())


def test_groups_of_different_patients_get_scipys_welch_test():
    values = pd.Series(np.random.default_rng(0).normal(0, 1, 12))
    control, group = values[:5], 1 + 2 * values[5:]
    expected = stats.ttest_ind(group, control, equal_var=False)
    difference = difference_of_means(group, control)
    assert [difference.low, difference.high] == pytest.approx(expected.confidence_interval())
    assert difference.p_value == pytest.approx(expected.pvalue)


def test_groups_of_the_same_patients_get_scipys_paired_statistic():
    control, change = map(pd.Series, np.random.default_rng(0).normal(1, 1, (2, 7)))
    t, _ = stats.ttest_rel(control + change, control)
    p_value = difference_of_means(control + change, control).p_value
    assert p_value == pytest.approx(2 * stats.t.sf(abs(t), df=3))


def test_several_groups_get_scipys_kruskal_wallis_test():
    values = pd.Series(np.random.default_rng(0).normal(0, 1, 12))
    groups = [values[start : start + 4] + start / 4 for start in (0, 4, 8)]
    pairs = [difference_of_means(group, groups[0]) for group in groups[1:]]
    assert p_of_any_difference(groups, pairs) == stats.kruskal(*groups).pvalue


def test_a_patients_images_count_once():
    counts = [1, 3, 2, 2, 4, 4, 8, 6, 9, 9, 5, 7]
    (row,) = differences({"ann": counts}, patients=list("aabbccddeeff")).itertuples()
    assert (row.num_patients, row.num_control_patients) == (3, 3)
    assert row.p_value == pytest.approx(stats.ttest_ind([7, 9, 6], [2, 2, 4], equal_var=False)[1])


@pytest.mark.parametrize(
    ("ann", "bob", "conclusion"),
    [
        ([2, 3, 2, 8, 9, 8], [4, 5, 4, 12, 13, 12], "All 2 sources agree: the groups differ"),
        ([2, 3, 2, 3, 2, 2], [4, 5, 4, 4, 5, 5], "All 2 sources agree: no difference is shown"),
        ([2, 3, 2, 8, 9, 8], [4, 5, 4, 4, 5, 5], "the groups differ by ann, but not by bob"),
        ([2, 3, 2, 8, 9, 8], [8, 9, 8, 2, 3, 2], "they disagree on the group treated"),
        ([2, 3, 8, 9], [2, 3, 8, 9], "No test"),
    ],
)
def test_the_conclusion_says_whether_the_sources_agree(ann, bob, conclusion):
    assert conclusion in conclude(differences({"ann": ann, "bob": bob}))


def test_the_control_is_stated_or_recognised():
    columns = {"arm": {"drug": ["a"], "Sham": ["b"]}, "dose": {"10": ["a"], "2": ["b"]}}
    assert [each.control for each in choose_controls(columns, [])] == ["Sham", "2"]
    assert [each.control for each in choose_controls(columns, ["drug"])] == ["drug", "2"]
    with pytest.raises(quorum.InputError, match="drugs"):
        choose_controls(columns, ["drugs"])


def test_two_models_get_their_paired_difference_without_their_training_images(tmp_path):
    folder = save_counts(tmp_path / "in", {"ann": [8] * 12})
    models = {}
    for name, counts in {"round1": [4, 5] * 6, "round2": [8] * 12}.items():
        models[name] = save_counts(tmp_path / name, {"": counts}) / "masks"
    learned = [{"image": f"Zwicky{case}", "is_training_image": case < 2} for case in range(12)]
    empty = dict.fromkeys(
        ["expected_quality", "warnings", "reason", "detail", "source", "channels"]
    )
    write_table([row | empty for row in learned], tmp_path / "round2/cases.csv", "predicted_cases")
    write_table([], tmp_path / "round2/structures.csv", "segmented_images")
    result = quorum.compare(folder, models=models, description=INSTANCES)
    rows = result.model_differences.set_index("measure")
    assert rows[
        ["name", "baseline", "num_cases", "answer"]
    ].drop_duplicates().to_numpy().tolist() == [["round2", "round1", 10, "better"]]
    assert rows.loc["f1", "difference"] == pytest.approx(1 - (8 / 12 + 10 / 13) / 2)
    assert rows.loc["count_error", "difference"] == pytest.approx(-(4 / 6 + 3 / 6.5) / 2)
