"""Each kind of DICOM becomes the right cases, in training and in prediction."""

import re
import shutil
from dataclasses import replace

import highdicom
import numpy as np
import pydicom
import pytest
import SimpleITK as sitk
from image_folders import write
from labelled_folders import describe, made
from labelled_folders import save as save_mask
from pydicom import uid
from scanner_files import (
    AXIAL,
    CT,
    DX,
    LOOP,
    MR,
    SHAPE,
    STEP_MM,
    US,
    blob,
    examination,
    item,
    save,
    save_enhanced,
    save_rtstruct,
    save_seg,
    save_slices,
    series,
    showing,
)

import quorum
from quorum.cases.reading import grid_scan, open_scans, read_channels, read_masks
from quorum.cases.writing import MaskWriter, NewMask
from quorum.core.errors import Dropped, InputError
from quorum.data.datasets.folder import FolderSource
from quorum.folders.added_reader import add_reader
from quorum.folders.description import describe_folder
from quorum.folders.file_table import to_csv
from quorum.folders.summary import summarize
from quorum.images.image_files import read_image
from quorum.images.legend import SUV, Channel, Legend
from quorum.inference.description import ModelDescription, SegmenterDescription
from quorum.inference.listing import list_images
from quorum.inference.preparation import read_checked_image

LEVELS = (1000, 2000, 3000)
"""The lowest value of each volume, by which it is recognised."""
MASKS = (blob(7), blob(4), blob(5))
GE = (0x43, "GEMS_PARM_01", 0x39, "IS")
# The elements of the volume t on its slice k, and the name of the second volume.
DIMENSIONS = {
    "temporal position": (lambda t, _: {"TemporalPositionIdentifier": t + 1}, "phase 2"),
    "GE's trigger time": (lambda t, _: {"TriggerTime": 60_000 * t}, "phase 2"),
    "acquisition time": (lambda t, k: {"AcquisitionTime": f"10{t:02}{k:02}"}, "phase 2"),
    "only numbers": (lambda *_: {}, "phase 2"),
    "a heart rate per slice": (lambda t, k: {"TriggerTime": t * (200 + 25 * k)}, "cardiac phase 2"),
    "echo": (lambda t, _: {"EchoTime": 5 + 3 * t}, "echo 2"),
    "b-value": (lambda t, _: {"DiffusionBValue": 800 * t}, "b800"),
    "Siemens": (
        lambda t, _: {"private": [(0x19, "SIEMENS MR HEADER", 0x0C, "IS", 800 * t)]},
        "b800",
    ),
    "Siemens, anonymised": (lambda t, _: {"SequenceName": f"*ep_b{800 * t}t"}, "b800"),
    "GE": (lambda t, _: {"private": [(*GE, [10**9 + 800 * t, 8, 0, 0])]}, "b800"),
    "Philips": (
        lambda t, _: {"private": [(0x2001, "Philips Imaging DD 001", 3, "FL", 800.0 * t)]},
        "b800",
    ),
    "Dixon": (lambda t, _: {"ImageType": ["DERIVED", "PRIMARY", ["W", "F", "IP"][t]]}, "fat"),
}
CINE = DIMENSIONS["a heart rate per slice"][0]
DWI = DIMENSIONS["b-value"][0]


def write_volumes(root, number, elements, folder=lambda _: "mr", **tags) -> list[list]:
    """Write a series of three volumes, and return the slices of each."""
    tags = series(number, **tags)
    return [
        save_slices(
            root / f"p{number}" / folder(t),
            showing(MASKS[t], level, number),
            first=1 + SHAPE[0] * t,
            per_slice=lambda k, t=t: elements(t, k),
            **tags,
        )
        for t, level in enumerate(LEVELS)
    ]


def levels_in(cases, root) -> list[list[int]]:
    return [read_channels(case, root).values.min(axis=(1, 2, 3)).tolist() for case in cases]


def mask_of(case, root, reader="reader") -> np.ndarray:
    (by_reader,) = read_masks(case, root).by_structure.values()
    return by_reader[reader].to_array()


def model_of(legend, crop_vox=(4, 8, 8)) -> ModelDescription:
    return ModelDescription(
        name="model",
        num_runs=1,
        legend=legend,
        num_channels=len(legend.channels),
        image_unit="",
        spacing_zyx_mm=(1, 1, 1),
        crop_vox=crop_vox,
        clinical={},
    )


