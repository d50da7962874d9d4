"""A round of corrections without a model: what is exported, and what the folder then means."""

import json
import shutil
from xml.etree import ElementTree

import nrrd
import numpy as np
import pytest
from failing_disk import assert_survives_failing_writes
from labelled_folders import (
    LABELS,
    LESION,
    ORGAN,
    SLICE,
    ct,
    declare,
    photo,
    save,
    save_labelled,
    save_pairs,
    save_segments,
)
from pet_ct import Examination, write_pet_ct
from reviews import decide, edit_mask, read_rows
from sample_steps import list_data_set

from quorum.cases.label_digests import masks_digest
from quorum.cases.loading import load_case
from quorum.cli.export_suspects import export_suspects
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.listing import read_listing
from quorum.images.mask import Mask

NAMES = "structures: {organ: 1, lesion: 2}\n"


class Project:
    """A data folder, and the results of list_samples."""

    def __init__(self, tmp_path, layout):
        self.root, self.results = tmp_path / "data", tmp_path / "results"
        self.review = self.root / "quorum_review"
        layout(self.root)
        self.list_samples()

    def list_samples(self):
        folder = self.results / "list_samples"
        list_data_set(folder, None, kind="folder", root=self.root)
        (folder / "listed.parquet").replace(folder / "samples.parquet")
        return read_listing(folder / "samples.parquet")

    def export(self, *cases, **flags):
        export_suspects(results=self.results, cases=cases, **flags)

    def state(self):
        return FolderSource(kind="folder", root=str(self.root)).data_set

    def states(self):
        return {(each.case, each.state) for each in self.state().review}

    def masks(self):
        """Return each mask's voxels, by case, reader and structure."""
        return {
            (case.name, reader, structure): np.argwhere(mask.to_array()).tolist()
            for case in self.state().cases
            for structure, drawn in load_case(case, self.root).masks.by_structure.items()
            for reader, mask in drawn.items()
        }

    def originals(self):
        files = (path for path in self.root.rglob("*") if self.review not in path.parents)
        return {path: path.read_bytes() for path in files if path.is_file()}


def label_maps(root, settings=NAMES, labels=LABELS):
    save_pairs(root, [labels] * 3)
    (root / "quorum.yaml").write_text(settings)


def pictures(root):
    for number, name in enumerate(["benign (3)", "Müller+1", "c2"]):
        save(root / f"images/{name}.png", np.stack([photo(number + k) for k in range(3)], -1))
        save(root / f"masks/{name}.png", np.where(ORGAN[SLICE], 0, 255).astype(np.uint8))
    (root / "quorum.yaml").write_text("structures: {organ: 0}\nbackground: 255\n")


def nnunet(root):
    declare(root, {"organ": 1, "lesion": 2})
    for number in range(3):
        save(root / f"imagesTr/c{number}_0000.nii.gz", ct(number))
        save(root / f"labelsTr/c{number}.nii.gz", LABELS)


def readers(root):
    for number in range(3):
        save(root / f"images/c{number}.nii.gz", ct(number))
        for shift, reader in enumerate(["ann", "bob"]):
            for name, mask in {"organ": ORGAN, "lesion": LESION}.items():
                save(root / f"{reader}/c{number}/{name}.nii.gz", np.roll(mask, shift, 1))
    (root / "quorum.yaml").write_text(
        "images: images/{case}.nii.gz\nmasks: '{reader}/{case}/{structure}.nii.gz'\n"
    )


def outlines(root):
    for number in range(3):
        save(root / f"c{number}.png", photo(number))
        shape = {"label": "organ", "shape_type": "polygon"}
        shape["points"] = [[3, 4], [16, 4], [17, 19], [3, 18]]
        size = {"imageHeight": 36, "imageWidth": 40, "imagePath": f"c{number}.png"}
        (root / f"c{number}.json").write_text(json.dumps({"shapes": [shape], **size}))


def instances(root):
    label_maps(root, "instances: true\n")


def seg_on_pet(root):
    write_pet_ct(root)
    (root / "quorum.yaml").write_text("channels: [CT, PET]\n")


