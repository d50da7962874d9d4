"""The table and the figure that compare methods, and the differences that stand beside them."""

from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

from quorum.config.network import NETWORKS
from quorum.config.training import TrainingConfig
from quorum.data.samples.fields import CT_IMAGE
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.method_table import method_table
from quorum.results.report.references import network_name, network_source
from quorum.results.report.sample_pictures import compared_slices
from quorum.results.report.sections.answer import MainResults
from quorum.results.report.sections.examples import ExampleSamples
from quorum.results.report.sections.failures import FailureGalleries
from quorum.results.report.sections.structure_scores import ScoresByStructure

METHODS = ["unet", "my_net", "third", "fourth", "fifth"]
SHARED = {"reference": "consensus", "low": 0.1, "high": 0.9, "num_samples": 20, "num_patients": 20}
TWO_STRUCTURES = np.eye(3, dtype=np.uint8)[:, 1:]


def study_tables(test="patients_and_seeds"):
    means = {
        ("dice", "whole"): [0.8, 0.85, 0.7, 0.6, 0.5],
        ("dice", "liver"): [0.9001, 0.9, 0.7, 0.6, 0.5],
        ("dice", "left_kidney"): [0.7, 0.8, 0.7, 0.6, 0.5],
        ("hd95_mm", "whole"): [2.0, 3.0, 4.0, 5.0, 6.0],
    }
    summary = pd.concat(
        pd.DataFrame({"experiment": METHODS, "measure": measure, "subset": subset, "value": values})
        for (measure, subset), values in means.items()
    )
    pairs = pd.DataFrame({"experiment_a": METHODS[1:], "is_different": [True, False, True, True]})
    pairs = pairs.assign(experiment_b="unet", measure="dice", difference=0.1)
    runs = pd.DataFrame({"experiment": METHODS, "method": "network", "diff": "{}"})
    return {
        "summary": summary.assign(standard_deviation=0.05, **SHARED),
        "pairs": pairs.assign(test=test, p_value=0.02, num_tests=4, correction="holm", **SHARED),
        "runs": runs.assign(architecture="3D U-Net", num_parameters=1200),
    }


def test_the_table_has_every_method_with_the_best_in_bold_and_the_corrected_marks():
    (answer,) = MainResults(ReportInputs(tables=study_tables())).answers()
    (table,) = answer.shown_tables
    latex = answer.latex(table, tag="").replace(r" $\pm$ ", "±").splitlines()
    assert latex[latex.index(r"\midrule") + 1 :][:3] == [
        r"unet & \textbf{0.900} & 0.700 & 0.800±0.050 & \textbf{2.00±0.05} & 1,200 \\",
        r"my\_net & \textbf{0.900} & \textbf{0.800} & \textbf{0.850±0.050*} & 3.00±0.05 & 1,200 \\",
        r"third & 0.700 & 0.700 & 0.700±0.050 & 4.00±0.05 & 1,200 \\",
    ]
    assert [row["method"] for row in table.rows] == METHODS
    assert [line.split()[0] for line in answer.console_lines(tag="")[3:]] == METHODS
    assert all(f">{name}<" in answer.figure.body for name in METHODS)


def single_model_latex(**further_tables):
    tables = {name: rows for name, rows in study_tables().items() if name != "pairs"}
    tables = {name: rows[rows["experiment"] == "unet"] for name, rows in tables.items()}
    for name, rows in further_tables.items():
        tables[name] = pd.concat([tables.get(name), rows.assign(experiment="unet")])
    content = ScoresByStructure(ReportInputs(tables=tables)).build()
    (file,) = content.files
    lines = file.content.replace(r" $\pm$ ", "±").splitlines()
    return lines[lines.index(r"\midrule") + 1 : lines.index(r"\bottomrule")], content.figures


def liver_rows(values, **columns):
    rows = pd.DataFrame(values.items(), columns=["measure", "value"])
    return rows.assign(subset="liver", standard_deviation=0.1, **SHARED | columns)