def offered_line(description) -> str:
    return "".join(re.findall("add `(channels: .*?)`", " ".join(summarize(description))))


def assert_survives_its_table(description):
    (description.root / "files.csv").write_text(to_csv(description.files.rows))
    again = describe_folder(description.root)
    assert [(case.name, case.images, case.masks) for case in again.cases] == [
        (case.name, case.images, case.masks) for case in description.cases
    ]
    (description.root / "files.csv").unlink()


def assert_segs_come_back(description, folder):
    """Write each case's mask as `predict` does, and read it as a model's."""
    root = description.root
    for case in description.cases:
        masks = read_masks(case, root)
        scan = grid_scan(case, open_scans(case, root))
        writer = MaskWriter(
            case.name, case.legend, masks.geometry, "SEG", scan, image_2d=case.dicom_2d
        )
        new = NewMask.of(case.legend.structures[0], masks.structures_of("reader")[0])
        writer.write_masks(folder, [new], "a test")
    for case in add_reader(description, "model", folder).cases:
        assert np.array_equal(mask_of(case, root, "model"), mask_of(case, root))


@pytest.mark.parametrize(("elements", "name"), DIMENSIONS.values(), ids=DIMENSIONS)
def test_a_seg_lies_on_the_volume_that_it_refers_to(tmp_path, elements, name):
    save_seg(tmp_path / "seg.dcm", write_volumes(tmp_path, 0, elements)[1], MASKS[1])
    description = describe(tmp_path)
    (case,) = description.cases
    assert case.images[0].endswith(f"#{name}")
    assert levels_in([case], tmp_path) == [[LEVELS[1]]]
    assert np.array_equal(mask_of(case, tmp_path), MASKS[1])
    assert not open_scans(case, tmp_path)[0].repairs

    # A model takes the same volume, or else every phase of the heartbeat.
    predicted = levels_in(list_images(tmp_path, model_of(description.legend)), tmp_path)
    assert predicted == ([[level] for level in LEVELS] if "cardiac" in name else [[LEVELS[1]]])


@pytest.mark.parametrize("kind", ["two SEGs", "two RTSTRUCTs", "one RTSTRUCT"])
def test_masks_of_two_phases_are_two_cases_of_one_patient(tmp_path, kind):
    root = tmp_path / "data"
    for number in range(2):
        drawn = list(zip(MASKS, write_volumes(root, number, CINE), strict=True))[:2]
        for t, (mask, slices) in enumerate(drawn):
            if kind == "two SEGs":
                save_seg(root / f"p{number}/{t}.dcm", slices, mask)
            elif kind == "two RTSTRUCTs":
                save_rtstruct(root / f"p{number}/{t}.dcm", [(mask, slices)])
        if kind == "one RTSTRUCT":
            save_rtstruct(root / f"p{number}/both.dcm", drawn)
    description = describe(root)
    assert description.readers == ("reader",)
    assert [case.patient for case in description.cases] == ["P0", "P0", "P1", "P1"]
    assert levels_in(description.cases, root) == [[1000], [2000]] * 2
    for case, mask in zip(description.cases, MASKS[:2] * 2, strict=True):
        assert np.array_equal(mask_of(case, root), mask)
    names = [case.name for case in list_images(root, model_of(description.legend))]
    assert names[:3] == [f"p0_mr_cardiac_phase_{number}" for number in (1, 2, 3)]
    assert_survives_its_table(description)
    assert_segs_come_back(description, tmp_path / "model")


def test_a_cine_may_have_a_series_per_slice_and_lack_a_file(tmp_path):
    def elements(t, k):
        return CINE(t, k) | {"SeriesInstanceUID": f"2.25.3{k}", "SeriesDescription": f"SAX_b{k}"}

    volumes = write_volumes(tmp_path, 0, elements)
    save_rtstruct(tmp_path / "contours.dcm", [(MASKS[2], volumes[2])])
    (tmp_path / "p0/mr/0008.dcm").unlink()
    (case,) = describe(tmp_path).cases
    values = read_channels(case, tmp_path).values[0]
    assert np.array_equal(values, showing(MASKS[2], LEVELS[2]))
    assert np.array_equal(mask_of(case, tmp_path), MASKS[2])


