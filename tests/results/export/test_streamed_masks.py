"""Masks of a downloaded collection are exported after its images are deleted."""

import shutil
from types import SimpleNamespace

import numpy as np
import pytest
import SimpleITK as sitk
from export_inputs import EXPERIMENT, ROTATED, phantom_results
from prediction_factory import write_predicted_masks
from shard_factory import make_consensus

from quorum.cli import export_masks as command
from quorum.core.tables import read_table
from quorum.data.datasets.lung_tumours import LungTumoursSource
from quorum.data.samples.grid import to_grid
from quorum.data.samples.sample import Sample
from quorum.data.samples.shard_writer import ShardWriter
from quorum.data.samples.shards import open_shards
from quorum.images.label_map import LabelMap
from quorum.images.scans import scans_of


@pytest.mark.slow
def test_masks_return_to_their_place_in_a_deleted_series(tmp_path, monkeypatch):
    import highdicom

    results = phantom_results(tmp_path)
    shutil.rmtree(tmp_path / "images")
    cubes = open_shards(results / "make_samples/shard00.h5")
    (uid,) = cubes.columns["series_uid"][cubes.patient_id == ROTATED]
    slices = read_table(results / "check_images/shard00.parquet", "series_slices")
    (scan,) = scans_of(slices[slices["series_uid"] == uid], "")
    reference = np.zeros((1, *scan.geometry.shape), np.uint8)
    reference[0, 2:8, 100:180, 300:340] = 1
    sample = Sample(
        uid,
        ROTATED,
        reference,
        masks=LabelMap.from_readers(reference),
        num_readers=1,
        geometry=scan.geometry,
    )
    shard = results / "make_samples/shard00.h5"
    spacing_mm = (2.5, 2.8, 2.8)
    with ShardWriter(shard, spacing_mm=spacing_mm, structures=["nodule"]) as writer:
        writer.add(to_grid(sample, spacing_mm))
    make_consensus([shard])
    samples = open_shards(shard)
    path = results / f"predict_samples/{EXPERIMENT}/fold0_seed0.h5"
    masks = [samples.readers(0)]
    write_predicted_masks(path, samples, masks, experiment=EXPERIMENT, offsets_mm=(0.0,))
    streamed = SimpleNamespace(source=LungTumoursSource(kind="lung_tumours"))
    monkeypatch.setattr(command, "read_description", lambda _: streamed)

    def export(name, **flags):
        out = tmp_path / name
        command.export_masks(experiment=EXPERIMENT, results=results, out_folder=out, **flags)
        return [next((out / part).iterdir()) for part in ("prediction", "consensus")]

    for file in export("nifti"):
        exported = sitk.GetArrayFromImage(sitk.ReadImage(file))
        assert (exported != reference[0]).sum() < 0.02 * reference.sum()
    for file in export("dicom", format="dicom"):
        frames = highdicom.seg.segread(file).pixel_array
        assert (frames != reference[0, 2:8]).sum() < 0.02 * reference.sum()
    for file in export("samples", grid="cube"):
        np.testing.assert_array_equal(sitk.GetArrayFromImage(sitk.ReadImage(file)), masks[0][0])
