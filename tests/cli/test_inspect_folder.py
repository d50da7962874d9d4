"""`quorum inspect` shows a folder's structures, and its unusual cases first."""

import html
import tracemalloc
from collections import Counter
from pathlib import Path

import nibabel
import numpy as np
from failing_disk import assert_survives_failing_writes
from labelled_folders import CORE, LABELS, ORGAN, ct, made, photo, save_labelled, save_pairs
from PIL import Image, ImageFile

from quorum.cli.inspect_folder import inspect_folder
from quorum.core.output_folders import fill_folder


def test_the_page_has_counts_sizes_and_the_odd_cases_first(tmp_path, capsys):
    save_pairs(tmp_path / "data", [*[ORGAN] * 5, LABELS, CORE, ORGAN[1:]])
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "out", max_cases=2)
    page = (tmp_path / "out/index.html").read_text().replace("\n", "")
    assert "<td>label 2</td><td>1</td><td>6</td><td>0</td><td>0.126</td>" in page
    assert "<td>c7</td><td>other size</td>" in page
    assert max(page.index("<b>c5</b>"), page.index("<b>c6</b>")) < page.index("<b>c0</b>")
    assert page.count("<svg") == 4 * 3
    assert "structures: label 1, label 2" in capsys.readouterr().out


def remarks_on(images, folder):
    """Return the page for some images."""
    save_pairs(folder / "data", [ORGAN] * len(images), images.__getitem__)
    inspect_folder(folder=folder / "data", out_folder=folder / "out", threads=1)
    return (folder / "out/index.html").read_text()


def test_an_mr_image_is_unusual_by_what_scaling_leaves_but_not_by_its_scale(tmp_path, capsys):
    images = [ct(seed).astype(np.float32) + 1100 for seed in range(12)]
    images[0] *= 1000
    images[1] /= 10
    images[2][4, 4, 4] = 1e6
    images[3] = np.float32(1000) * (images[3] > 230)
    page = remarks_on(images, tmp_path)
    assert "unusual cases: 2\n" in capsys.readouterr().out
    assert max(page.index("<b>c2</b>"), page.index("<b>c3</b>")) < page.index("<b>c0</b>")
    assert "relative to that of most of its voxels" in page
    assert "few grey levels" in page


def test_a_ct_is_unusual_by_its_range(tmp_path, capsys):
    images = [ct(seed) * (1 if seed else 10) for seed in range(8)]
    assert "range of values: " in remarks_on(images, tmp_path)
    assert "unusual cases: 1\n" in capsys.readouterr().out


def test_itks_warnings_stay_in_the_log(tmp_path, capfd):
    """As in ACDC, the sform lacks the spacing."""
    for name, array in {"images": ct(0), "masks": np.uint8(ORGAN)}.items():
        image = nibabel.Nifti1Image(array.T, np.eye(4))
        image.header.set_zooms((1.5, 1.5, 5))
        nibabel.save(image, made(tmp_path / "data" / name / "c.nii"))
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "out")
    assert "sform" not in "".join(capfd.readouterr())
    assert "unexpected scales in sform" in (tmp_path / "out/log.txt").read_text()


def test_after_failing_writes_a_repeated_command_gives_the_usual_result(tmp_path):
    out = tmp_path / "out"
    save_pairs(tmp_path / "in", [ORGAN])
    assert_survives_failing_writes(
        lambda: inspect_folder(folder=tmp_path / "in", out_folder=out, threads=1), out
    )


def test_outputs_among_the_data_are_skipped_but_the_files_beside_them_are_not(tmp_path, capsys):
    save_pairs(tmp_path / "in", [ORGAN] * 2)
    with fill_folder(tmp_path / "in/images") as staging:
        save_pairs(staging, [ORGAN])
    inspect_folder(folder=tmp_path / "in", out_folder=tmp_path / "out", threads=1)
    assert "cases: 2" in capsys.readouterr().out
    assert "images/masks" not in (tmp_path / "out/files.csv").read_text()


def test_the_page_has_every_warning_of_the_console(tmp_path, capsys):
    save_labelled(tmp_path / "in", {"class": "abbb"}, image=lambda number: photo(number % 2))
    inspect_folder(folder=tmp_path / "in", out_folder=tmp_path / "out", threads=1)
    lines = capsys.readouterr().out.splitlines()
    warnings = [line.removeprefix("warning: ") for line in lines if line.startswith("warning: ")]
    page = html.unescape((tmp_path / "out/index.html").read_text())
    assert warnings
    assert all(warning in page for warning in warnings)


def test_each_mask_is_decoded_once_and_each_image_twice(tmp_path, monkeypatch):
    for number in range(3):
        Image.fromarray(photo(number)).save(made(tmp_path / f"data/images/p{number}.png"))
        for shift, reader in enumerate(("ann", "bob")):
            mask = np.zeros(photo(number).shape[:2], np.uint8)
            mask[2 + number : 12 + shift, 3:12] = 255
            Image.fromarray(mask).save(made(tmp_path / f"data/masks_{reader}/p{number}.png"))
    decodings = Counter()
    load = ImageFile.ImageFile.load

    def counted(image):
        if image.tile:
            decodings[Path(image.fp.name).parent.name] += 1
        return load(image)

    monkeypatch.setattr(ImageFile.ImageFile, "load", counted)
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "out", threads=1)
    assert decodings == {"images": 2 * 3, "masks_ann": 3, "masks_bob": 3}


def test_a_large_image_needs_few_bytes_per_pixel(tmp_path, monkeypatch):
    side = 1500
    monkeypatch.setattr("quorum.core.arrays._VALUES_PER_STRIP", 30 * side)
    mask = np.zeros((side, side), np.uint8)
    mask[100:-100, 100:-100] = 255
    image = Image.fromarray(photo(0)).convert("L").resize((side, side))
    image.save(made(tmp_path / "data/images/a.png"))
    Image.fromarray(mask).save(made(tmp_path / "data/masks/a.png"))
    # The first run also imports libraries and compiles templates.
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "first")
    tracemalloc.start()
    inspect_folder(folder=tmp_path / "data", out_folder=tmp_path / "out")
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak_bytes / side**2 < 16