def test_the_volumes_of_one_enhanced_file(tmp_path):
    root = tmp_path / "data"
    groups = [{"FrameContentSequence": [item(TemporalPositionIndex=t + 1)]} for t in range(3)]
    volumes = [showing(mask, level) for mask, level in zip(MASKS, LEVELS, strict=True)]
    tags = series(0, SOPClassUID=uid.EnhancedMRImageStorage)
    file = save_enhanced(root / "mr.dcm", volumes, groups, **tags)
    for t in (0, 2):
        slices = save_slices(tmp_path / "unused", volumes[t], **tags | MR)
        seg = save_seg(root / f"{t}.dcm", slices, MASKS[t])
        index_of = {source.SOPInstanceUID: k for k, source in enumerate(slices)}
        for frame in seg.PerFrameFunctionalGroupsSequence:
            source = frame.DerivationImageSequence[0].SourceImageSequence[0]
            source.ReferencedFrameNumber = 3 * index_of[source.ReferencedSOPInstanceUID] + t + 1
            source.ReferencedSOPInstanceUID = file.SOPInstanceUID
        seg.save_as(root / f"{t}.dcm")
    description = describe(root)
    for case, t in zip(description.cases, (0, 2), strict=True):
        assert np.array_equal(read_channels(case, root).values[0], volumes[t])
        assert np.array_equal(mask_of(case, root), MASKS[t])
    assert levels_in(list_images(root / "mr.dcm", model_of(description.legend)), root) == [
        [1000],
        [2000],
        [3000],
    ]
    assert_survives_its_table(description)
    assert_segs_come_back(description, tmp_path / "model")


def test_a_mask_that_names_no_volume_waits_for_the_user(tmp_path):
    slices = write_volumes(tmp_path, 0, DWI)[1]
    for source in slices:
        source.SOPInstanceUID = uid.generate_uid()
    save_seg(tmp_path / "seg.dcm", slices, MASKS[1])
    (case,) = describe_folder(tmp_path).excluded
    assert case.dropped.reason == "unclear frames"
    (case,) = describe(tmp_path, channels=["b800"]).cases
    assert levels_in([case], tmp_path) == [[2000]]
    assert np.array_equal(mask_of(case, tmp_path), MASKS[1])


@pytest.mark.parametrize("folder", [lambda _: "mr", lambda t: f"v{t}"], ids=["together", "apart"])
def test_volumes_are_channels_wherever_their_files_lie(tmp_path, folder):
    for number in range(2):
        volumes = write_volumes(tmp_path, number, DWI, folder, SeriesDescription="DWI")
        save_seg(tmp_path / f"p{number}/seg.dcm", volumes[1], MASKS[1])
        t2 = series(number, SeriesDescription="T2")
        save_slices(tmp_path / f"p{number}/t2", showing(MASKS[0], 500), **t2)
    line = offered_line(describe_folder(tmp_path))
    assert {"b0", "b800", "b1600"} < set(re.findall(r"\w+", line))

    for channels, levels in (
        (["b800", "T2", "b0"], [2000, 500, 1000]),
        (["T2", "DWI"], [500, 2000]),
    ):
        description = describe(tmp_path, channels=channels)
        assert levels_in(description.cases, tmp_path) == [levels] * 2
        assert np.array_equal(mask_of(description.cases[0], tmp_path), MASKS[1])
        assert (
            levels_in(list_images(tmp_path, model_of(description.legend)), tmp_path) == [levels] * 2
        )


def test_a_pattern_may_split_a_series_into_channels(tmp_path):
    volumes = write_volumes(tmp_path, 0, lambda *_: {}, lambda t: f"v{t}")
    save_seg(tmp_path / "seg.dcm", volumes[2], MASKS[2])
    description = describe(tmp_path, images="{case}/{channel}/*.dcm")
    assert levels_in(description.cases, tmp_path) == [list(LEVELS)]


def test_a_series_without_a_models_volume_is_excluded(tmp_path):
    save_seg(tmp_path / "old/seg.dcm", write_volumes(tmp_path / "old", 0, DWI)[1], MASKS[1])
    write_volumes(tmp_path / "new", 1, lambda t, _: {"DiffusionBValue": 500 * t})
    (case,) = list_images(tmp_path / "new", model_of(describe(tmp_path / "old").legend))
    assert "b800 is needed, but the series has b0, b500, b1000" in case.dropped.detail


