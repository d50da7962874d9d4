"""`quorum compare` on instances and boxes, with known answers."""

import re
from functools import partial

import numpy as np
import pandas as pd
import pytest
from labelled_folders import save
from PIL import Image
from simulated_counts import SimulatedReaders

import quorum
from quorum.agreement.lesion_scores.instances import InstanceScorer
from quorum.agreement.objects import CaseObjects
from quorum.cli import main
from quorum.core.errors import InputError
from quorum.core.tables import make_table, write_table
from quorum.images.geometry import Geometry
from quorum.images.instances import Instance, PredictedObject
from quorum.images.legend import Legend, Structure
from quorum.images.mask import Mask
from quorum.inference.coco import coco_image, write_coco
from quorum.inference.objects import OBJECTS_TABLE, object_row

SHAPE = (32, 64)


def write_png(path, values):
    path.parent.mkdir(parents=True, exist_ok=True)
    Image.fromarray(values).save(path)


def numbered(spans: dict[int, tuple[int, int]]) -> np.ndarray:
    """Return an instance map of bars, which are ten pixels high, from their columns by number."""
    numbers = np.zeros(SHAPE, np.uint8)
    for number, (start, stop) in spans.items():
        numbers[5:15, start:stop] = number
    return numbers


def bar(start, stop, structure):
    box = (slice(0, 1), slice(5, 15), slice(start, stop))
    return Instance(Mask.filled((1, *SHAPE), box), structure)


def test_touching_instances_are_matched_however_readers_number_them(tmp_path):
    maps = {
        "readers/ann": {1: (0, 10), 2: (10, 20), 3: (30, 40), 4: (50, 51)},
        "readers/bob": {3: (0, 10), 1: (10, 18), 2: (30, 34)},
        "model": {1: (0, 20)},
    }
    for name, spans in maps.items():
        for case in ("p1", "p2"):
            write_png(tmp_path / name / f"{case}.png", numbered(spans))
    result = quorum.compare(
        tmp_path / "readers",
        tmp_path / "out",
        models={"net": tmp_path / "model"},
        description={"instances": True},
        num_pictures=1,
    )
    pairs = result.objects.dropna(subset="reader_b").set_index(["reader_a", "reader_b"])
    columns = ["num_objects_a", "num_objects_b", "num_matched", "f1", "mean_iou"]
    assert pairs.loc[("ann", "bob"), columns].tolist() == pytest.approx([8, 6, 6, 6 / 7, 2.2 / 3])
    assert pairs.loc[("ann", "bob"), "panoptic_quality"] == pytest.approx(1.8 / 3.5)
    assert pairs.loc[("net", "ann"), "num_matched"] == 2, "a merger finds only one of two"
    assert result.structures["dice"].item() == pytest.approx(2 * 22 / 53)
    tests = result.fifth_reader.set_index("endpoint")[["model", "reader"]]
    assert tests.loc["f1"].tolist() == pytest.approx([(2 / 5 + 2 / 4) / 2, 6 / 7])
    assert tests.loc["count"].tolist() == pytest.approx([(6 / 5 + 4 / 4) / 2, 2 / 7])
    assert result.lesions.empty
    assert "F1 with single readers" in (tmp_path / "out" / "index.html").read_text()
    consensus = np.asarray(Image.open(tmp_path / "out" / "consensus" / "instances" / "p1.png"))
    assert len({*consensus[10, [5, 15, 35, 50]]} - {0}) == 4


@pytest.mark.parametrize("label", [1, 255])
def test_the_objects_of_a_binary_mask_are_its_connected_components(tmp_path, label):
    cells = numbered({1: (0, 30), 2: (35, 37), 3: (50, 52)})
    split = numbered({1: (0, 30), 2: (35, 37)}).clip(0, 1)
    for case in ("p1", "p2"):
        write_png(tmp_path / "readers/ann" / f"{case}.png", cells.clip(0, 1) * label)
        write_png(tmp_path / "plain" / f"{case}.png", split * label)
    # Among numbered masks, a single number is one object, even in two parts.
    write_png(tmp_path / "readers/bob/p1.png", cells)
    write_png(tmp_path / "readers/bob/p2.png", split)
    description = {"instances": True, "masks": "{reader}/{case}.png"}
    models = {"plain": tmp_path / "plain"}
    pairs = quorum.compare(
        tmp_path / "readers", models=models, description=description
    ).object_pairs
    counts = pairs.set_index(["case", "reader_a", "reader_b"])[["num_objects_a", "num_objects_b"]]
    assert counts.loc["p1", "ann", "bob"].tolist() == [3, 3]
    assert counts.loc["p2", "ann", "bob"].tolist() == [3, 1]
    assert counts.loc["p2", "plain", "ann"].tolist() == [2, 3]


