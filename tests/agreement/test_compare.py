"""`quorum compare` on folders with known answers, and on real ones."""

import re
import shutil

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
from failing_disk import assert_survives_failing_writes
from PIL import Image

import quorum
from quorum.agreement.model_tests import comparison_criteria
from quorum.agreement.page.contours import draw_panels
from quorum.agreement.settings import ComparisonConfig
from quorum.agreement.structure import StructureMasks
from quorum.cli import main
from quorum.core.errors import InputError
from quorum.core.output_folders import atomic_folder
from quorum.core.paths import CONFIG
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.results.evaluation.analysis_plan import AnalysisPlan

SPACING_XYZ_MM = (0.5, 0.8, 2.5)  # a voxel has 1 mm³


def bar(length: int) -> np.ndarray:
    """Return a mask of 20 voxels times a length along x."""
    mask = np.zeros((8, 16, 40), np.uint8)
    mask[2:6, 3:8, 4 : 4 + length] = 1
    return mask


def write(folder, masks: dict[str, np.ndarray], suffix=".nii.gz"):
    for name, mask in masks.items():
        image = sitk.GetImageFromArray(mask)
        image.SetSpacing(SPACING_XYZ_MM)
        image.SetOrigin((5, -7, 11))
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        sitk.WriteImage(image, folder / f"{name}{suffix}")
    return folder


def write_cases(folder, lengths: dict[str, int], num_cases: int):
    cases = range(num_cases)
    masks = {
        f"{name}/p{case}": bar(size + case) for name, size in lengths.items() for case in cases
    }
    return write(folder, masks)


def test_three_readers_have_the_measures_of_their_shapes_and_may_lack_a_case(tmp_path):
    masks = {"ann/p1": bar(10), "bob/p1": bar(12), "eve/p1": bar(14)}
    result = quorum.compare(write(tmp_path, masks | {"ann/p2": bar(9), "bob/p2": bar(9)}))
    pairs = result.pairs.set_index(["case", "reader_a", "reader_b"])
    assert len(pairs) == 4
    values = pairs.loc[("p1", "ann", "eve"), ["dice", "hd95_mm", "volume_a_mm3", "volume_b_mm3"]]
    assert values.tolist() == pytest.approx([20 / 24, 2, 200, 280])
    assert result.cases["conformity_index"].tolist() == pytest.approx([32 / 40, 1])
    (summary,) = result.structures.itertuples()
    assert summary.dice == pytest.approx((np.mean([20 / 22, 20 / 24, 24 / 26]) + 1) / 2)
    assert np.isnan([summary.dice_low, summary.volume_icc_2_1]).all()
    assert result.sides.nlargest(1, "distance_mm")["side"].item() == "left"


def test_lesions_say_who_missed_them_and_empty_masks_follow_the_rule(tmp_path):
    two_lesions = bar(10)
    two_lesions[3, 12, 28:33] = 1
    masks = {"ann/p1": two_lesions, "bob/p1": bar(10), "ann/p2": bar(5), "bob/p2": bar(0)}
    folder = write(tmp_path / "in", masks | {"ann/p3": bar(0), "bob/p3": bar(0)})
    result = quorum.compare(folder, tmp_path / "out")
    assert result.lesions["missed_by"].tolist() == ["", "bob", "bob"]
    assert result.lesions["center_lps_mm"][1] == pytest.approx([20, 2.6, 18.5])
    diagonal_mm = np.linalg.norm(np.multiply(bar(0).shape, SPACING_XYZ_MM[::-1]))
    np.testing.assert_allclose(
        result.pairs[["dice", "hd95_mm"]][1:].values, [[0, diagonal_mm], [np.nan] * 2]
    )
    assert result.readers["num_lesions_missed"].tolist() == [0, 2]