def write_companions(folder, tags):
    """Write what a scanner exports beside a CT, and the first two into its series."""
    flat = showing(MASKS[0][2], 0).astype(np.int16)
    capture = {"SOPClassUID": uid.SecondaryCaptureImageStorage}
    localizer = {
        "ImageType": ["ORIGINAL", "PRIMARY", "LOCALIZER"],
        "ImageOrientationPatient": [1, 0, 0, 0, 0, -1],
    }
    save_slices(folder / "CT", [flat], first=90, **tags | localizer)
    save(folder / "CT/0000.dcm", flat, **tags | capture)
    for name, own in {
        "topogram": localizer,
        "monitoring": {},
        "mip": {"SeriesDescription": "MIP"},
    }.items():
        own_series = tags | own | {"SeriesInstanceUID": uid.generate_uid()}
        save_slices(folder / name, [flat] * (3 if name == "mip" else 1), **own_series)
    for name, own in {
        "dose screen": capture | {"SeriesDescription": "Dose Report"},
        "screenshot": capture | {"Modality": "OT"},
        "dose": {"Modality": "RTDOSE", "SOPClassUID": uid.RTDoseStorage},
    }.items():
        save(folder / f"{name}.dcm", flat, **tags | own | {"SeriesInstanceUID": uid.generate_uid()})
    for modality, sop_class in (
        ("SR", uid.XRayRadiationDoseSRStorage),
        ("PR", uid.GrayscaleSoftcopyPresentationStateStorage),
    ):
        path = folder / f"CT/{modality}.dcm"
        file = save(path, flat, **tags | {"Modality": modality, "SOPClassUID": sop_class})
        del file.PixelData, file.Rows, file.Columns
        file.save_as(path)


def test_what_accompanies_a_scan_spoils_nothing(tmp_path):
    for number in range(4):
        folder = tmp_path / ["benign", "malignant"][number % 2] / f"p{number}"
        tags = series(number, CT)
        save_slices(folder / "CT", showing(MASKS[0], 10, number), **tags)
        save_slices(folder / "MR", showing(MASKS[0], 500, number), **series(number))
        write_companions(folder, tags)
    description = describe(tmp_path, channels=["CT", "MR"])
    assert levels_in(description.cases, tmp_path) == [[10, 500]] * 4
    assert not open_scans(description.cases[0], tmp_path)[0].repairs
    assert (
        levels_in(list_images(tmp_path, model_of(description.legend)), tmp_path) == [[10, 500]] * 4
    )

    for folder in tmp_path.glob("*/*/MR"):
        shutil.rmtree(folder)
    description = describe(tmp_path)
    assert len(description.cases) == 4
    assert not offered_line(description)


def test_a_folder_of_localizers_says_so(tmp_path):
    for number in range(4):
        tags = series(number, CT, ImageType=["ORIGINAL", "PRIMARY", "LOCALIZER"])
        save_slices(tmp_path / f"{'ab'[number % 2]}/p{number}", showing(MASKS[0][:1], 0), **tags)
    assert [case.dropped.reason for case in describe_folder(tmp_path).excluded] == ["localizer"] * 4


