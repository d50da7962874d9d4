"""Studies and papers that download files and train, from a local server to their results."""

from pathlib import Path

import pytest
from publisher import kohl_pictures, serve_folder, write_medmnist, write_png_archive
from workflow_copy import (
    FEW_STEPS,
    ON_SIMULATED_GPU,
    assert_trained_on_gpu,
    change,
    failed_logs,
    snakemake,
)

from quorum.config.evaluation import ExplanationConfig
from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.datasets.medmnist.sets import SETS
from quorum.papers.paper import Paper
from quorum.steps.reproduce_papers import reproduce_papers


def use_local_server(paper_path: Path, url: str, checksum: dict[str, str]) -> None:
    """Change a paper's file to download from another server, and to expect this checksum."""
    downloads = load_yaml(paper_path)["files"]["downloads"]
    for download in downloads:
        file_name = download["url"].rpartition("/")[2]
        download |= {"url": f"{url}/{file_name}", **checksum}
    change(paper_path, {"files": {"downloads": downloads}})


def run_to_page(project: Path, paper_path: Path) -> dict[str, float]:
    """Run one paper by its rules, write its page, and return our value of each figure."""
    measurements = f"results/run_paper/{paper_path.stem}.csv"
    result = snakemake(project, "--cores", "1", measurements, **ON_SIMULATED_GPU)
    assert result.returncode == 0, result.stdout + failed_logs(project)
    reproduce_papers(
        papers=[paper_path],
        measurements=[project / measurements],
        published=[],
        out_results=project / "results.csv",
        out_caveats=project / "caveats.csv",
        out_page=project / "index.html",
    )
    questions = set(read_table(project / "caveats.csv", "paper_caveats")["question"])
    assert questions == {caveat.question for caveat in Paper.read(paper_path).caveats}
    assert not list(project.glob("results/.checkpoints/**/*.pt"))
    figures = read_table(project / "results.csv", "paper_figures")
    return dict(zip(figures["figure"], figures["ours"], strict=True))


@pytest.mark.slow
def test_nodulemnist3d_runs_from_its_download_to_its_figures(project, tmp_path_factory):
    """With the first network alone, for one epoch."""
    published = tmp_path_factory.mktemp("published")
    md5 = write_medmnist(published, "nodulemnist3d", images_per_part=2)
    path = project / "config/papers/yang2023_nodule.yaml"
    paper = load_yaml(path)
    protocol = {"networks": paper["protocol"]["networks"][:1], "num_epochs": 1, "seeds": [0]}
    change(path, {"protocol": protocol, "figures": paper["figures"][:2]})
    with serve_folder(published) as url:
        use_local_server(path, url, {"md5": md5})
        ours = run_to_page(project, path)
    # Two test images allow no other values.
    assert {ours["ResNet-18, 3D: AUC"], ours["ResNet-18, 3D: accuracy"]} <= {0, 0.5, 1}


@pytest.mark.slow
def test_the_probabilistic_unet_runs_from_its_download_to_its_figures(project, tmp_path_factory):
    """With the whole network, for one step of one crop."""
    published = tmp_path_factory.mktemp("published")
    for part in ("train", "val", "test"):
        write_png_archive(published / f"{part}.tar.gz", kohl_pictures(part, num_patients=1))
    path = project / "config/papers/kohl2019.yaml"
    change(path, {"protocol": {"num_steps": 1, "batch_size": 1}})
    with serve_folder(published) as url:
        use_local_server(path, url, {"sha256": "unknown"})
        ours = run_to_page(project, path)
    # The one test patient has two crops. An untrained network only allows checks of ranges.
    assert (ours["test images"], ours["test patients"]) == (2, 1)
    assert 0 <= ours["Hungarian-matched IoU"] <= 1
    assert 0 < ours["GED²"] <= 2
    assert "not verified" in (project / "results/logs/fetch_paper_files/kohl2019.log").read_text()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("study", "class_name", "heat_maps"),
    [
        ("medmnist_retina", "grade 4", []),
        ("medmnist_skin", "melanoma", []),
        ("medmnist_ultrasound", "malignant", []),
        ("medmnist_xray", "pneumonia", ExplanationConfig().methods),
    ],
    ids=["retina", "skin", "ultrasound", "xray"],
)
def test_a_study_on_medmnist_runs_from_its_download_to_its_report(
    study, class_name, heat_maps, project, tmp_path_factory
):
    """With generated images of the set's size, colours and classes, for a few steps."""
    config = project / "config/studies" / f"{study}.yaml"
    set_name = load_yaml(config)["source"]["set"]
    published = tmp_path_factory.mktemp("published")
    images_per_part = 35
    md5 = write_medmnist(published, set_name, images_per_part)
    # The project's copy is made to expect the checksum of the generated file.
    sets = project / "scripts/quorum/datasets/medmnist/sets.py"
    sets.write_text(sets.read_text().replace(SETS[set_name].md5, md5))
    change(project / "config/experiments/classification/classes.yaml", FEW_STEPS)
    change(config, {"explain_predictions": {"methods": list(heat_maps)}})
    with serve_folder(published) as url:
        change(config, {"source": {"endpoint": url}})
        flags = ("--cores", "2", "--configfile", config)
        result = snakemake(project, *flags, QUORUM_REAL_DATA="", **ON_SIMULATED_GPU)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)

    results = project / "results/studies" / study
    assert_trained_on_gpu(results)
    splits = read_table(results / "split_patients/splits.csv", "splits")
    # The test set is the published one; each of its images counts as a patient.
    locked = set(splits.loc[splits["part"] == "test", "patient_id"])
    assert locked == {f"test{number:06d}" for number in range(images_per_part)}
    assert class_name in "".join(page.read_text() for page in results.glob("write_report/*.html"))
    assert (results / "explain_predictions/classes/fold0_seed0.h5").is_file() == bool(heat_maps)