@pytest.mark.parametrize(
    ("line", "flags", "is_printed"),
    [("[roi]", [], True), ("[roi]", ["--lesions", "none"], False), ("[]", [], False)],
)
def test_the_counts_of_lesions_are_printed(tmp_path, capsys, line, flags, is_printed):
    two_lesions = bar(10)
    two_lesions[3, 12, 28:33] = 1
    folder = write(tmp_path / "in", {"ann/p1": two_lesions, "bob/p1": bar(10)})
    (folder / "quorum.yaml").write_text(f"lesions: {line}")
    model = write(tmp_path / "model", {"p1": np.ones_like(two_lesions)})
    flags += ["--model", f"everything={model}", "--out-folder", str(tmp_path / "out")]
    main(["compare", str(folder), *flags, "--num-pictures", "0"])
    printed = capsys.readouterr().out
    of_bob = "1 of 2 lesions found, with 0 false positives that no other reader marked"
    assert (of_bob in printed) == is_printed
    assert ("0 of 2 lesions found, with 1 false positive that no reader" in printed) == is_printed
    if is_printed:
        assert "False-positive lesions against a single reader (mean over the readers)" in printed


@pytest.mark.slow
@pytest.mark.parametrize(("ties", "length"), [("inside", 16), ("outside", 15)])
def test_the_consensus_of_twelve_readers_keeps_their_grid_format_and_labels(tmp_path, ties, length):
    def labels(size):
        return 3 * bar(size) + 7 * bar(10)[:, ::-1]

    masks = {f"reader{number}/p1": labels(10 + number) for number in range(12)}
    quorum.compare(write(tmp_path / "in", masks, ".nrrd"), tmp_path / "out", ties=ties)
    majority = sitk.ReadImage(tmp_path / "out/consensus/majority/p1.nrrd")
    assert (majority.GetSpacing(), majority.GetOrigin()) == (SPACING_XYZ_MM, (5, -7, 11))
    assert np.array_equal(sitk.GetArrayFromImage(majority), labels(length))
    soft = sitk.ReadImage(min(tmp_path.glob("out/consensus/soft/p1/*.nrrd")))
    expected = np.mean([mask == 3 for mask in masks.values()], axis=0)
    np.testing.assert_allclose(sitk.GetArrayFromImage(soft), expected)


def test_two_readers_get_their_average_and_are_told_so(tmp_path, capsys):
    folder = write(tmp_path / "in", {"ann/p1": bar(9), "bob/p1": bar(11)})
    main(["compare", str(folder), "--out-folder", str(tmp_path / "out"), "--num-pictures", "0"])
    page = (tmp_path / "out/index.html").read_text(encoding="utf-8")
    for text in (capsys.readouterr().out, page):
        assert "is their shape-based average" in " ".join(text.split())
    written = sitk.ReadImage(tmp_path / "out/consensus/majority/p1.nii.gz")
    average = sitk.GetArrayFromImage(written)
    assert (bar(9) <= average).all()
    assert bar(9).sum() < average.sum() <= bar(10).sum()
    case = pd.read_csv(tmp_path / "out/cases.csv").iloc[0]
    assert (round(case["volume_majority_mm3"]), case["pair_consensus"]) == (average.sum(), "shape")


def test_a_rule_for_ties_makes_two_readers_vote(tmp_path):
    folder = write(tmp_path / "in", {"ann/p1": bar(9), "bob/p1": bar(11)})
    main(["compare", str(folder), "--out-folder", str(tmp_path / "out"), "--ties", "inside"])
    union = sitk.ReadImage(tmp_path / "out/consensus/majority/p1.nii.gz")
    np.testing.assert_array_equal(sitk.GetArrayFromImage(union), bar(11))