def rtstruct(root):
    for number in range(2):
        examination = Examination(root, number)
        examination.write_series("CT")
        examination.write_rtstruct("CT")


def erase_left(labels):
    """Erase the first two columns that have a label."""
    first = np.flatnonzero(labels.any(axis=(0, 1)))[0]
    return labels * (np.arange(labels.shape[2]) >= first + 2)


def files_of(scene):
    nodes = ElementTree.parse(scene).findall("*[@fileName]")
    return [(scene.parent / node.get("fileName")).resolve() for node in nodes]


@pytest.mark.parametrize(
    "layout", [label_maps, pictures, nnunet, readers, outlines, instances, seg_on_pet, rtstruct]
)
def test_a_saved_correction_replaces_one_mask_until_it_is_deleted(tmp_path, layout):
    project = Project(tmp_path, layout)
    before, originals, listed = project.masks(), project.originals(), project.list_samples()
    project.export(*(sample.sample_id for sample in listed))
    assert project.list_samples() == listed, "a copy is no correction"

    scene = min(project.review.glob("scenes/*.mrml"))
    *images, mask = files_of(scene)
    assert images
    assert all(path.is_file() for path in images)
    node = ElementTree.parse(scene).find("Segmentation")
    assert f"{node.get('name')}.seg.nrrd" == mask.name, "Slicer would rename it"
    assert mask.name.isascii(), "Slicer would drop the other letters"
    edit_mask(mask, lambda labels: labels)
    assert not project.states(), "nor is one that was only saved again"

    edit_mask(mask, erase_left)
    after = project.masks()
    (changed,) = (key for key in before if before[key] != after[key])
    first_column = min(x for *_, x in before[changed])
    assert after[changed] == [voxel for voxel in before[changed] if voxel[2] >= first_column + 2]
    assert project.states() == {(changed[0], "corrected")}
    pairs = zip(listed, project.list_samples(), strict=True)
    assert sum(old != new for old, new in pairs) == 1, "only its own shard is made again"

    project.export(listed[-1].sample_id)
    project.export(*(sample.sample_id for sample in listed))
    assert project.masks() == after
    mask.unlink()
    assert project.masks() == before
    assert project.originals() == originals


def test_segments_count_by_their_names_and_a_removed_one_is_empty(tmp_path):
    project = Project(tmp_path, label_maps)
    project.export("c0", "c1")
    cropped = LABELS[1:6, 4:28, 3:31]
    swapped = {"Lesion": (0, 1), "organ": (0, 2), "Segment_3": (0, 7)}
    save_segments(project.review / "c0.seg.nrrd", [cropped], swapped, origin=(3, 4, 1))
    save_segments(project.review / "c1.seg.nrrd", [5 * ORGAN], {"organ": (0, 5)})
    sizes = {(case, name): len(voxels) for (case, _, name), voxels in project.masks().items()}
    assert [sizes[f"c{k}", "organ"] for k in range(3)] == [LESION.sum(), ORGAN.sum(), ORGAN.sum()]
    assert [sizes[f"c{k}", "lesion"] for k in range(3)] == [ORGAN.sum(), 0, LESION.sum()]


@pytest.mark.parametrize(
    ("name", "spoil", "message"),
    [
        ("c0.seg.nrrd", lambda path: path.write_bytes(path.read_bytes()[:-20]), "can't be used"),
        ("c0.seg.nrrd", lambda path: save_segments(path, [ORGAN], {"liver": (0, 1)}), "liver"),
        ("c0.seg.nrrd", lambda path: save_segments(path, [ORGAN], {}), "no segments"),
        (
            "c0.seg.nrrd",
            lambda path: save_segments(path, [ORGAN], {"organ": (0, 1)}, origin=(90, 0, 0)),
            "outside",
        ),
        ("Segmentation.seg.nrrd", lambda path: save_segments(path, [ORGAN], {}), "wouldn't count"),
        ("c0.nii.gz", lambda path: save(path, LABELS), "wouldn't count"),
        ("decisions.ods", lambda path: path.write_text("x"), "wouldn't count"),
    ],
)
def test_work_that_cannot_count_stops_the_run(tmp_path, name, spoil, message):
    project = Project(tmp_path, label_maps)
    project.export("c0")
    spoil(project.review / name)
    with pytest.raises(InputError, match=message) as error:
        project.state()
    assert name in error.value.what


