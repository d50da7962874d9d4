"""The step check_labels on small folders, up to the report and the console."""

import shutil
from dataclasses import replace

import nrrd
import numpy as np
import pytest
from few_cases import study_of, train_on_all
from labelled_folders import made, save
from PIL import Image
from reviews import decide, edit_mask, read_rows
from sample_steps import list_data_set, make_data_set

from quorum.cli.export_suspects import export_suspects
from quorum.config.evaluation import ReportConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.samples.shards import SampleSet
from quorum.images.instances import PredictedObject
from quorum.images.label_map import LabelMap
from quorum.images.mask import Mask
from quorum.inference.segmenting import Segmentation
from quorum.jobs.console import outcome_lines
from quorum.results.label_checks.suspicion import Suspicion
from quorum.results.prediction.predict import WholeImageSegmenter
from scripts.evaluate.check_labels import check_labels
from scripts.report.write_report import write_report
from scripts.samples.check_masks import check_masks

pytestmark = pytest.mark.slow

ONE_STEP = {"max_steps": 1, "batch_size": 2, "schedule": {"warmup_steps": 0}}
CASES = [f"meier{number:02}" for number in range(12)]
SHIFTED, IN_TEST_SET = CASES[3], CASES[5]
PLACES = {
    "listed.parquet": "list_samples/samples.parquet",
    "description.json": "list_samples/description.json",
    "review.csv": "list_samples/review.csv",
    "review.csv-metadata.json": "list_samples/review.csv-metadata.json",
    "shards.csv": "plan_shards/shards.csv",
    "shard00.h5": "make_samples/shard00.h5",
}


def save_folder(root, settings=""):
    """Write images of a bright square. In two of them, Bob's outline is 12 pixels too far right."""
    for number, case in enumerate(CASES):
        square = np.zeros((48, 48), np.uint8)
        square[4 + 2 * number : 18 + 2 * number, 6:20] = 1
        noise = np.random.default_rng(number).integers(0, 60, square.shape, np.uint8)
        save(root / f"images/{case}.png", noise + 150 * square)
        save(root / f"masks/ann/{case}.png", square)
        shift = 12 if case in (SHIFTED, IN_TEST_SET) else 0
        save(root / f"masks/bob/{case}.png", np.roll(square, shift, 1))
    patterns = "images: images/{case}.png\nmasks: masks/{reader}/{case}.png\n"
    (root / "quorum.yaml").write_text(patterns + settings)


def segment_what_is_bright(self, index, native=None):
    """Stand in for a model that has learned, which would take minutes."""
    image = self._samples.image(index)[:1]
    is_bright = image > (float(image.min()) + float(image.max())) / 2
    found = PredictedObject(Mask.of(is_bright[0]), self._samples.structures[0], 1.0)
    return Segmentation(LabelMap.from_readers(is_bright), None, [None], [], [0.9], {}, [found], {})


def trained_study(tmp_path, settings=""):
    save_folder(tmp_path / "data", settings)
    study = study_of(tmp_path / "data", train_model=ONE_STEP)
    train_on_all(study, tmp_path)
    path = tmp_path / "split_patients/splits.csv"
    splits = read_table(path, "splits")
    splits.loc[splits["patient_id"] == IN_TEST_SET, "part"] = "test"
    write_table(splits, path, "splits")
    return study


def check_and_report(study, results, **arguments):
    """Return the table of suspects, and the report's page about the data."""
    out = results / "check_labels"
    shards = [results / "shard00.h5"]
    check_labels(
        models=[results / "train_model/unet/fold5_seed0/model.pt"],
        splits=results / "split_patients/splits.csv",
        shards=shards,
        out_suspects=out / "suspects.csv",
        out_widths=out / "mask_widths.csv",
        out_predictions=out / "predictions.h5",
        **arguments,
    )
    write_report(
        study=study.config,
        tables=[out, results / "samples.csv", *results.glob("list_samples/review.csv")],
        shards=shards,
        suspect_masks=out / "predictions.h5",
        names=results / "names.csv",
        out_report=results / "write_report",
        config=ReportConfig(),
    )
    pages = "".join(page.read_text() for page in results.glob("write_report/*.html"))
    return read_table(out / "suspects.csv", "suspects"), pages