def test_models_get_their_verdicts_and_change_nothing_about_the_readers(
    tmp_path, capsys, monkeypatch
):
    # The table `power` isn't looked at, so the smallest study is enough.
    monkeypatch.setattr("quorum.agreement.fifth_reader.power.STUDY_SIZES", (10,))
    readers = write_cases(tmp_path / "in", {"ann": 10, "bob": 14}, 10)
    write_cases(tmp_path, {"good": 12, "poor": 3}, 10)
    write_cases(tmp_path, {"rare": 12}, 3)
    flags = [f"--model={name}={tmp_path / name}" for name in ("good", "poor", "rare")]
    flags += ["--min-patients", "10"]
    main(["compare", str(readers), "--out-folder", str(tmp_path / "out"), *flags])

    tests = pd.read_csv(tmp_path / "out/fifth_reader.csv").query("endpoint == 'others'")
    assert tests["verdict"].tolist() == ["not_inferior", "inferior", "none"]
    ann, good, bob = np.arange(10) + np.array([[10], [12], [14]])
    advantages = ann / (ann + good) + good / (good + bob) - 2 * ann / (ann + bob)
    assert tests["difference"].iloc[0] == pytest.approx(advantages.mean(), abs=1e-6)
    printed = capsys.readouterr().out
    assert "good is not inferior to these two readers" in printed
    assert "no usable mask for 7 of 10 cases" in printed
    with_models = pd.read_csv(tmp_path / "out/structures.csv")
    alone = quorum.compare(readers).structures
    pd.testing.assert_frame_equal(with_models, alone, check_dtype=False, atol=1e-6)


@pytest.mark.parametrize("method", ["majority", "shape"])
def test_a_copy_of_a_consensus_that_depends_on_distances_gets_no_verdict(tmp_path, method):
    """Two readers dispute the border between two labels, and the end of the second."""
    masks = {
        f"{name}/p{case}": 2 * bar(end + case) - bar(border + case)
        for name, border, end in [("ann", 8, 20), ("bob", 12, 24)]
        for case in range(10)
    }
    readers = write(tmp_path / "in", masks)
    quorum.compare(readers, tmp_path / "first", num_pictures=0)
    result = quorum.compare(readers, models={"copy": tmp_path / "first/consensus" / method})
    assert set(result.fifth_reader["verdict"]) == {"none"}
    assert result.fifth_reader["no_verdict_reason"].str.contains("the readers' consensus").all()


def test_the_default_test_is_that_of_the_analysis_plan():
    """So `quorum evaluate` gives the same masks the same verdict."""
    plan = AnalysisPlan.read(CONFIG / "analysis_plan.yaml")
    assert comparison_criteria(ComparisonConfig(), has_objects=False) == plan.criteria


def test_a_model_pays_for_a_mask_where_no_reader_drew(tmp_path):
    masks = {"ann/p1": bar(9), "bob/p1": bar(9), "ann/p2": bar(0), "bob/p2": bar(0)}
    model = write(tmp_path / "model", {"p1": bar(9), "p2": bar(9)})
    result = quorum.compare(write(tmp_path / "in", masks), models={"eager": model})
    assert result.fifth_reader["difference"][:3].tolist() == [-0.5, -0.5, -1]
    assert result.readers["num_lesions_extra"].tolist() == [0, 0, 1]


def test_a_model_is_scored_against_a_single_reader(tmp_path):
    folder = write(tmp_path / "labels", {"p1": bar(10), "p2": bar(10)})
    model = write(tmp_path / "model", {"p1": bar(10), "p2": bar(30)})
    result = quorum.compare(folder, tmp_path / "out", models={"net": model})
    assert result.pairs["dice"].tolist() == [1, 0.5]
    assert result.fifth_reader.empty


def test_with_letters_no_file_names_a_reader_and_a_damaged_case_is_counted(tmp_path):
    folder = write_cases(tmp_path / "in", {"Mueller": 10, "Okafor": 12}, 3)
    (folder / "Okafor/p2.nii.gz").write_bytes(b"damaged")
    result = quorum.compare(folder, tmp_path / "out", reader_names="letters")
    assert result.readers["reader"].tolist() == ["A", "B"]
    assert result.skipped["name"].tolist() == ["p2"]
    everything = b"".join(path.read_bytes() for path in tmp_path.glob("out/**/*.*"))
    assert b"Mueller" not in everything
    assert b"Okafor" not in everything


