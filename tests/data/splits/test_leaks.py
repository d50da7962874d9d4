"""No run trains on a duplicate of an image that it is scored on."""

import pandas as pd
import pytest
import sample_steps
from labelled_folders import ORGAN, SLICE, photo, save
from sample_steps import make_data_set

from quorum.core.tables import read_table, write_table
from quorum.data.splits.leaks import read_run_splits
from quorum.data.splits.split import samples_of

# By patient, the part and the image. The test image is also b's, and d and e share theirs.
CASES = {
    "a": ("test", 0),
    "b": ("fold1", 0),
    "c": ("fold0", 1),
    "d": ("fold0", 2),
    "e": ("fold1", 2),
    "f": ("fold1", 3),
}


def check(folder, settings):
    for name, (_, seed) in CASES.items():
        save(folder / f"data/images/{name}.png", photo(seed))
        save(folder / f"data/masks/{name}.png", ORGAN[SLICE])
    (folder / "data/quorum.yaml").write_text(settings)
    parts = [part for part, _ in CASES.values()]
    table = pd.DataFrame({"patient_id": list(CASES), "part": parts, "site": None, "num_samples": 1})
    splits = folder / "splits.csv"
    write_table(table, splits, "splits")
    samples, out = make_data_set(
        folder / "out", split_table=splits, kind="folder", root=folder / "data"
    )
    return samples, splits, out / "duplicates.csv"


@pytest.mark.parametrize(("fold", "trained", "scored"), [(0, "f", "cd"), (1, "c", "bef")])
def test_the_training_copies_are_left_out_and_nobody_moves(tmp_path, fold, trained, scored):
    samples, splits, duplicates = check(tmp_path, "")

    def patients(fold, *parts):
        indices = samples_of(samples, read_run_splits(splits, duplicates, fold), parts)
        return "".join(samples.patient_id[indices])

    assert patients(fold, f"fold{1 - fold}") == trained
    assert patients(fold, f"fold{fold}") == scored
    assert patients(fold, "test") == "a"
    # The final model is only scored on the test set.
    assert patients(2, "fold0", "fold1") == "cdef"


def test_a_folder_can_ask_to_keep_them_and_its_statement_says_so(tmp_path, monkeypatch):
    list_data_set = sample_steps.list_data_set

    def list_and_remove_the_settings(*args, **source):
        list_data_set(*args, **source)
        (tmp_path / "data/quorum.yaml").unlink()

    monkeypatch.setattr(sample_steps, "list_data_set", list_and_remove_the_settings)
    _, splits, duplicates = check(tmp_path, "joins_copies: false")
    assert read_run_splits(splits, duplicates, 0).equals(read_table(splits, "splits"))