def test_a_single_model_gets_a_table_and_figures_of_its_structures():
    rows, figures = single_model_latex()
    assert rows == [
        r"liver & 20 & 0.900±0.050 & -- \\",
        r"left kidney & 20 & 0.700±0.050 & -- \\",
        r"mean & 20 & 0.800±0.050 & 2.00±0.05 \\",
    ]
    assert "left kidney: 0.700 (0.100 to 0.900)" in figures[0].description


def test_beside_a_reader_both_have_the_other_readers_as_their_reference():
    values = {"dice": 0.81, "reader_dice": 0.82, "hd95_mm": 3, "reader_hd95_mm": 4}
    rows, figures = single_model_latex(summary=liver_rows(values, reference="others"))
    assert rows[0] == r"liver & 20 & 0.810±0.100 & 0.820±0.100 & 3.00±0.10 & 4.00±0.10 \\"
    assert rows[1].startswith("left kidney & 20 & 0.700±0.050 & -- &"), "it has a single reader"
    assert "liver: reader: 4.000" in figures[1].description


def test_beside_the_earlier_round_both_are_scored_on_the_cases_that_they_share():
    values = {"dice": 0.85, "earlier_dice": 0.75, "hd95_mm": 3, "earlier_hd95_mm": 5}
    rows, _ = single_model_latex(round_structures=liver_rows(values, num_samples=12))
    assert rows == [r"liver & 12 & 0.850±0.100 & 0.750±0.100 & 3.00±0.10 & 5.00±0.10 \\"]


def test_a_baseline_has_one_name_in_the_table_and_on_the_console():
    tables = study_tables()
    tables["runs"].loc[4, "method"] = "threshold"
    (answer,) = MainResults(ReportInputs(tables=tables)).answers()
    (table,) = answer.shown_tables
    assert table.cells(table.rows[-1])[0].text == "threshold baseline"
    assert "threshold baseline" in "".join(answer.console_lines(tag=""))


def test_a_reduced_network_is_marked_in_the_table_on_the_console_and_in_the_figure():
    tables = study_tables()
    assert "reduced" not in method_table(ReportInputs(tables=tables)).note
    tables["runs"].loc[2, "architecture"] = NETWORKS.parse({"name": "segresnet"}).display_name()
    (answer,) = MainResults(ReportInputs(tables=tables)).answers()
    (table,) = answer.shown_tables
    assert "network was made smaller" in table.note
    for text in (answer.latex(table, ""), "".join(answer.console_lines("")), answer.figure.body):
        assert "third (reduced)" in text
        assert "fourth (reduced)" not in text


def test_of_many_structures_only_the_worst_are_named():
    tables = study_tables()
    liver = tables["summary"].query("subset == 'liver'")
    gyri = [liver.assign(subset=f"gyrus{k}", value=0.6 - k / 1000) for k in range(132)]
    tables["summary"] = pd.concat([tables["summary"], *gyri])
    (answer,) = MainResults(ReportInputs(tables=tables)).answers()
    (table,) = answer.shown_tables
    assert "gyrus" not in answer.latex(table, tag="")
    for text in (answer.note, answer.console_lines(tag="")[-1]):
        assert "mean 0.54 over 134 structures; lowest: gyrus131 0.47, gyrus130" in text
        assert text.count("gyrus") == 5


@pytest.mark.parametrize(
    ("test", "phrase"),
    [
        ("patients_and_seeds", "The tests include the variance"),
        ("patient_sign_flip", "another training could end differently"),
        (["patient_sign_flip", *["patients_and_seeds"] * 3], "The tests of my_net compare only"),
    ],
)
def test_the_table_says_what_its_tests_compare(test, phrase):
    assert phrase in method_table(ReportInputs(tables=study_tables(test))).note


def test_each_structure_that_some_cases_lack_gets_its_specificity():
    tables = study_tables()
    rows = tables["summary"].query("measure == 'dice' and subset != 'liver'")
    rows = rows.assign(measure="case_specificity", value=[1, 0.25, 1, 1, 1] * 2)
    tables["summary"] = pd.concat([tables["summary"], rows])
    table = method_table(ReportInputs(tables=tables))
    assert table.columns[-2].label == "left kidney: specificity by case"
    assert [table.cells(row)[-2].text for row in table.rows[:2]] == ["1.00", "0.25"]