def test_the_page_and_its_figures_name_no_patient(tmp_path):
    masks = {
        f"{reader}/Zwicky{name}": bar(length + number)
        for reader, length in (("ann", 9), ("bob", 11))
        for number, name in enumerate(("Anna", "Ben", "Cleo"))
    }
    masks["ann/ZwickyAnna"][2:6, 10:15, 30:38] = 1  # a lesion that bob missed
    folder = write(tmp_path / "in", masks)
    (folder / "ann/ZwickyDan.nii.gz").write_bytes(b"damaged")
    (folder / "quorum.yaml").write_text("masks: '{reader}/{case}.nii.gz'")
    table = tmp_path / "subgroups.csv"
    table.write_text("case,surname\nZwickyAnna,Zwicky1\nZwickyBen,Zwicky2\nZwickyCleo,Zwicky3\n")
    out = tmp_path / "out"
    result = quorum.compare(folder, out, subgroups=table, num_pictures=1, lesions=["all"])
    assert len(result.skipped)
    for path in [out / "index.html", *out.glob("*.md"), *out.glob("*s/*.*")]:
        assert "Zwicky" not in path.read_text(encoding="utf-8"), path
    assert "Worst case: anon-1" in (out / "index.html").read_text(encoding="utf-8")
    assert '"anon-1": "ZwickyAnna"' in (out / "names.js").read_text(encoding="utf-8")


def test_the_shared_page_and_methods_have_the_warnings_without_their_names(tmp_path, caplog):
    cases = ("ZwickyAnna", "ZwickyBen", "ZwickyCleo")
    masks = {
        f"{reader}/{case}": bar(length)
        for reader, length in (("ann", 3), ("bob", 30))
        for case in cases
    }
    folder = write(tmp_path / "in", masks)
    (folder / "quorum.yaml").write_text("masks: '{reader}/{case}.nii.gz'")
    (folder / "Zwicky Dan.xml").write_text("<annotations><version>1.1</version></annotations>")
    model = write(tmp_path / "Zwicky", dict.fromkeys([*cases, "Zwicky Eve"], bar(0)))
    table = tmp_path / "subgroups.csv"
    table.write_text("case,site\nZwickyAnna,north\nZwickyBen,south\n")
    quorum.compare(folder, tmp_path / "out", models={"net": model}, subgroups=table, num_charted=0)
    page = (tmp_path / "out/index.html").read_text(encoding="utf-8")
    warnings = " ".join(re.findall("Warning:</strong>(.*?)</p>", page))
    methods = (tmp_path / "out/methods.md").read_text(encoding="utf-8")
    for words in ("hardly agree", "CVAT", "of net are empty", "belong to no case", "lacks 1 of"):
        assert words in warnings
        assert words in methods
    assert "Zwicky" not in page + methods
    assert "Zwicky Eve" in caplog.text


def test_of_many_structures_the_worst_come_first(tmp_path, capsys):
    labels = np.repeat(np.arange(1, 21, dtype=np.uint8), 2) * np.ones((8, 16, 1), np.uint8)
    labels[:, 12:] = 0
    of_bob, of_model = labels.copy(), labels.copy()
    of_bob[4:][of_bob[4:] == 17] = 0
    of_model[2:][of_model[2:] == 9] = 0
    folder = write(tmp_path / "in", {"ann/p1": labels, "bob/p1": of_bob})
    (folder / "quorum.yaml").write_text("instances: false")
    model = write(tmp_path / "net", {"p1": of_model})
    out = tmp_path / "out"
    flags = ["--model", f"net={model}", "--num-charted", "0", "--num-pictures", "0"]
    main(["compare", str(folder), "--out-folder", str(out), *flags])
    overview = pd.read_csv(out / "tables/overview.csv", dtype=str)
    assert len(overview) == 20
    assert overview.iloc[:2].to_numpy().tolist() == [
        ["label 9", "1.000", "0.400"],
        ["label 17", "0.667", "0.833"],
    ]
    printed = re.findall(r"(label \d+): On 1 case", capsys.readouterr().out)
    assert printed[:2] == ["label 9", "label 17"]
    assert len(printed) == 5