def test_a_copy_never_hides_a_change_of_its_original(tmp_path):
    project = Project(tmp_path, label_maps)
    project.export("c0", "c1", "c2")
    edit_mask(project.review / "c1.seg.nrrd", lambda labels: labels)
    edit_mask(project.review / "c2.seg.nrrd", erase_left)
    save_pairs(project.root, [np.roll(LABELS, 2, 1)] * 3)
    assert project.states() == {("c2", "corrected")}
    assert (
        "count instead, such as c2.seg.nrrd" in project.state().explanation.documents["quorum.yaml"]
    )


def test_ignored_voxels_are_a_segment_and_fewer_structures_can_be_selected(tmp_path):
    unsure = LABELS.copy()
    unsure[7] = 9
    project = Project(tmp_path, lambda root: label_maps(root, NAMES + "ignore: 9\n", unsure))
    project.export("c0")
    edit_mask(project.review / "c0.seg.nrrd", erase_left)
    ignored = load_case(project.state().cases[0], project.root).masks.ignored
    assert (ignored == erase_left(unsure == 9)).all()

    (project.root / "quorum.yaml").write_text("structures: {organ: 1}\nbackground: [0, 2, 9]\n")
    assert project.states() == {("c0", "corrected")}
    (project.root / "quorum.yaml").write_text("structures: {liver: 1, lesion: 2}\nignore: 9\n")
    with pytest.raises(InputError, match="organ is none of"):
        project.state()


def test_a_decision_belongs_to_the_mask_as_it_was_seen(tmp_path):
    project = Project(tmp_path, label_maps)
    project.export("c0", "c1")
    decide(project.review, "c0", "Leave out")
    decide(project.review, "c1", "right")
    assert project.states() == {("c0", "left out"), ("c1", "right")}
    assert [sample.sample_id for sample in project.list_samples()] == ["c1", "c2"]
    assert "left out in the review" in (project.results / "list_samples/left_out.csv").read_text()

    (project.root / "masks/c1.nii.gz").unlink()
    save(project.root / "masks/c1.nii", LABELS.astype(np.int16))
    project.export("c0")
    assert project.states() == {("c0", "left out"), ("c1", "right")}
    edit_mask(project.review / "c0.seg.nrrd", erase_left)
    save(project.root / "masks/c1.nii", np.roll(LABELS, 1, 2))
    assert project.states() == {("c0", "corrected"), ("c0", "outdated"), ("c1", "outdated")}
    assert len(project.state().cases) == 3


def test_one_readers_mask_or_the_whole_case_is_left_out(tmp_path):
    project = Project(tmp_path, readers)
    project.export("c0", "c1", "c2")
    decide(project.review, "c0", "leave out", "bob")
    decide(project.review, "c1", "leave out case", "bob")
    for reader in ("ann", "bob"):
        decide(project.review, "c2", "leave out", reader)
    assert {key[:2] for key in project.masks()} == {("c0", "ann")}
    assert {case.name for case in project.state().excluded} == {"c1", "c2"}


def test_a_class_can_be_decided_on(tmp_path):
    project = Project(tmp_path, lambda root: save_labelled(root, {"class": "abab"}))
    project.export("c0")
    decide(project.review, "c0", "leave out")
    assert project.states() == {("c0", "left out")}
    save_labelled(project.root, {"class": "bbab"})
    assert project.states() == {("c0", "outdated")}


