"""Papers that download files and train, from a local server to their results."""

import hashlib
from pathlib import Path

import numpy as np
import pytest
from publisher import kohl_images, serve_folder, write_medmnist, write_png_archive
from workflow_copy import (
    ON_SIMULATED_GPU,
    change,
    failed_logs,
    snakemake,
)

from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.results.papers.paper import Paper
from scripts.evaluate.reproduce_papers import reproduce_papers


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
    write_medmnist(published, "nodulemnist3d", images_per_part=2)
    (file,) = published.glob("*.npz")
    arrays = dict(np.load(file))
    arrays["test_images"][1] = arrays["test_images"][0]
    np.savez(file, **arrays)
    md5 = hashlib.md5(file.read_bytes()).hexdigest()
    path = project / "workflow/extensions/medmnist/config/papers/yang2023_nodule.yaml"
    paper = load_yaml(path)
    protocol = {"networks": paper["protocol"]["networks"][:1], "num_epochs": 1, "seeds": [0]}
    change(path, {"protocol": protocol, "figures": paper["figures"][:2]})
    with serve_folder(published) as url:
        use_local_server(path, url, {"md5": md5})
        ours = run_to_page(project, path)
    # The test set has one image twice, with either class. So any model is right exactly once.
    assert ours["ResNet-18, 3D: accuracy"] == 0.5


@pytest.mark.slow
def test_the_probabilistic_unet_runs_from_its_download_to_its_figures(project, tmp_path_factory):
    """With the whole network, for one step of one crop."""
    published = tmp_path_factory.mktemp("published")
    for part in ("train", "val", "test"):
        write_png_archive(published / f"{part}.tar.gz", kohl_images(part, num_patients=1))
    path = project / "workflow/extensions/lidc_papers/config/papers/kohl2019.yaml"
    change(path, {"protocol": {"num_steps": 1, "batch_size": 1}})
    with serve_folder(published) as url:
        use_local_server(path, url, {"sha256": "unknown"})
        ours = run_to_page(project, path)
    # The one test patient has two crops. An untrained network only allows checks of ranges.
    assert (ours["test images"], ours["test patients"]) == (2, 1)
    assert 0 <= ours["Hungarian-matched IoU"] <= 1
    assert 0 < ours["GED²"] <= 2
    assert "not verified" in (project / "results/logs/download_files/kohl2019.log").read_text()
