"""What a large folder needs: shards, requests, and work that doesn't grow faster than its images.

tests/bench/bench_real_size.py runs such studies.
"""

import shutil
import tracemalloc
from collections import Counter
from threading import Event
from types import SimpleNamespace
from unittest import mock

import numpy as np
import pytest
from PIL import Image
from scipy.special import expit

from quorum.core import content_digests, provenance, saved_listings
from quorum.core.files import sha256_file, write_text
from quorum.data.samples.expected_size import DataSetSize
from quorum.inference.diagnostic_measures import score_table, summarize
from quorum.jobs import profiles
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.estimate import measure_sizes
from quorum.jobs.inputs.resources import JobResources
from quorum.learning.tasks.classification.linear_models import fit_calibrated
from scripts.filter.list_samples import list_samples

UNET = SimpleNamespace(experiment="unet")


@pytest.fixture(autouse=True)
def empty_working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def study_of(folder, size_gb):
    """Return the study of ten sparse files, which can't be read as images."""
    for role, size_bytes in (("images", size_gb * 10**8), ("masks", 1000)):
        (folder / role).mkdir(parents=True)
        for case in range(10):
            with (folder / role / f"case{case}.nii").open("wb") as file:
                file.truncate(size_bytes)
    return SnakemakeCall.build([], data=folder).load_study()


def peak_bytes_of_probe(num_images):
    """Fit a linear probe of two findings, and compute its scores with their intervals."""
    rng = np.random.default_rng(0)
    labels = rng.integers(2, size=(num_images, 2))
    features = rng.standard_normal((num_images, 8), np.float32)
    patients = np.arange(num_images) // 3
    tracemalloc.start()
    try:
        probabilities = expit(fit_calibrated(features, labels, patients % 4, 2, penalty=100)[1])
        names = list(map(str, range(num_images)))
        scores = score_table(names, ["a", "b"], labels, probabilities, probabilities > 0.5)
        scores = scores.assign(patient_id=patients[scores.index], fold=0, seed=0)
        summarize(scores.reset_index(drop=True), resamples=20, seed=0, is_exclusive=False)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def test_four_times_the_images_take_at_most_five_times_the_memory():
    peak_bytes_of_probe(100)  # for the imports
    assert peak_bytes_of_probe(8000) < 5 * peak_bytes_of_probe(2000)


@pytest.mark.parametrize(("size_gb", "num_shards"), [(27, 16), (130, 128), (2000, 128)])
def test_shards_time_and_disk_follow_a_folder_before_it_is_read(tmp_path, size_gb, num_shards):
    study = study_of(tmp_path / "scans", size_gb)
    assert study.config.plan_shards.num_shards == num_shards
    # Reading took up to 2.4 minutes per GB.
    assert JobResources(study, None, 1).listing_minutes(UNET) > 1.5 * 2.4 * size_gb
    assert measure_sizes(study, Counter()).peak_disk_gb == pytest.approx(size_gb)


def test_requests_follow_the_listed_images_as_far_as_the_partition_allows(tmp_path, monkeypatch):
    study = study_of(tmp_path / "scans", 27)
    size = DataSetSize(num_samples=60_000, num_structures=30, total_sample_vox=10**10)
    write_text(study.config.results / "list_samples" / "size.json", size.model_dump_json())
    resources = JobResources(study, None, 1)
    assert resources.for_samples(1000, kb_per_image=10)(UNET, 1) == 2200
    assert measure_sizes(study, Counter()).peak_disk_gb == pytest.approx(20.6)

    partitions = {"cpu": SimpleNamespace(name="cpu", max_runtime_min=90)}
    monkeypatch.setattr(profiles, "read_partitions", lambda: partitions)
    site = profiles.ClusterSite.parse(["slurm_partition=cpu"])
    runtime = site.runtime(20, resources.minutes("fold", ms_per_image=100))
    assert [runtime(UNET, attempt, "any_rule") for attempt in (1, 2)] == [60, 90]


def test_a_job_does_not_list_the_folder_again(tmp_path, monkeypatch):
    study = study_of(tmp_path / "scans", 27)
    size = study.config.source.folder_size()
    shutil.rmtree(tmp_path / "scans" / "images")
    monkeypatch.setattr(saved_listings, "IN_JOB", Event())
    saved_listings.IN_JOB.set()
    in_job = SnakemakeCall.build([], data=tmp_path / "scans").load_study()
    assert in_job.config.to_dict() == study.config.to_dict()
    assert in_job.config.source.folder_size() == size


def test_jobs_hash_a_shard_again_only_if_it_has_changed(tmp_path, monkeypatch):
    def job(shard):
        return provenance.current_provenance()["input_sha256"]["shard:shard00.h5"]

    job.__module__ = "scripts.samples.accept_samples"
    hashing = mock.Mock(side_effect=sha256_file)
    monkeypatch.setattr(content_digests, "sha256_file", hashing)
    monkeypatch.setattr(content_digests, "_TIME_RESOLUTION_S", -1)
    shard = tmp_path / "shard00.h5"
    for version in (1, 2):
        shard.write_bytes(bytes(version << 20))
        assert {provenance.step(job)(shard) for _ in range(3)} == {sha256_file(shard)}
        assert hashing.call_count == version


def test_findings_count_for_the_requests_and_not_their_combinations(tmp_path):
    folder = tmp_path / "xrays"
    folder.mkdir()
    lines = ["Image Index,Finding Labels"]
    for number, findings in enumerate(2 * ["Mass", "Edema", "Mass|Edema"]):
        pixels = np.random.default_rng(number).integers(256, size=(32, 32), dtype=np.uint8)
        Image.fromarray(pixels).save(folder / f"x{number}.png")
        lines.append(f"x{number}.png,{findings}")
    write_text(folder / "labels.csv", "\n".join(lines))
    config = SnakemakeCall.build([], data=folder).load_study().config
    list_samples(
        source=config.source,
        config=config.make_samples,
        out_samples=tmp_path / "samples.parquet",
        out_dropped=tmp_path / "dropped.csv",
        out_description=tmp_path / "description.json",
        out_names=tmp_path / "names.csv",
        out_data_size=tmp_path / "size.json",
    )
    size = DataSetSize.read_if_known(tmp_path / "size.json")
    assert (size.num_samples, size.num_classes, size.total_file_vox) == (6, 2, 6 * 32 * 32)