@pytest.mark.parametrize("settings", ["", "instances: true"], ids=["masks", "objects"])
def test_the_table_the_report_and_the_console_name_a_readers_shifted_mask(
    tmp_path, monkeypatch, settings
):
    study = trained_study(tmp_path, settings)
    monkeypatch.setattr(WholeImageSegmenter, "segment", segment_what_is_bright)
    suspects, pages = check_and_report(study, tmp_path)

    assert sorted(suspects["case"]) == [case for case in CASES if case != IN_TEST_SET]
    assert suspects["rank"].tolist() == list(range(1, len(CASES)))
    assert suspects["stands_out"].sum() == 1
    assert suspects.loc[0, ["case", "cause", "reader"]].tolist() == [SHIFTED, "shifted", "bob"]
    assert "12 pixels (right)" in pages
    assert 'class="model' in pages
    for path in tmp_path.glob("write_report/**/*.*"):
        assert b"meier" not in path.read_bytes(), path
    assert any(SHIFTED in line and "bob" in line for line in outcome_lines(tmp_path))


def test_the_suspects_masks_are_exported_for_slicer_as_they_are(tmp_path):
    save_folder(tmp_path / "data")
    (tmp_path / "list_samples").mkdir()
    list_data_set(tmp_path / "list_samples", None, kind="folder", root=tmp_path / "data")
    (tmp_path / "list_samples/listed.parquet").rename(tmp_path / "list_samples/samples.parquet")
    with pytest.raises(InputError):
        export_suspects(results=tmp_path, out_folder=tmp_path / "out")

    common = {"score": 1, "is_held_out": True, "experiment": "unet", "data_kind": "scan"}
    rows = [{"rank": 1, "case": case, "stands_out": case == SHIFTED, **common} for case in CASES]
    write_table(rows, tmp_path / "check_labels/suspects.csv", "suspects")
    export_suspects(results=tmp_path, out_folder=tmp_path / "out")

    files = sorted(tmp_path.glob("out/**/*.seg.nrrd"))
    assert files == [tmp_path / f"out/{reader}/{SHIFTED}.seg.nrrd" for reader in ("ann", "bob")]
    for path in files:
        original = Image.open(tmp_path / f"data/masks/{path.parent.name}/{SHIFTED}.png")
        assert (nrrd.read(str(path), index_order="C")[0].squeeze() == np.array(original)).all()


def test_a_suspect_stays_listed_until_its_mask_changes_or_is_called_right(
    tmp_path, monkeypatch, capsys
):
    study = trained_study(tmp_path)
    review = tmp_path / "data/quorum_review"
    remembered = tmp_path / "check_labels/remembered.csv"

    def run_again(**arguments):
        """Return the suspects with their causes, and the report."""
        make_data_set(tmp_path, kind="folder", root=tmp_path / "data")
        for name, place in PLACES.items():
            shutil.copy(tmp_path / name, made(tmp_path / place))
        arguments = {"out_remembered": remembered} | arguments
        table, pages = check_and_report(
            study,
            tmp_path,
            listed=tmp_path / "listed.parquet",
            review=tmp_path / "review.csv",
            **arguments,
        )
        suspects = table[table["stands_out"]]
        return dict(zip(suspects["case"], suspects["cause"].fillna(""), strict=True)), pages

    monkeypatch.setattr(WholeImageSegmenter, "segment", segment_what_is_bright)
    assert run_again()[0] == {SHIFTED: "shifted"}
    export_suspects(results=tmp_path, first=2)
    assert str(review) in capsys.readouterr().out
    rows = read_rows(review)
    assert rows.loc[0, ["case", "reader"]].tolist() == [SHIFTED, "bob"]
    assert rows["case"].nunique() == 2
    # Only the first one's prediction was stored.
    for case in set(rows["case"]):
        model = nrrd.read(str(review / f"scenes/{case}_model.seg.nrrd"), index_order="C")[0]
        assert (model[0] == np.array(Image.open(tmp_path / f"data/masks/ann/{case}.png"))).all()

    def find_nothing(checks, *_):
        """As after a model has learned the wrong mask."""
        return [
            Suspicion(each.index, 0, False, structure=name, reader=each.reader) for each in checks
        ]

    (name,) = read_table(tmp_path / "check_labels/suspects.csv", "suspects")["structure"].unique()
    monkeypatch.setattr("scripts.evaluate.check_labels.judge_masks", find_nothing)
    assert run_again(out_remembered=None)[0] == {SHIFTED: ""}, "its row is open"
    table = (review / "decisions.csv").rename(tmp_path / "decisions.csv")
    next_round = {"out_remembered": tmp_path / "round2.csv", "earlier_study": tmp_path}
    assert run_again(**next_round)[0] == {SHIFTED: "shifted"}

    table.rename(review / "decisions.csv")
    decide(review, SHIFTED, "right", "bob")
    assert run_again()[0] == {}
    decide(review, SHIFTED, "", "bob")
    edit_mask(review / f"bob/{SHIFTED}.seg.nrrd", lambda labels: np.roll(labels, -12, 2))
    suspects, pages = run_again()
    assert suspects == {}
    assert "1 mask corrected" in pages
    assert any("1 mask corrected" in line for line in outcome_lines(tmp_path))

    # A row without a digest is for the corrected mask, and not for the original that comes back.
    (review / "decisions.csv").write_text(f"case,decision\n{SHIFTED},right\n")
    assert run_again()[0] == {}
    (review / f"bob/{SHIFTED}.seg.nrrd").unlink()
    assert run_again()[0] == {SHIFTED: "shifted"}