@pytest.mark.parametrize("kind", ["OCT", "tomosynthesis", "mosaic", "SPECT"])
def test_volumes_in_one_file(tmp_path, kind):
    volumes = [showing(MASKS[0], 100, number) for number in range(4)]
    layout = {"PixelSpacing": [2, 2], "SpacingBetweenSlices": STEP_MM}
    for number, volume in enumerate(volumes):
        path = tmp_path / f"{'ab'[number // 2]}/c{number}.dcm"
        if kind == "mosaic":
            tiles = np.pad(volume, [(0, 3), (0, 0), (0, 0)]).reshape(3, 3, *SHAPE[1:])
            save(
                path,
                tiles.swapaxes(1, 2).reshape(36, 48),
                ImageType=["ORIGINAL", "PRIMARY", "M", "MOSAIC"],
                ImagePositionPatient=[-32, -24, 0],
                ImageOrientationPatient=AXIAL,
                private=[(0x19, "SIEMENS MR HEADER", 0x0A, "US", SHAPE[0])],
                **series(number) | layout,
            )
        elif kind == "SPECT":
            detector = item(ImagePositionPatient=[0, 0, 0], ImageOrientationPatient=AXIAL)
            save(
                path,
                volume,
                ImageType=["ORIGINAL", "PRIMARY", "RECON TOMO", "EMISSION"],
                NumberOfFrames=len(volume),
                DetectorInformationSequence=[detector],
                **series(number, Modality="NM", SOPClassUID=uid.NuclearMedicineImageStorage)
                | layout,
            )
        else:
            modality, sop_class = {
                "OCT": ("OPT", uid.OphthalmicTomographyImageStorage),
                "tomosynthesis": ("MG", uid.BreastTomosynthesisImageStorage),
            }[kind]
            save_enhanced(
                path, [volume], [{}], **series(number, Modality=modality, SOPClassUID=sop_class)
            )
    for case, volume in zip(describe(tmp_path).cases, volumes, strict=True):
        image = read_channels(case, tmp_path)
        assert np.array_equal(image.values[0], volume)
        assert image.geometry.spacing_mm == (STEP_MM, 2, 2)
        assert np.allclose(image.geometry.index_to_lps((0, 0, 0)), 0)


@pytest.mark.parametrize(
    ("image", "mask"),
    [
        ("images/c{}.dcm", "masks/c{}.png"),
        ("images/IM{}", "masks/IM{}.png"),
        ("c{}.dcm", "c{}_mask.png"),
        ("p{}/image.dcm", "p{}/mask.png"),
        ("p{}/DICOM/IM1", "p{}/mask.png"),
    ],
)
@pytest.mark.parametrize("is_slice", [False, True])
def test_2d_images_with_mask_files_need_no_pattern(tmp_path, image, mask, is_slice):
    layout = {
        "ImagePositionPatient": [0, 0, 0],
        "ImageOrientationPatient": AXIAL,
        "PixelSpacing": [2, 2],
    }
    for number, drawn in enumerate(MASKS):
        tags = series(number) | layout if is_slice else examination(number) | DX
        save(tmp_path / image.format(number), showing(drawn[2], LEVELS[number]), **tags)
        save_mask(tmp_path / mask.format(number), drawn[2])
    description = describe(tmp_path)
    assert levels_in(description.cases, tmp_path) == [[level] for level in LEVELS]
    for case, drawn in zip(description.cases, MASKS, strict=True):
        assert np.array_equal(mask_of(case, tmp_path)[0], drawn[2])
    new = [case for case in list_images(tmp_path, model_of(description.legend)) if not case.dropped]
    assert levels_in(new, tmp_path) == [[level] for level in LEVELS]


@pytest.mark.parametrize("is_slice", [False, True])
def test_each_2d_image_of_a_series_gets_its_own_seg(tmp_path, is_slice):
    root = tmp_path / "data"
    tags = series(0) if is_slice else examination(0) | DX | {"SeriesInstanceUID": "2.25.5"}
    for number, mask in enumerate(MASKS):
        image = showing(mask[2], LEVELS[number])
        if is_slice:
            files = save_slices(root, [image], first=number + 1, TriggerTime=100 * number, **tags)
        else:
            files = [save(root / f"{number}.dcm", image, **tags)]
        save_seg(root / f"seg{number}.dcm", files, mask[2:3])
    description = describe(root)
    assert levels_in(description.cases, root) == [[level] for level in LEVELS]
    for case, mask in zip(description.cases, MASKS, strict=True):
        assert np.array_equal(mask_of(case, root), mask[2:3])
    assert_survives_its_table(description)
    assert_segs_come_back(description, tmp_path / "model")