@pytest.mark.parametrize(("min_iou", "num_matched"), [(0.1, 3), (0.5, 2), (0.7, 1)])
def test_the_overlap_that_makes_a_match_can_be_chosen(min_iou, num_matched):
    ann = [bar(0, 10, "red"), bar(20, 30, "red"), bar(40, 50, "red")]
    bob = [bar(0, 9, "red"), bar(20, 26, "red"), bar(40, 42, "red")]
    (row,) = CaseObjects({"ann": ann, "bob": bob}, {}, min_iou=min_iou).pair_rows("red")
    assert row["num_matched"] == num_matched
    grid = Geometry.regular((1, *SHAPE), (1, 1, 1))
    objects = [PredictedObject(each.mask, "red", 0.5) for each in bob]
    for kind in ("instances", "boxes"):
        scorer = InstanceScorer({"ann": ann}, kind, ["red"], grid, min_iou=min_iou)
        assert scorer.count(scorer.match(objects))[0]["num_found"] == num_matched


def test_models_of_objects_get_their_verdicts(tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.agreement.fifth_reader.power.STUDY_SIZES", (20,))
    # Each reader misses another one of eight objects.
    kept = {"readers/ann": range(7), "readers/bob": range(1, 8), "good": range(1, 8)}
    for number, (name, starts) in enumerate((kept | {"poor": range(2, 6)}).items()):
        for case in range(20):
            mask = np.zeros(SHAPE, np.uint8)
            for start in starts:
                mask[2 : 8 + case + number, 8 * start : 8 * start + 5] = 255
            write_png(tmp_path / name / f"p{case}.png", mask)
    models = {name: tmp_path / name for name in ("good", "poor")}
    result = quorum.compare(tmp_path / "readers", models=models, description={"instances": True})
    verdicts = result.fifth_reader.groupby("name")["verdict"].first().to_dict()
    assert verdicts == {"good": "not_inferior", "poor": "inferior"}


@pytest.mark.parametrize("num_patients", [20, 200])
@pytest.mark.parametrize("endpoint", ["f1", "count"])
def test_a_model_of_objects_rarely_passes_at_the_margin(endpoint, num_patients):
    readers = SimulatedReaders(mean_objects=20, sensitivity_loss=0.1, num_cases=500)
    coverage, false_passes = readers.check_intervals(endpoint, num_patients, num_studies=300)
    assert coverage > 0.93
    assert false_passes < 0.045


def test_an_object_with_two_classes_is_unmatched_in_both():
    red, white = bar(0, 10, "red"), bar(0, 11, "white")
    readers = {"ann": [red, bar(20, 30, "red")], "bob": [white, bar(21, 30, "red")]}
    objects = CaseObjects(readers, models={})
    rows = pd.DataFrame(row for name in ("red", "white", "blue") for row in objects.pair_rows(name))
    assert rows["num_matched"].tolist() == [1, 0, 0]
    assert rows["num_other_class"].tolist() == [1, 1, 0]
    assert rows["f1"].tolist() == pytest.approx([2 / 3, 0, np.nan], nan_ok=True)
    assert objects.unmatched() == {red, white}


def write_boxes(folder, columns_by_reader):
    """Write twelve images, and a table in which each reader has the same boxes in all of them."""
    rows = []
    for number in range(12):
        image = np.random.default_rng(number).integers(0, 255, SHAPE, np.uint8)
        write_png(folder / "images" / f"p{number}.png", image)
        for reader, boxes in columns_by_reader.items():
            rows += [(f"p{number}.png", reader, name, x0, 5, x1, 15) for x0, x1, name in boxes]
    columns = ["image", "reader", "class", "xmin", "ymin", "xmax", "ymax"]
    pd.DataFrame(rows, columns=columns).to_csv(folder / "boxes.csv", index=False)


def predicted(start, stop, structure, **fields):
    return PredictedObject(bar(start, stop, structure).mask, structure, confidence=0.5, **fields)


def test_boxes_are_only_scored_as_boxes_and_the_dropped_ones_do_not_count(tmp_path, capsys):
    ann = [(2, 12, "red"), (8, 18, "red"), (30, 50, "white")]
    write_boxes(tmp_path / "readers", {"ann": ann, "bob": [(2, 12, "red"), (30, 46, "white")]})
    legend = Legend(structures=(Structure("red"), Structure("white")), object_kind="boxes")
    objects = [predicted(2, 12, "red"), predicted(30, 50, "white")]
    objects.append(predicted(52, 60, "red", is_dropped=True))
    images = [coco_image(f"p{number}.png", (1, *SHAPE), objects, legend) for number in range(12)]
    write_coco(tmp_path / "model" / "coco.json", images)

    out = tmp_path / "out"
    flags = ["--model", f"net={tmp_path / 'model'}", "--num-pictures", "1"]
    main(["compare", str(tmp_path / "readers"), "--out-folder", str(out), *flags])
    pairs = pd.read_csv(out / "objects.csv").set_index(["structure", "reader_a", "reader_b"])
    assert pairs.loc[("red", "ann", "bob"), "f1_low"] < 2 / 3
    assert pairs["f1"].to_dict()["red", "ann", "bob"] == pytest.approx(2 / 3)
    assert pairs["f1"].to_dict()["red", "net", "bob"] == 1
    assert pairs["mean_iou"].to_dict()["white", "ann", "bob"] == pytest.approx(0.8)
    console = capsys.readouterr().out
    assert "F1 with single readers" in console
    assert not (out / "consensus").exists()
    shown = [path for path in out.iterdir() if path.suffix in (".csv", ".html", ".md")]
    for text in [console, *(path.read_text() for path in shown)]:
        assert not re.search("dice|volume", text, re.IGNORECASE)


def test_a_model_has_missed_the_classes_and_images_that_its_table_lacks(tmp_path):
    write_boxes(tmp_path / "readers", {"ann": [(2, 12, "red"), (30, 50, "white")]})
    model = tmp_path / "model"
    model.mkdir()
    table = "image,class,xmin,ymin,xmax,ymax\np0.png,red,2,5,12,15\n"
    (model / "boxes.csv").write_text(table)

    def counts():
        pairs = quorum.compare(tmp_path / "readers", models={"net": model}).object_pairs
        return pairs.groupby("structure")[["num_matched", "num_objects_b"]].sum().T.to_dict("list")

    assert counts() == {"red": [1, 12], "white": [0, 12]}
    (model / "quorum.yaml").write_text("missing: not_drawn")
    assert counts() == {"red": [1, 1], "white": [0, 1]}
    (model / "other_model.csv").write_text(table)
    with pytest.raises(InputError, match="boxes of a single model"):
        counts()


def write_prediction(folder, objects_by_image, classes):
    """Write the tables of `quorum predict`."""
    rows = []
    for name, objects in objects_by_image.items():
        for each in objects:
            grid = Geometry.regular(each.mask.shape, (1, 1, 1))
            image = np.zeros((1, *grid.shape))
            rows.append(object_row(each, name, image, grid, units=[""], has_spacing=False))
    write_table(make_table(rows, OBJECTS_TABLE), folder / "objects.csv", OBJECTS_TABLE)
    rows = [
        {"image": name, "structure": structure, "is_dropped": False}
        for name in objects_by_image
        for structure in classes
    ]
    write_table(rows, folder / "structures.csv", "segmented_images")


def test_predicted_boxes_in_volumes_are_read_from_their_table(tmp_path):
    shape = (6, 16, 24)
    table = ["image,xmin,ymin,zmin,xmax,ymax,zmax"]
    for number, name in enumerate(["found", "negative", "unread"]):
        noise = np.random.default_rng(number).integers(0, 255, shape, np.uint8)
        save(tmp_path / f"readers/images/{name}.nii.gz", noise)
        table.append(f"{name}.nii.gz,12,4,1,20,9,3")
    (tmp_path / "readers/boxes.csv").write_text("\n".join(table))
    box = Mask.filled(shape, [slice(1, 3), slice(4, 9), slice(12, 20)])
    kept, dropped = (
        PredictedObject(box, "nodule", 0.5, is_dropped) for is_dropped in (False, True)
    )
    write_prediction(tmp_path / "model", {"found": [kept], "negative": [dropped]}, ["nodule"])

    pairs = quorum.compare(tmp_path / "readers", models={"net": tmp_path / "model"}).object_pairs
    assert pairs.set_index("case")["summed_iou"].to_dict() == {"found": 1, "negative": 0}


def test_the_classes_of_predicted_instances_come_from_their_table(tmp_path):
    for name, spans in {"red": {1: (0, 10), 2: (10, 20)}, "white": {1: (30, 40)}}.items():
        write_png(tmp_path / "readers" / "ann" / "p1" / f"{name}.png", numbered(spans))
    model = tmp_path / "model"
    write_png(model / "instances" / "p1.png", numbered({1: (30, 40), 2: (0, 10), 3: (10, 20)}))
    description = {"instances": True, "masks": "{reader}/{case}/{structure}.png"}
    compare = partial(quorum.compare, tmp_path / "readers", description=description)
    with pytest.raises(InputError, match="classes"):
        compare(models={"net": model})

    write_png(model / "instances" / "p1.png", numbered({2: (0, 10), 3: (10, 20)}))
    objects = [predicted(0, 10, "red", number=number) for number in (2, 3)]
    write_prediction(model, {"p1": objects}, ["red"])
    pairs = compare(models={"net": model}).object_pairs
    assert pairs[["num_matched", "f1"]].to_numpy().tolist() == [[2, 1], [0, 0]]