def test_a_classifier_ranks_every_case_with_the_run_that_held_it_out(tmp_path):
    for number, case in enumerate(CASES):
        noise = np.random.default_rng(number).integers(0, 256, (32, 32), np.uint8)
        save(tmp_path / f"data/{('benign', 'malignant')[number % 2]}/{case}.png", noise)
    task = {"name": "classification", "label": "class"}
    settings = ONE_STEP | {"task": task, "network": {"name": "lenet"}}
    study = study_of(tmp_path / "data", train_model=settings)
    first = train_on_all(study, tmp_path)
    models = [tmp_path / f"fold{fold}.pt" for fold in (0, 1)]
    for fold, path in enumerate(models):
        replace(first, run=first.run.replace(fold=fold)).save(path)
    splits = read_table(tmp_path / "split_patients/splits.csv", "splits")
    splits = splits.sort_values("patient_id", key=lambda names: names.str[-2:])
    splits["part"] = np.repeat(["fold0", "fold1", "fold2", "test"], [4, 4, 2, 2])
    write_table(splits, tmp_path / "splits.csv", "splits")
    check_labels(
        models=models,
        splits=tmp_path / "splits.csv",
        shards=[tmp_path / "shard00.h5"],
        out_suspects=tmp_path / "suspects.csv",
        out_widths=tmp_path / "widths.csv",
    )
    suspects = read_table(tmp_path / "suspects.csv", "suspects")
    by_name = suspects.sort_values("case", key=lambda names: names.str[-2:])
    assert by_name["is_held_out"].tolist() == [True] * 8 + [False] * 2
    assert by_name["structure"].tolist() == ["benign", "malignant"] * 5
    assert not suspects["stands_out"].any()

    for num_suspects in (0, 2):
        table = suspects.assign(stands_out=suspects["rank"] <= num_suspects)
        write_table(table, tmp_path / "suspects.csv", "suspects")
        write_report(
            study=study.config,
            tables=[tmp_path / "suspects.csv", tmp_path / "widths.csv"],
            shards=[tmp_path / "shard00.h5"],
            out_report=tmp_path / "report",
            config=ReportConfig(),
        )
        page = "index.html" if num_suspects else "data.html"
        assert "The labels of 10 " in (tmp_path / "report" / page).read_text()
        front_page = (tmp_path / "report/index.html").read_text()
        assert ("Labels to check" in front_page) == bool(num_suspects)


def test_an_untrained_model_names_no_cause_a_broken_one_stops_nothing_and_no_test_case_is_read(
    tmp_path, monkeypatch
):
    study = trained_study(tmp_path)
    read, array = set(), SampleSet.array

    def record(self, name, index, *box):
        read.add(self.sample_id[index])
        return array(self, name, index, *box)

    with monkeypatch.context() as patch:
        patch.setattr(SampleSet, "array", record)
        suspects, _ = check_and_report(study, tmp_path)
    assert read & set(CASES) == set(CASES) - {IN_TEST_SET}
    assert suspects["cause"].isna().all()
    assert suspects.loc[suspects["stands_out"], "case"].tolist() == [SHIFTED], "it is too dark"

    check_masks(
        shards=[tmp_path / "shard00.h5"],
        splits=tmp_path / "split_patients/splits.csv",
        out_faults=tmp_path / "faults.csv",
        out_disagreements=tmp_path / "disagreements.csv",
    )
    suspects, pages = check_and_report(study, tmp_path, faults=tmp_path / "faults.csv")
    named = suspects.dropna(subset="cause")[["case", "cause", "reader"]]
    assert named.to_numpy().tolist() == [[SHIFTED, "far_from_readers", "bob"]], "it needs no model"
    assert "has a Dice of at most 0.14" in pages

    def fail(*_):
        raise InputError("the network's output is NaN", "a probability", "train again")

    monkeypatch.setattr(WholeImageSegmenter, "segment", fail)
    suspects, pages = check_and_report(study, tmp_path)
    assert suspects.empty
    assert "Labels to check" not in pages
    assert not any("labels to check" in line for line in outcome_lines(tmp_path))