def test_ratings_need_no_masks(tmp_path):
    (tmp_path / "r.csv").write_text("case,reader,<b>\na,x,no\na,y,no\nb,x,yes\nb,y,yes\n")
    result = quorum.compare(ratings=tmp_path / "r.csv", out_folder=tmp_path / "out")
    assert result.ratings["value"].tolist() == [1, 1, 1, 1]
    assert "&lt;b&gt;" in (tmp_path / "out/index.html").read_text(encoding="utf-8")


def test_a_picture_is_the_same_however_its_volume_is_stored():
    image = np.random.default_rng(0).normal(size=bar(0).shape)

    def draw(store, direction):
        masks = {str(size): Mask.of(store(bar(size)) > 0) for size in (5, 9)}
        geometry = Geometry.regular(store(image).shape, (1, 1, 1), direction=np.array(direction))
        return draw_panels(StructureMasks(masks, {}, geometry), store(image)[None])

    sagittal = draw(lambda array: array.T[::-1], [[0, 0, -1], [0, 1, 0], [1, 0, 0]])
    assert sagittal == draw(lambda array: array, np.eye(3))


@pytest.mark.slow
def test_the_observers_of_chase_db1_are_compared_in_pixels(real_data, tmp_path):
    paths = sorted((real_data / "chase-db1").glob("**/Image_01*"))
    (tmp_path / "in").mkdir()
    for path in paths:
        shutil.copy(path, tmp_path / "in")
    pair = quorum.compare(tmp_path / "in", tmp_path / "out").pairs.iloc[0]
    first, second = (np.array(Image.open(path)) > 0 for path in paths[1:3])
    assert pair[["reader_a", "reader_b", "unit"]].tolist() == ["1stHO", "2ndHO", "pixel"]
    assert pair["dice"] == pytest.approx(2 * (first & second).sum() / (first.sum() + second.sum()))
    majority = Image.open(tmp_path / "out/consensus/majority/Image_01L.png")
    assert np.array_equal(majority, 255 * (first | second))


@pytest.mark.release
def test_nine_real_segs_are_three_readers_with_repeats_and_their_majority_reads_back(
    real_data, tmp_path
):
    shutil.unpack_archive(real_data / "qin-lung-ct/QIN-LSC-0064.tar.xz", tmp_path / "in")
    result = quorum.compare(tmp_path / "in", tmp_path / "out")
    (summary,) = result.structures.itertuples()
    assert summary.num_readers == 3
    assert [summary.dice_within, summary.dice] == pytest.approx([0.981, 0.855], abs=1e-3)
    again = quorum.compare(tmp_path / "in", models={"vote": tmp_path / "out/consensus/majority"})
    assert again.masks["volume_mm3"].iloc[-1] == result.cases["volume_majority_mm3"].item()


def test_the_predictions_that_are_compared_are_not_replaced_by_the_comparison(tmp_path):
    readers = write_cases(tmp_path / "readers", {"ann": 10, "bob": 12}, 2)
    predicted = tmp_path / "predicted"
    with atomic_folder(predicted) as folder:
        write_cases(folder, {"masks": 11}, 2)
        (folder / "index.html").touch()
    with pytest.raises(InputError, match="another kind"):
        quorum.compare(readers, predicted, models={"unet": predicted / "masks"})
    assert (predicted / "masks/p0.nii.gz").is_file()