def test_the_console_names_the_differences_in_training():
    settings = {
        "max_steps": ["1900", "150", "1900"],
        "network.name": ["a", "b", "c"],
        "losses.focal.weight": ["1.0", None, "1.0"],
        "losses.focal.gamma": ["2", None, "3"],
        "losses.mine.weight": [None, "1.0", None],
        "losses.mine.class_path": [None, "monai.losses.DiceCELoss", None],
        "optimizer.name": ["muon", "muon", "sgd"],
    }
    rows = pd.DataFrame(settings | {"experiment": METHODS[:3], "task": "segmentation"})
    differences = {"differing_settings": rows.melt(["experiment", "task"], var_name="setting")}
    (answer,) = MainResults(ReportInputs(tables=study_tables() | differences)).answers()
    assert answer.console_lines(tag="")[-3:] == [
        "  Steps differ: 1900 (unet, third); 150 (my_net).",
        "  Losses differ: focal, gamma 2 (unet); DiceCELoss (my_net); focal, gamma 3 (third).",
        "  Optimisers differ: muon (unet, my_net); sgd (third).",
    ]


def test_the_figure_shows_the_cases_at_the_quantiles_of_all_methods_mean(tmp_path):
    names = ["a", "b", "c"]
    reference = np.zeros((4, 60, 60), np.uint8)
    reference[2, 4:8, 4:8] = 1
    invented = reference.copy()
    invented[2:, 50:53, 50:53] = 2
    grid = Geometry.regular(reference.shape, (1, 1, 1))
    layout = {"spacing_mm": (1, 1, 1), "structures": ["liver", "left_kidney"], "fields": [CT_IMAGE]}
    with ShardWriter(tmp_path / "shard.h5", **layout) as writer:
        for name in names:
            masks = LabelMap(reference, TWO_STRUCTURES)
            writer.add(Sample(name, name, reference[None].astype(np.int16), masks, 1, None, grid))

    def run(experiment, seed, labels):
        return SimpleNamespace(
            experiment=experiment,
            method="network",
            fold=0,
            seed=seed,
            sample_id=names,
            data_kind="scan",
            label_map=lambda _, box: LabelMap(labels[box], TWO_STRUCTURES),
        )

    # Neither method alone has the order b, c, a.
    dice = pd.DataFrame({"sample_id": names, "unet": [0.9, 0.8, 0.3], "my_net": [0.1, 0.8, 0.9]})
    results = dice.melt("sample_id", var_name="experiment", value_name="consensus_dice")
    inputs = ReportInputs(
        tables=study_tables() | {"sample_results": results},
        samples=open_shards([tmp_path / "shard.h5"]),
        predictions=[run("unet", 0, 0 * reference), run("my_net", 0, invented)],
    )
    (figure,) = ExampleSamples(inputs).build().figures
    assert figure.description == "Rows: b, c, a. Columns: image, reference, unet, my_net."
    assert figure.body.count("<image") == 3 * 4
    _, masks = compared_slices(inputs, "a", ["unet", "my_net"])
    assert np.sum(masks, axis=(2, 3)).tolist() == [[16, 0], [0, 0], [16, 9]]


def test_no_failure_is_pictured_twice():
    results = pd.DataFrame({"sample_id": np.repeat(list("abcdefgh"), 2), "structure": [1, 2] * 8})
    dice = dict.fromkeys(("consensus_dice", "pair_dice", "difference"), np.linspace(0, 1, 16))
    results = results.assign(experiment="unet", is_failure=False, is_empty=False, **dice)
    tables = FailureGalleries(ReportInputs(tables={"sample_results": results})).build().tables
    assert ["".join(table.pictured_samples) for table in tables] == ["abcdef", "gh", ""]


def test_each_class_has_its_own_citation():
    monai, mine = (
        TrainingConfig(network={"class_path": path}).network
        for path in ("monai.networks.nets.VNet", "mine.VNet")
    )
    assert network_name(monai) != network_name(mine)
    assert "MONAI" in network_source(monai)
    assert "MONAI" not in network_source(mine)