def test_the_scans_of_cubes_are_corrected_under_their_joined_structure(tmp_path):
    root, folder = tmp_path / "data", tmp_path / "results/list_samples"
    for number in range(2):
        save(root / f"images/c{number}.nii.gz", ct(number))
        for name, mask in {"lesion_1": ORGAN, "lesion_2": LESION}.items():
            save(root / f"masks/c{number}/{name}.nii.gz", mask)
    (root / "quorum.yaml").write_text(
        "images: images/{case}.nii.gz\nmasks: masks/{case}/{structure}.nii.gz\ninstances: false\n"
    )
    source = {"kind": "folder", "root": str(root), "cubes": {}}
    list_data_set(folder, (1, 1, 1), **source)
    (folder / "listed.parquet").rename(folder / "samples.parquet")
    export_suspects(results=folder.parent, cases=["c0", "c1_lesion2"])
    edit_mask(root / "quorum_review/c0.seg.nrrd", lambda labels: labels * ORGAN)
    decide(root / "quorum_review", "c1", "leave out")
    list_data_set(folder, (1, 1, 1), **source)
    assert [each.sample_id for each in read_listing(folder / "listed.parquet")] == ["c0_lesion1"]


def test_the_table_stays_as_its_owner_saved_it(tmp_path):
    project = Project(tmp_path, label_maps)
    project.review.mkdir()
    own = 'My review\r\nDecision;who;Case;mask;note\r\nexclude;Jörg;C-002;;"a; b"\r\n'
    (project.review / "decisions.csv").write_text(own, encoding="utf-16", newline="")
    for _ in range(2):
        project.export("c0")
    *kept, added = (project.review / "decisions.csv").read_text("utf-8-sig").splitlines()
    assert kept == own.splitlines()
    assert added.startswith(";;c0;m")
    assert project.states() == {("c2", "left out")}


def test_a_workbook_counts_too(tmp_path):
    project = Project(tmp_path, label_maps)
    project.export("c0")
    rows = read_rows(project.review).assign(decision="leave out")
    rows.to_excel(project.review / "decisions.xlsx", index=False)
    assert project.states() == {("c0", "left out")}


@pytest.mark.parametrize(
    ("rows", "message"),
    [
        ("c0,,wrong", "line 2 has the unknown decision 'wrong'"),
        ("c0,,right\nc7,,leave out", "line 3 names the case 'c7'"),
        ("c0,eve,leave out", "line 2 names the reader 'eve'"),
        (",,right", "line 2 has a decision, but no case"),
        ("c0,,right\nc0,,leave out", "line 2 says `right`, but .* line 3"),
    ],
)
def test_an_unclear_decision_is_named_by_its_line(tmp_path, rows, message):
    project = Project(tmp_path, label_maps)
    project.review.mkdir()
    (project.review / "decisions.csv").write_text(f"case,reader,decision\n{rows}\n")
    with pytest.raises(InputError, match=message):
        project.state()


def test_another_folder_counts_once_it_is_named_and_is_then_watched(tmp_path, capsys):
    project = Project(tmp_path, label_maps)
    out = tmp_path / "elsewhere"
    project.export("c0", out_folder=out)
    edit_mask(out / "c0.seg.nrrd", erase_left)
    assert not project.states()
    line = capsys.readouterr().out.splitlines()[-1].split("`")[1]
    (project.root / "quorum.yaml").write_text(NAMES + line)
    assert project.states() == {("c0", "corrected")}

    watched = FolderSource(kind="folder", root=str(project.root)).watched_folders()
    before = content_digest(watched)
    decide(out, "c0", "right")
    assert content_digest(watched) != before
    shutil.rmtree(out)
    with pytest.raises(InputError, match="doesn't exist"):
        project.state()


def test_no_folder_of_the_data_becomes_a_review_folder(tmp_path):
    project = Project(tmp_path, label_maps)
    before = project.masks()
    with pytest.raises(InputError, match="holds files of your data folder"):
        project.export("c0", out_folder=project.root / "masks")
    project.export("c0", out_folder=project.root / "to_correct")
    edit_mask(project.root / "to_correct/c0.seg.nrrd", erase_left)
    assert project.masks() == before
    assert (nrrd.read(str(project.root / "to_correct/c0.seg.nrrd"))[0] > 0).any()


def test_a_full_disk_loses_nothing(tmp_path):
    project = Project(tmp_path, label_maps)
    assert_survives_failing_writes(lambda: project.export("c0"), project.review)


def test_the_digest_in_users_tables_never_changes():
    masks = [("organ", Mask.of(ORGAN)), ("lesion", Mask.of(LESION))]
    assert masks_digest(masks) == "m288ae62055"