def test_a_command_replaces_its_own_page_but_not_that_of_another(tmp_path):
    folder = write_cases(tmp_path / "in", {"ann": 10, "bob": 12}, 2)
    for _ in range(2):
        main(["inspect", str(folder), "--out-folder", str(tmp_path / "out")])
    with pytest.raises(InputError, match="another kind"):
        quorum.compare(folder, tmp_path / "out")
    assert (tmp_path / "out/quorum.yaml").is_file()


def compare_with_each_offered_line(folder, question: str):
    with pytest.raises(InputError, match=question) as error:
        quorum.compare(folder)
    for line in re.findall("`(.+?)`", str(error.value)):
        (folder / "quorum.yaml").write_text(line)
        yield quorum.compare(folder)


def test_a_label_per_reader_is_asked_about(tmp_path):
    for case in range(3):
        write(tmp_path, {f"ann/p{case}": bar(9), f"bob/p{case}": 2 * bar(9)})
    merged = next(compare_with_each_offered_line(tmp_path, "different labels among 1, 2"))
    assert merged.structures["dice"].tolist() == [1]


@pytest.mark.parametrize(
    ("names", "scored"),
    [
        (["p0", "p1_2"], {"p0"}),
        (["p0", "p1_post"], {"p0"}),
        (["p0", "p1_roi"], {"p0", "p1"}),
        (["p0_0000", "p1_0000"], {"p0", "p1"}),
    ],
)
def test_a_models_mask_with_a_similar_name_is_not_scored(tmp_path, names, scored):
    folder = write_cases(tmp_path / "in", {"ann": 10, "bob": 12}, 2)
    model = write(tmp_path / "model", dict.fromkeys(names, bar(9)))
    pairs = quorum.compare(folder, models={"net": model}).pairs
    assert set(pairs.query("is_model")["case"]) == scored


def test_a_label_that_a_model_invents_is_scored_but_stays_out_of_the_consensus(tmp_path):
    folder = write_cases(tmp_path / "in", {"ann": 10, "bob": 12}, 2)
    with_extra_label = np.uint8(bar(10)) + 3 * np.uint8(bar(30) > bar(20))
    model = write(tmp_path / "model", {"p0": with_extra_label, "p1": bar(10)})
    pairs = quorum.compare(folder, tmp_path / "out", models={"net": model}).pairs
    assert pairs.query("is_model and structure == 'label 3'")["dice"].tolist() == [0, 0]
    assert sorted(path.name for path in (tmp_path / "out/consensus/soft").iterdir()) == [
        "p0.nii.gz",
        "p1.nii.gz",
    ]


def test_scribbles_score_no_model_and_a_models_own_mask_excuses_no_case(tmp_path):
    undrawn = 4
    scribbles = np.full_like(bar(0), undrawn)
    scribbles[3, 5, 4:14] = 1
    scribbles[3, 12, 4:14] = 0
    in_view = np.where(np.arange(40) < 18, bar(10), undrawn).astype(np.uint8)
    readers = write(tmp_path / "readers", {"ann/p1": scribbles, "ann/p2": in_view})
    (readers / "quorum.yaml").write_text("masks: '{reader}/{case}.nii.gz'\nignore: 4")
    model = write(tmp_path / "model", {"p1": bar(30), "p2": np.ones_like(in_view)})
    result = quorum.compare(readers, models={"net": model})
    assert result.skipped[["name", "reason"]].values.tolist() == [["p1", "sparse masks"]]
    assert result.pairs["dice"].tolist() == pytest.approx([2 * 200 / (200 + 8 * 16 * 18)])


@pytest.mark.slow
def test_after_failing_writes_a_repeated_command_gives_the_usual_result(tmp_path):
    out = tmp_path / "out"
    folder = write_cases(tmp_path / "in", {"ann": 10, "bob": 12}, 1)
    assert_survives_failing_writes(lambda: quorum.compare(folder, out), out)
