"""`quorum compare` on instances and boxes, with known answers."""

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import quorum
from quorum.agreement.objects import CaseObjects
from quorum.images.instances import Instance
from quorum.images.mask import Mask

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
    assert result.fifth_reader.empty
    assert result.lesions.empty
    assert "no fifth-reader verdict" in (tmp_path / "out" / "index.html").read_text()
    consensus = np.asarray(Image.open(tmp_path / "out" / "consensus" / "instances" / "p1.png"))
    assert len({*consensus[10, [5, 15, 35, 50]]} - {0}) == 4


def test_an_object_with_two_classes_is_unmatched_in_both():
    red, white = bar(0, 10, "red"), bar(0, 11, "white")
    readers = {"ann": [red, bar(20, 30, "red")], "bob": [white, bar(21, 30, "red")]}
    objects = CaseObjects(readers, models={})
    rows = pd.DataFrame(row for name in ("red", "white", "blue") for row in objects.pair_rows(name))
    assert rows["num_matched"].tolist() == [1, 0, 0]
    assert rows["num_other_class"].tolist() == [1, 1, 0]
    assert rows["f1"].tolist() == pytest.approx([2 / 3, 0, np.nan], nan_ok=True)
    assert objects.unmatched() == {red, white}
