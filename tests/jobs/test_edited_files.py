"""What a user edits among a study's results survives every way in which Snakemake replaces it."""

import os
from pathlib import Path

import pytest
from substitute_steps import substitute_steps
from workflow_copy import failed_logs, snakemake

from quorum.core.files import write_text
from quorum.core.output_folders import atomic_folder
from quorum.jobs.edited_files import EDITED, keep_edits, report_edits

DRAFT = Path("write_cards", "methods.md")


def copies(results: Path) -> list[str]:
    """Return the texts in a study's folder of edited files."""
    return sorted(path.read_text() for path in (results / EDITED).rglob("*") if path.is_file())


def test_each_version_of_an_edited_draft_is_copied_once(tmp_path, capsys):
    draft = tmp_path / DRAFT
    write_text(draft, "[Authors: approval]")
    outputs = {draft: draft.stat().st_mtime}
    keep_edits(tmp_path, outputs)
    assert not (tmp_path / EDITED).exists()

    for text, offset_s in [("newer", 1), ("newer", 1), ("moved back", -60)]:
        draft.write_text(text)
        os.utime(draft, (0, outputs[draft] + offset_s))
        report_edits(keep_edits(tmp_path, outputs), were_remade=False)
    assert copies(tmp_path) == ["moved back", "newer"]
    assert capsys.readouterr().err.count(str(DRAFT)) == 2


def test_without_records_only_what_differs_from_the_new_output_is_kept(tmp_path):
    draft, table = tmp_path / DRAFT, tmp_path / "list_runs/runs.csv"
    write_text(draft, "edited")
    write_text(table, "as written")
    made = keep_edits(tmp_path, {draft: None, table: None})
    write_text(draft, "[Authors: approval]")
    report_edits(made, were_remade=True)
    assert copies(tmp_path) == ["edited"]


def test_of_a_folder_only_the_corrected_and_added_files_are_copied(tmp_path):
    preview = tmp_path / "preview_masks"
    with atomic_folder(preview) as staging:
        for name in ("a.nii.gz", "b.nii.gz"):
            write_text(staging / "masks" / name, "predicted")
    (preview / "masks/b.nii.gz").write_text("corrected")
    (preview / "notes.docx").write_text("notes")
    keep_edits(tmp_path, {preview: None})
    assert copies(tmp_path) == ["corrected", "notes"]
    assert any(tmp_path.glob(f"{EDITED}/preview_masks/masks/b.*.nii.gz"))


def test_the_copy_of_a_private_table_is_private_and_stays_in_its_study(tmp_path):
    study = tmp_path / "studies" / "inner"
    table = study / "list_samples" / "names.csv"
    write_text(table, "Jane Doe")
    table.chmod(0o600)
    (study / "source.json").touch()
    for results in (tmp_path, study):
        keep_edits(results, {table: None})
    (copy,) = tmp_path.rglob("names.*.csv")
    assert copy.is_relative_to(study)
    assert copy.stat().st_mode & 0o777 == 0o600


@pytest.mark.slow
def test_snakemake_replaces_no_edit_without_a_copy(project):
    substitute_steps(project)
    summary = "results/list_samples/quorum.yaml"

    def run(*flags):
        result = snakemake(project, summary, "--cores", "1", *flags)
        assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)

    run()
    run("--force")
    (project / summary).write_text("edited")
    run("--force", "--dry-run")
    assert copies(project / "results") == []
    for flags in ("--force --no-hooks", "--force --touch", "--delete-all-output"):
        (project / summary).write_text(flags)
        run(*flags.split())
        assert flags in copies(project / "results")
    assert not (project / summary).exists()
    assert len(copies(project / "results")) == 3