def test_2d_images_with_segs_in_a_folder_per_class_train_both_models(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for number in range(4):
        folder = tmp_path / "data" / "ab"[number // 2]
        image = showing(MASKS[0][2], 10, number)
        file = save(folder / f"{number}.dcm", image, **examination(number) | US)
        save_seg(folder / f"{number}_seg.dcm", [file], MASKS[0][2:3])
    defaults = FolderSource(kind="folder", root=str(tmp_path / "data")).study_defaults()
    assert defaults["experiments"] == ["unet", "classes"]


def test_a_loop_is_classified_whole(tmp_path):
    loops = [showing(MASKS[0], 10, number).astype(np.uint8)[number:] for number in range(4)]
    for number, loop in enumerate(loops):
        path = tmp_path / f"{'ab'[number // 2]}/c{number}.dcm"
        save(path, loop, NumberOfFrames=len(loop), **examination(number) | LOOP)
    description = describe(tmp_path)
    assert description.legend.has_spacing is False
    for case, loop in zip(description.cases, loops, strict=True):
        assert np.array_equal(read_channels(case, tmp_path).values[0], loop)


def save_calibrated_loop(path, number):
    loop = showing(MASKS[0], 10, number).astype(np.uint8)
    tags = examination(number) | LOOP | {"SequenceOfUltrasoundRegions": [region(0.02)]}
    save(path, loop, NumberOfFrames=len(loop), **tags)


def test_a_classified_loop_has_a_pixel_size_and_needs_no_distance_between_its_frames(tmp_path):
    for number in range(4):
        save_calibrated_loop(tmp_path / f"{'ab'[number // 2]}/c{number}.dcm", number)
    description = describe(tmp_path)
    assert "spacing: 0.2 x 0.2 mm (the files' headers)" in summarize(description)

    model = model_of(description.legend).replace(spacing_zyx_mm=(1, 0.2, 0.2))
    (case,) = list_images(tmp_path / "a/c0.dcm", model)
    image = read_checked_image(case, tmp_path / "a", model)
    assert image.original.geometry.known_spacing_mm == (None, 0.2, 0.2)
    with pytest.raises(Dropped, match="no slice distance"):
        read_checked_image(
            case, tmp_path / "a", SegmenterDescription.model_construct(**vars(model))
        )


def test_a_loops_mask_has_no_volume_until_the_distance_of_its_frames_is_stated(tmp_path):
    for number in range(2):
        save_calibrated_loop(tmp_path / f"images/c{number}.dcm", number)
    # As a viewer saves it.
    mask = sitk.GetImageFromArray(MASKS[0].astype(np.uint8))
    mask.SetSpacing((0.2, 0.2, 1))
    sitk.WriteImage(mask, made(tmp_path / "masks/c0.nii.gz"))
    with pytest.raises(InputError, match=re.escape("spacing_mm: [Z, 0.2, 0.2]")):
        quorum.compare(tmp_path)
    (tmp_path / "quorum.yaml").write_text("spacing_mm: [0.5, 0.2, 0.2]")
    (row,) = quorum.compare(tmp_path).measurements.itertuples()
    in_mm3 = row.total_size * {"mm³": 1, "ml": 1000}[row.size_unit]
    assert in_mm3 == pytest.approx(MASKS[0].sum() * 0.5 * 0.2 * 0.2)


def test_a_loop_is_segmented_frame_by_frame(tmp_path):
    root = tmp_path / "data"
    loop = np.stack([showing(mask[2], level) for mask, level in zip(MASKS, LEVELS, strict=True)])
    file = save(root / "loop.dcm", loop, NumberOfFrames=3, **examination(0) | LOOP)
    # highdicom only takes a single frame of an image without a position.
    still = save(tmp_path / "still.dcm", loop[0], **examination(0) | US)
    still.SOPInstanceUID, still.SeriesInstanceUID = file.SOPInstanceUID, file.SeriesInstanceUID
    for t in (0, 2):
        seg = save_seg(root / f"seg{t}.dcm", [still], MASKS[t][2:3])
        derivation = seg.PerFrameFunctionalGroupsSequence[0].DerivationImageSequence[0]
        derivation.SourceImageSequence[0].ReferencedFrameNumber = t + 1
        seg.save_as(root / f"seg{t}.dcm")
    description = describe(root)
    assert [case.name for case in description.cases] == ["loop_frame_1", "loop_frame_3"]
    assert levels_in(description.cases, root) == [[1000], [3000]]
    assert np.array_equal(mask_of(description.cases[1], root), MASKS[2][2:3])
    for location in (root, root / "loop.dcm"):
        new = list_images(location, model_of(description.legend, crop_vox=(1, 8, 8)))
        assert [case.name for case in new] == [f"loop_frame_{number}" for number in (1, 2, 3)]
        assert levels_in(new, root) == [[level] for level in LEVELS]
    assert_survives_its_table(description)
    assert_segs_come_back(description, tmp_path / "model")
    written = pydicom.dcmread(tmp_path / "model/loop_frame_3.dcm").SourceImageSequence[0]
    assert (written.ReferencedSOPInstanceUID, written.ReferencedFrameNumber) == (
        file.SOPInstanceUID,
        3,
    )


def region(delta_cm, spatial_format=1, unit=3):
    units = {"PhysicalUnitsXDirection": unit, "PhysicalUnitsYDirection": 3}
    return item(
        RegionSpatialFormat=spatial_format,
        PhysicalDeltaX=delta_cm,
        PhysicalDeltaY=delta_cm,
        **units,
    )


@pytest.mark.parametrize(
    ("tags", "pixel_mm"),
    [
        (US | {"SequenceOfUltrasoundRegions": [region(0.5, 2, unit=4), region(0.02)]}, 0.2),
        (US | {"SequenceOfUltrasoundRegions": [region(0.02), region(0.04)]}, 1),
        (US | {"SequenceOfUltrasoundRegions": [region(0)]}, 1),
        (DX | {"ImagerPixelSpacing": [0.3, 0.3], "PixelSpacing": [0.25, 0.25]}, 0.25),
        (DX | {"ImagerPixelSpacing": [0.3, 0.3], "PixelSpacing": [0, 0]}, 0.3),
        (
            DX
            | {"ImagerPixelSpacing": [0.3, 0.3], "EstimatedRadiographicMagnificationFactor": 1.5},
            0.2,
        ),
        (DX | {"PixelSpacing": [-1, 0], "RescaleSlope": 0}, 1),
    ],
)
def test_the_pixel_size_of_2d_images(tmp_path, tags, pixel_mm):
    pixels = showing(MASKS[0][2], 5)
    save(tmp_path / "image.dcm", pixels, **tags)
    values, geometry = read_image(tmp_path / "image.dcm")
    assert geometry.spacing_mm == pytest.approx((1, pixel_mm, pixel_mm))
    assert np.array_equal(values[0, 0], pixels)


def test_an_uncompressed_loop_whose_pixels_share_their_colours(tmp_path):
    # Two values of brightness, and then one of each colour, which is neutral.
    grey = showing(MASKS[0], 10).astype(np.uint8)
    stored = np.pad(grey.reshape(-1, 2), [(0, 0), (0, 2)], constant_values=128)
    colour = {
        "SamplesPerPixel": 3,
        "PlanarConfiguration": 0,
        "PhotometricInterpretation": "YBR_FULL_422",
    }
    frames = np.zeros((*SHAPE, 3), np.uint8)
    save(
        tmp_path / "loop.dcm",
        frames,
        NumberOfFrames=len(grey),
        PixelData=stored.tobytes(),
        **LOOP | colour,
    )
    assert np.array_equal(read_image(tmp_path / "loop.dcm")[0], [grey] * 3)


@pytest.mark.parametrize("kind", ["classic", "legacy converted", "enhanced"])
def test_every_kind_of_pet_gets_its_suv(tmp_path, kind):
    # One half-life after 350 MBq, 2,500 Bq/ml are an SUV of 1 in 70 kg.
    tracer = item(RadionuclideHalfLife=3600, RadiopharmaceuticalStartDateTime="20200101090000")
    tracer.RadionuclideTotalDose = 350 if kind == "enhanced" else 3.5e8
    tags = series(
        0, Modality="PT", PatientWeight=70, RadiopharmaceuticalInformationSequence=[tracer]
    )
    stored = showing(MASKS[0], 1250)
    if kind == "enhanced":
        mapping = item(
            MeasurementUnitsCodeSequence=[item(CodeValue="Bq/ml")], RealWorldValueSlope=2
        )
        groups = {
            "RealWorldValueMappingSequence": [mapping],
            "FrameContentSequence": [item(FrameAcquisitionDateTime="20200101101000")],
        }
        tags |= {"DecayCorrected": "YES", "DecayCorrectionDateTime": "20200101100000"}
        tags["SOPClassUID"] = uid.EnhancedPETImageStorage
        save_enhanced(tmp_path / "data/pet.dcm", [stored], [groups], **tags)
    else:
        tags |= dict.fromkeys(("SeriesDate", "AcquisitionDate", "ContentDate"), "20200101")
        tags |= dict.fromkeys(("SeriesTime", "AcquisitionTime", "ContentTime"), "100000")
        tags |= {
            "Units": "BQML",
            "DecayCorrection": "START",
            "RescaleSlope": 2,
            "RescaleIntercept": 0,
        }
        tags |= {"SOPClassUID": uid.PositronEmissionTomographyImageStorage, "Manufacturer": "x"}
        slices = save_slices(tmp_path / "data", stored, BodyPartExamined="CHEST", **tags)
    if kind == "legacy converted":
        for path in (tmp_path / "data").iterdir():
            path.unlink()
        converted = highdicom.legacy.LegacyConvertedEnhancedPETImage(
            slices, "2.25.8", 2, "2.25.9", 1
        )
        converted.save_as(tmp_path / "data/pet.dcm")
    pet = model_of(Legend((Channel("PT", SUV),)))
    (case,) = list_images(tmp_path / "data", pet)
    values = read_channels(replace(case, legend=pet.legend), tmp_path / "data").values
    assert values[0] == pytest.approx(stored / 1250, rel=1e-5)


def write_with_mask_files(root, elements) -> None:
    for number in (1, 2):
        write_volumes(root / "images", number, elements)
        write(root / f"masks/p{number}.nii.gz", np.uint8(MASKS[1]), (2, 2, STEP_MM))


@pytest.mark.parametrize(
    "patterns", ["", "images: 'images/{case}/mr/*'\nmasks: 'masks/{case}.nii.gz'"]
)
@pytest.mark.parametrize("dimension", ["temporal position", "a heart rate per slice", "b-value"])
def test_a_mask_file_needs_the_name_of_its_volume(tmp_path, dimension, patterns):
    elements, second = DIMENSIONS[dimension]
    write_with_mask_files(tmp_path, elements)
    (tmp_path / "quorum.yaml").write_text(patterns)
    with pytest.raises(InputError, match=f"several volumes.*{second}") as question:
        describe_folder(tmp_path)
    (tmp_path / "quorum.yaml").write_text(f"{patterns}\n{question.value.answers[0]}")
    description = describe_folder(tmp_path)
    assert levels_in(description.cases, tmp_path) == [[LEVELS[1]]] * 2
    assert np.array_equal(mask_of(description.cases[0], tmp_path), MASKS[1])


@pytest.mark.parametrize("has_pattern", [False, True])
@pytest.mark.parametrize("mask_step_mm", [STEP_MM, 2 * STEP_MM])
def test_among_channels_only_the_masks_series_needs_it(tmp_path, has_pattern, mask_step_mm):
    for number in (1, 2):
        tags = {"FrameOfReferenceUID": f"1.9.{number}"}
        write_volumes(tmp_path / "images", number, DIMENSIONS["echo"][0], lambda _: "DCE", **tags)
        save_slices(
            tmp_path / f"images/p{number}/T2",
            showing(MASKS[1], 500, number)[::2],
            per_slice=lambda k: {"ImagePositionPatient": [0, 0, 2 * STEP_MM * k]},
            **series(number, **tags),
        )
        mask = np.uint8(MASKS[1])[:: mask_step_mm // STEP_MM]
        write(tmp_path / f"masks/p{number}.nii.gz", mask, (2, 2, mask_step_mm))
    patterns = "images: 'images/{case}/{channel}/*'\nmasks: 'masks/{case}.nii.gz'\n" * has_pattern
    (tmp_path / "quorum.yaml").write_text(f"{patterns}channels: [T2, DCE]")
    if mask_step_mm != STEP_MM:
        assert len(describe_folder(tmp_path).cases) == 2
        return
    with pytest.raises(InputError, match="several volumes") as question:
        describe_folder(tmp_path)
    (tmp_path / "quorum.yaml").write_text(patterns + question.value.answers[0])
    levels = levels_in(describe_folder(tmp_path).cases, tmp_path)
    assert [dce for _, dce in levels] == [LEVELS[1]] * 2


def test_a_mask_file_lies_on_the_magnitude_without_a_question(tmp_path):
    write_with_mask_files(tmp_path, lambda t, _: {"ImageType": ["ORIGINAL", "PRIMARY", "MPR"[t]]})
    assert levels_in(describe_folder(tmp_path).cases, tmp_path) == [[LEVELS[0]]] * 2
