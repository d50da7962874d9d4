"""Kinds of input from other tools' bug reports, rebuilt with a known truth and their source."""

import nibabel
import nrrd
import numpy as np
import pydicom
import pytest
import SimpleITK as sitk
import tifffile
from dicom_factory import make_rtstruct, write_series
from image_folders import make_seg, write
from labelled_folders import (
    CORE,
    LABELS,
    LESION,
    ORGAN,
    SHAPE,
    SLICE,
    ct,
    declare,
    describe,
    made,
    paste_offer,
    photo,
    samples_in,
    save,
    save_pairs,
    save_segments,
    sizes_in,
    sizes_of,
)
from scipy import ndimage

from quorum.core.errors import InputError
from quorum.data.samples.grid import reorient
from quorum.folders.description import describe_folder
from quorum.images.orientation import find_orientation

NAMED = {"organ": ORGAN.sum(), "lesion": LESION.sum()}
ROI = {"roi": ORGAN.sum()}
FLAT_ROI = {"roi": ORGAN[SLICE].sum()}


@pytest.fixture
def root(tmp_path):
    return tmp_path


def used_sizes(root):
    """Like `sizes_in`, for a folder that has files of no case too."""
    return sizes_of(describe_folder(root))


def square(first: int, stop: int, z_mm=2.0):
    """Return the ContourData around the pixels from `first` to before `stop`."""
    low, high = 0.7 * (first - 0.5), 0.7 * (stop - 0.5)
    corners = [(low, low), (high, low), (high, high), (low, high)]
    return [round(value, 3) for x, y in corners for value in (x - 20, y - 30, z_mm)]


def save_contours(root, **rois):
    """Write a series and an RTSTRUCT. Each ROI has a list of ContourData, or None for no entry."""
    write_series(root / "ct", range(8), ct(0), SeriesInstanceUID="1.2.826.1")
    file = make_rtstruct("1.2.826.1", [(0, 0), (1, 0), (1, 1)], z_mm=2.0)
    file.StructureSetROISequence, file.ROIContourSequence = [], []
    for number, (name, contours) in enumerate(rois.items(), start=1):
        file.StructureSetROISequence.append(dataset(ROINumber=number, ROIName=name))
        if contours is not None:
            items = [
                dataset(
                    ContourData=points,
                    ContourGeometricType="CLOSED_PLANAR" if len(points) > 3 else "POINT",
                )
                for points in contours
            ]
            file.ROIContourSequence.append(
                dataset(ReferencedROINumber=number, ContourSequence=items)
            )
    file.save_as(root / "rt.dcm", enforce_file_format=True)


def dataset(**elements):
    item = pydicom.Dataset()
    item.update(elements)
    return item


def test_numbered_rois_that_touch_are_instances_of_one_class(root):
    save_contours(root, GTV_1=[square(2, 6)], GTV_2=[square(5, 8)], GTV_3=None)
    (sample,) = samples_in(root, instances=True, empty_slices="background")
    objects = [(each.structure, each.mask.num_voxels) for each in sample.instances[0]]
    assert objects == [("GTV", 16), ("GTV", 9)]


def test_a_mask_on_the_grid_of_the_second_channel(root):
    """nnU-Net 1267."""
    declare(root, {"roi": 1}, ["PET", "CT"])
    save(root / "imagesTr/c_0000.nii", np.abs(ct(1))[::2, ::2, ::2], 2.0, 0.5)
    save(root / "imagesTr/c_0001.nii", ct(0))
    save(root / "labelsTr/c.nii", ORGAN)
    (sample,) = samples_in(root)
    assert np.array_equal(sample.image[1], ct(0))
    assert np.array_equal(sample.readers[0], ORGAN)


def test_masks_that_are_called_image(root):
    """nnU-Net 2551."""
    save(root / "imagesTr/0144_image_0000.nii", ct(0))
    save(root / "labelsTr/0144_image.nii", ORGAN)
    assert sizes_in(root) == [ROI]


def test_oblique_directions_that_differ_by_rounding(root):
    """nnU-Net 1287."""
    for folder, array, angle in (("images", ct(0), 0.3), ("masks", np.uint8(ORGAN), 0.300001)):
        image = sitk.GetImageFromArray(array)
        image.SetDirection(sitk.VersorTransform((1, 1, 0), angle).GetMatrix())
        sitk.WriteImage(image, made(root / folder / "c.nii"))
    assert sizes_in(root) == [ROI]


def test_resized_masks_of_all_grey_levels_that_are_declared_as_1(root):
    """nnU-Net 2404."""
    declare(root, {"roi": 1}, ["R"])
    smooth = np.uint8(255 * ndimage.gaussian_filter(ORGAN[SLICE].astype(float), 0.6))
    save_pairs(root, [smooth], photo, ".png")
    assert sizes_in(root) == [FLAT_ROI]


def test_a_dataset_json_without_labels(root):
    """nnU-Net 946."""
    save_pairs(root, [ORGAN])
    (root / "dataset.json").write_text('{"modality": {"0000": "CT"}, "labels": {}}')
    assert sizes_in(root) == [ROI]


def test_cases_that_end_in_four_digits(root):
    """nnU-Net 448."""
    for number in range(2):
        save(root / f"imagesTr/pancreas_000{number}_0000.nii", ct(number))
        save(root / f"labelsTr/pancreas_000{number}.nii", ORGAN)
    assert sizes_in(root) == [ROI] * 2


def test_channels_on_the_fifth_axis(root):
    """MONAI 3176."""
    image = sitk.GetImageFromArray(np.stack([ct(0), ct(1)], -1), isVector=True)
    sitk.WriteImage(image, made(root / "images/c.nii"))
    save(root / "masks/c.nii", ORGAN)
    assert np.array_equal(samples_in(root)[0].image, [ct(0), ct(1)])


def test_a_nifti_in_colour(root):
    """dcmstack 74."""
    colours = np.random.default_rng(0).integers(0, 255, (*SHAPE, 3), np.uint8)
    save_pairs(root, [ORGAN], lambda _: colours.view([(name, "u1") for name in "RGB"])[..., 0])
    assert np.array_equal(samples_in(root)[0].image, np.moveaxis(colours, -1, 0))


def test_rois_without_contours_or_with_a_point_are_unlabelled(root):
    """platipy 143, rt-utils 67, dcmrtstruct2nii 4."""
    save_contours(root, brain=None, cord=[], iso=[[0, -20, 2.4]], gtv=[square(5, 15)])
    assert sizes_in(root) == [{"gtv": 100}]


def test_a_contour_of_two_points(root):
    """rt-utils 87."""
    save_contours(root, gtv=[square(5, 15), square(5, 15, 3.0)[3:9]])
    assert sizes_in(root) == [{"gtv": 100}]


def test_a_ring(root):
    """platipy 244."""
    save_contours(root, gtv=[square(5, 15), square(8, 12)])
    assert sizes_in(root) == [{"gtv": 100 - 16}]


def test_a_couch_that_is_longer_than_the_scan(root):
    """rt-utils 25."""
    save_contours(root, gtv=[square(5, 15)], couch=[square(20, 30, z) for z in range(-3, 12)])
    assert sizes_in(root, empty_slices="background") == [{"gtv": 100, "couch": 800}]


def test_names_in_the_extension_of_a_nifti_header(root):
    """TotalSegmentator 67 and 339."""
    save_pairs(root, [LABELS])
    mask = nibabel.load(root / "masks/c0.nii.gz")
    labels = "".join(
        f'<Label Key="{k}" Red="1"><![CDATA[{name}]]></Label>' for k, name in enumerate(NAMED, 1)
    )
    xml = (
        f"<CaretExtension><VolumeInformation><LabelTable>{labels}</LabelTable></VolumeInformation>"
    )
    mask.header.extensions.append(
        nibabel.nifti1.Nifti1Extension(0, f"{xml}</CaretExtension>".encode())
    )
    nibabel.save(mask, root / "masks/c0.nii.gz")
    assert sizes_in(root) == [NAMED]


def test_ct_that_was_scaled_to_0_to_1(root):
    """TotalSegmentator 455."""
    declare(root, {"roi": 1})
    save_pairs(root, [ORGAN], lambda seed: np.float32(ct(seed) + 1024) / 2048)
    assert len(np.unique(samples_in(root)[0].image)) == len(np.unique(ct(0)))


@pytest.mark.parametrize("mask_path", ["p{}/mask_{}.nii.gz", "P0{}_{}.nii.gz"])
def test_a_dicom_series_with_a_nifti_per_structure(root, mask_path):
    """dcmrtstruct2nii 45."""
    for number in range(3):
        uid = f"1.2.826.{number}"
        write_series(
            root / f"p{number}/ct", range(8), ct(number), SeriesInstanceUID=uid, PatientID=uid
        )
        for name, mask in (("organ", ORGAN), ("lesion", LESION)):
            image = sitk.GetImageFromArray(np.uint8(255) * mask)
            image.SetSpacing((0.7, 0.7, 1))
            image.SetOrigin((-20, -30, 0))
            sitk.WriteImage(image, root / mask_path.format(number, name))
    assert sizes_in(root) == [NAMED] * 3


def test_two_frames_and_the_whole_cine_in_a_patients_folder(root):
    """nnU-Net 364: ACDC."""
    for number in range(3):
        stem = root / f"training/patient00{number}/patient00{number}"
        save(stem.with_name(f"{stem.name}_4d.nii"), np.stack([ct(8), ct(9)]))
        for frame in (1, 10 + number):
            save(stem.with_name(f"{stem.name}_frame{frame:02}.nii"), ct(frame))
            save(stem.with_name(f"{stem.name}_frame{frame:02}_gt.nii"), ORGAN)
    for folder in (root / "training", root):
        cases = describe_folder(folder).cases
        assert (len(cases), len({case.patient for case in cases})) == (6, 3)
        assert not any(case.category for case in cases)


def test_bids_with_raters_among_its_derivatives(root):
    """ivadomed 32 and 597."""
    for number in range(2):
        stem = f"sub-0{number}/anat/sub-0{number}_T2w"
        save(root / f"{stem}.nii.gz", ct(number))
        for rater in ("rater1", "rater2"):
            save(root / f"derivatives/labels/{stem}_seg-{rater}.nii.gz", ORGAN)
    description = describe(root)
    assert description.readers == ("rater1", "rater2")
    assert sizes_of(description) == [{"roi": 2 * ORGAN.sum()}] * 2


def test_two_images_with_a_label_per_cell_are_asked_about(root):
    """Cellpose 667."""
    for number, count in enumerate((30, 25)):
        mask = np.zeros(SHAPE[1:], np.uint16)
        cells = np.random.default_rng(number).permutation(count).reshape(5, -1) + 1
        mask[5:20, 2 : 2 + 3 * cells.shape[1]] = cells.repeat(3, axis=0).repeat(3, axis=1)
        save(root / f"img_{number}.tif", photo(number))
        save(root / f"img_{number}_masks.tif", mask)
    with pytest.raises(InputError, match="each object"):
        describe(root)


def test_parts_that_each_number_their_files_from_0(root):
    """xboundformer 3."""
    for seed, part in enumerate(("Train", "Validation", "Test")):
        save(root / part / "Image/0.png", photo(seed))
        save(root / part / "Label/0.png", ORGAN[SLICE])
    cases = describe(root).cases
    assert len({case.patient for case in cases}) == 3
    assert [case.published_part for case in cases].count("test") == 1


def test_segments_in_layers_whose_header_lacks_their_kind(root, monkeypatch):
    """slicerio 9, Slicer 7738."""
    save(root / "images/c.nii", ct(0))
    path = root / "masks/c.seg.nrrd"
    save_segments(path, [ORGAN, LESION], {"organ": (0, 1), "lesion": (1, 1)})
    array, header = nrrd.read(str(path))
    del header["kinds"]
    nrrd.write(str(path), array, header)
    assert sizes_in(root) == [NAMED]
    # As on macOS, which has no files in memory.
    monkeypatch.delattr("os.memfd_create", raising=False)
    assert sizes_in(root) == [NAMED]


def test_cvats_export_with_its_labelmap(root):
    """CVAT 2032 and 2390."""
    colours = np.uint8([[0, 0, 0], [48, 112, 32], [176, 112, 32]])
    for number in range(3):
        save(root / f"JPEGImages/c{number}.jpg", photo(number))
        save(root / f"SegmentationClass/c{number}.png", colours[LABELS[SLICE]])
        save(root / f"SegmentationObject/c{number}.png", colours[:, ::-1][LABELS[SLICE]])
    lines = ["# label:color_rgb:parts:actions", "organ:48,112,32::", "background:0,0,0::"]
    (root / "labelmap.txt").write_text("\n".join([*lines, "lesion:176,112,32::"]))
    assert used_sizes(root) == [{"organ": ORGAN[SLICE].sum(), "lesion": LESION[SLICE].sum()}] * 3


def test_masks_that_are_all_white_are_asked_about(root):
    """CVAT 5031."""
    save_pairs(root, [np.full(SHAPE[1:], 255, np.uint8)] * 3, photo, ".png")
    with pytest.raises(InputError, match="255"):
        describe(root)


def test_labels_in_the_red_channel_of_a_transparent_png(root):
    """segments-ai 167."""
    mask = np.dstack([LABELS[SLICE], *[0 * LABELS[SLICE]] * 2, np.uint8(255) * (LABELS[SLICE] > 0)])
    save_pairs(root, [mask], photo, ".png")
    assert list(sizes_in(root)[0].values()) == [ORGAN[SLICE].sum(), LESION[SLICE].sum()]


def test_labelmes_folders_with_a_picture_of_each_mask(root):
    """labelme 132."""
    for number in range(3):
        save(root / f"c{number}_json/img.png", photo(number))
        save(root / f"c{number}_json/label.png", ORGAN[SLICE])
        save(root / f"c{number}_json/label_viz.png", np.dstack([photo(number), photo(8), photo(9)]))
    paste_offer(root)
    assert used_sizes(root) == [FLAT_ROI] * 3


def change_header(path, change):
    image = nibabel.load(path)
    image = nibabel.Nifti1Image(np.asarray(image.dataobj), None, image.header)
    change(image.header)
    nibabel.save(image, path)


def test_a_mask_that_lost_its_sform(root):
    """CaPTk 624."""
    save_pairs(root, [ORGAN])

    def keep_qform(header):
        header.set_qform(header.get_sform(), 1)
        header.set_sform(np.zeros((4, 4)), 0)

    change_header(root / "masks/c0.nii.gz", keep_qform)
    assert np.array_equal(samples_in(root)[0].readers[0], ORGAN)


def test_a_mask_whose_qform_mirrors_its_sform(root):
    """MRtrix3 94."""
    save_pairs(root, [ORGAN])
    mirrored = np.diag([1.0, -1, 1, 1])
    mirrored[0, 3] = 1 - SHAPE[2]
    change_header(root / "masks/c0.nii.gz", lambda header: header.set_qform(mirrored, 1))
    assert np.array_equal(samples_in(root)[0].readers[0], ORGAN)


def test_a_mask_whose_slope_is_nan(root):
    """fMRIPrep 2507."""
    save_pairs(root, [ORGAN], suffix=".nii")
    with open(root / "masks/c0.nii", "r+b") as stream:
        stream.seek(112)  # scl_slope and scl_inter
        stream.write(np.float32([np.nan, np.nan]).tobytes())
    assert sizes_in(root) == [ROI]


def test_kits_folders_with_slices_on_the_first_axis(root):
    """KiTS21 57."""
    affine = np.array([[0, 0, -1, 0], [0, -1, 0, 0], [-3, 0, 0, 0], [0, 0, 0, 1.0]])
    for number in range(3):
        for name, array in (("imaging", ct(number)), ("segmentation", np.uint8(ORGAN))):
            path = made(root / f"case_0000{number}/{name}.nii.gz")
            nibabel.save(nibabel.Nifti1Image(array, affine), path)
    planes = describe(root).legend.planes
    reoriented = [
        reorient(sample, find_orientation(sample.grid, planes), ()) for sample in samples_in(root)
    ]
    assert [sample.spacing_mm for sample in reoriented] == [(3, 1, 1)] * 3


def test_a_dataset_json_that_lists_other_masks(root):
    """nnU-Net 188."""
    for folder, array in (("imagesTr", ct(0)), ("labelsTr", LESION), ("labelsTr2", ORGAN)):
        save(root / folder / "c.nii", array)
    declare(
        root, {"roi": 1}, training=[{"image": "./imagesTr/c.nii", "label": "./labelsTr2/c.nii"}]
    )
    assert used_sizes(root) == [ROI]


def test_patients_folders_for_training_and_loose_test_images(root):
    """nnU-Net 749: SegTHOR."""
    for number in range(3):
        save(root / f"train/Patient_0{number}/Patient_0{number}.nii.gz", ct(number))
        save(root / f"train/Patient_0{number}/GT.nii.gz", ORGAN)
        save(root / f"test/Patient_4{number}.nii.gz", ct(number + 4))
    paste_offer(root)
    assert used_sizes(root) == [ROI] * 3


def test_images_and_masks_with_endings_of_their_own(root):
    """nnU-Net 298: CADA."""
    for number in range(3):
        save(root / f"train_dataset/A00{number}_orig.nii.gz", ct(number))
        save(root / f"train_mask_images/A00{number}_labeledMasks.nii.gz", ORGAN)
    assert sizes_in(root) == [ROI] * 3


def test_instances_whose_classes_are_in_a_side_file(root):
    """nnDetection 309."""
    save_pairs(root, [LABELS, np.uint8(ORGAN)])
    (root / "dataset.json").write_text('{"labels": {"0": "organ", "1": "lesion"}}')
    (root / "masks/c0.json").write_text('{"instances": {"1": 0, "2": 1}}')
    (root / "masks/c1.json").write_text('{"instances": {"1": 0}}')
    assert used_sizes(root) == [NAMED, NAMED | {"lesion": 0}]


def test_masks_that_have_the_number_of_the_first_channel(root):
    """nnU-Net 231."""
    declare(root, {"roi": 1}, ["T1", "T2"])
    for channel in range(2):
        save(root / f"imagesTr/MMs_001_000{channel}.nii", ct(channel))
    save(root / "labelsTr/MMs_001_0000.nii", ORGAN)
    assert len(samples_in(root)[0].image) == 2


def test_vessels_beside_masks_of_the_field_of_view_are_asked_about(root):
    """retina-unet 76: DRIVE."""
    for number in range(21, 24):
        save(root / f"training/images/{number}_training.tif", photo(number))
        save(root / f"training/1st_manual/{number}_manual1.gif", np.uint8(255) * CORE[SLICE])
        save(root / f"training/mask/{number}_training_mask.gif", np.uint8(255) * ORGAN[SLICE])
    paste_offer(root)
    assert sizes_in(root) == [{"roi": CORE[SLICE].sum()}] * 3
    assert np.array_equal(samples_in(root)[0].ignored[0], ~ORGAN[SLICE])


def test_folders_whose_names_end_in_images_and_labels(root):
    """Swin-Unet 16."""
    for number in range(3):
        save(root / f"averaged-training-images/DET000{number}_avg.nii.gz", ct(number))
        save(root / f"averaged-training-labels/DET000{number}_avg_seg.nii.gz", ORGAN)
    assert sizes_in(root) == [ROI] * 3


def test_a_photograph_as_three_niftis_of_one_slice(root):
    """nnU-Net 95."""
    declare(root, {"roi": 1}, "RGB")
    for channel in range(3):
        save(root / f"imagesTr/c_000{channel}.nii", photo(channel)[None])
    save(root / "labelsTr/c.nii", ORGAN[SLICE][None])
    assert np.array_equal(samples_in(root)[0].image[:, 0], [photo(k) for k in range(3)])


def test_a_tiff_whose_fourth_channel_is_data(root):
    """nnU-Net 1367."""
    declare(root, {"roi": 1}, "RGBF")
    channels = np.float32([photo(seed) for seed in range(4)])
    tifffile.imwrite(made(root / "imagesTr/c_0000.tif"), np.dstack(channels), photometric="rgb")
    save(root / "labelsTr/c.tif", ORGAN[SLICE])
    assert len(samples_in(root)[0].image) == 4


def test_grey_and_colour_images_with_and_without_alpha(root):
    """nnU-Net 1847 and 2942."""
    save_pairs(
        root, [ORGAN[SLICE]] * 3, lambda k: np.dstack([photo(k)] * (1, 3, 4)[k]).squeeze(), ".png"
    )
    assert all((sample.image == photo(k)).all() for k, sample in enumerate(samples_in(root)))


def test_slices_in_a_folder_per_patient(root):
    """nnU-Net 1678: TCGA's low-grade gliomas."""
    for patient in ("TCGA_HT_A61B_19991127", "TCGA_CS_4941_19960909", "TCGA_DU_5849_19950405"):
        for number in range(3):
            save(root / patient / f"{patient}_{number}.tif", photo(number))
            save(root / patient / f"{patient}_{number}_mask.tif", np.uint8(255) * ORGAN[number])
    cases = describe(root).cases
    assert (len(cases), len({case.patient for case in cases})) == (9, 3)
    assert not any(case.category for case in cases)


def test_masks_as_jpegs_in_colour(root):
    """xboundformer 3: Kvasir-SEG."""
    save_pairs(root, [np.dstack([np.uint8(255) * ORGAN[SLICE]] * 3)], photo, ".jpg")
    assert sizes_in(root) == [FLAT_ROI]


def series_with_seg(root, columns=SHAPE[2], rows=SHAPE[1]):
    """Write a series, and return the SEG of its organ."""
    part = np.s_[:, :rows, :columns]
    tags = {"FrameOfReferenceUID": "1.2.4", "StudyInstanceUID": "1.2.3"}
    paths = write_series(root / "ct", range(8), ct(0)[part].copy(), **tags)
    return make_seg(paths, np.uint8(ORGAN[part]), labels=["roi"])


def test_a_segment_with_the_number_4002(root):
    """dcmqi 69."""
    seg = series_with_seg(root)
    seg.SegmentSequence[0].SegmentNumber = 4002
    seg.SharedFunctionalGroupsSequence[0].SegmentIdentificationSequence[
        0
    ].ReferencedSegmentNumber = 4002
    seg.save_as(root / "seg.dcm")
    assert sizes_in(root) == [ROI]


def test_a_seg_that_names_its_segment_once_for_all_frames(root):
    """OHIF 2252."""
    seg = series_with_seg(root)
    assert "SegmentIdentificationSequence" not in seg.PerFrameFunctionalGroupsSequence[0]
    seg.save_as(root / "seg.dcm")
    assert sizes_in(root) == [ROI]


def test_a_seg_that_refers_to_no_series(root):
    """OHIF 4030."""
    seg = series_with_seg(root)
    del seg.ReferencedSeriesSequence
    seg.save_as(root / "seg.dcm")
    assert sizes_in(root) == [ROI]


def test_a_seg_with_cropped_frames_that_end_inside_a_byte(root):
    """OHIF 1761, QuantitativeReporting 278."""
    series_with_seg(root, columns=21, rows=22).save_as(root / "seg.dcm")
    series_with_seg(root)
    assert np.array_equal(samples_in(root)[0].readers[0], ORGAN)


def test_a_skull_stripped_image_is_no_mask(root):
    """PyRadiomics 583."""
    save_pairs(root, [ct(0) * ORGAN * 10])
    with pytest.raises(InputError):
        describe_folder(root).require_cases()


def test_a_label_map_that_is_cropped_to_its_structure(root):
    """PyRadiomics 263."""
    save(root / "images/c.nii", ct(0))
    write(root / "masks/c-label.nrrd", np.uint8(ORGAN[1:6, 3:21, 2:18]), (1, 1, 1), (2, 3, 1))
    assert np.array_equal(samples_in(root)[0].readers[0], ORGAN)


def test_a_mask_that_was_saved_with_the_identity_is_refused(root):
    """PyRadiomics 408."""
    save(root / "images/c.nii", ct(0), origin_mm=-20)
    nibabel.save(nibabel.Nifti1Image(np.uint8(ORGAN.T), np.eye(4)), made(root / "masks/c.nii"))
    with pytest.raises(InputError, match="other position"):
        describe_folder(root).require_cases()


def save_batch_file(root, mask, labels):
    save_pairs(root, [mask] * len(labels))
    rows = [f"images/c{n}.nii.gz,masks/c{n}.nii.gz,{label}" for n, label in enumerate(labels)]
    (root / "batch.csv").write_text("\n".join(["Image,Mask,Label", *rows]))


def test_a_column_that_chooses_a_label_is_refused_with_the_lines_to_add(root):
    """PyRadiomics' batch files."""
    save_batch_file(root, LABELS, [2, 2])
    with pytest.raises(InputError, match="column 'label'") as caught:
        describe(root)
    quoted_lines = str(caught.value).split("`")[1::2]
    (root / "quorum.yaml").write_text("\n".join(quoted_lines))
    assert sizes_in(root) == [{"roi": LESION.sum()}] * 2


def test_a_column_that_chooses_another_label_in_each_row_is_refused(root):
    save_batch_file(root, LABELS, [1, 2])
    with pytest.raises(InputError, match="only the label that its row names"):
        describe(root)


def test_a_column_of_labels_beside_binary_masks_chooses_nothing(root):
    save_batch_file(root, ORGAN, [1, 1])
    assert sizes_in(root) == [ROI] * 2


def test_a_column_of_labels_that_are_files_holds_the_masks(root):
    save_pairs(root, [ORGAN])
    (root / "cases.csv").write_text("image,label\nimages/c0.nii.gz,masks/c0.nii.gz")
    assert sizes_in(root) == [ROI]


def test_a_healthy_organ_is_not_taken_for_the_only_declared_label(root):
    save_pairs(root, [LABELS, ORGAN])
    (root / "quorum.yaml").write_text("structures: {lesion: 2}")
    with pytest.raises(InputError, match="unknown labels"):
        describe_folder(root).require_cases()
    assert sizes_in(root, background=(0, 1)) == [{"lesion": LESION.sum()}, {"lesion": 0}]


def test_dicom_series_with_numbered_labels_in_another_folder(root):
    """MultiTalent 1: Pancreas-CT."""
    for number in range(2):
        tags = {"SeriesInstanceUID": f"1.2.826.{number}", "PatientID": f"PANCREAS_000{number}"}
        write_series(root / tags["PatientID"], range(8), ct(number), **tags)
        write(
            root / f"labels/label000{number}.nii.gz", np.uint8(ORGAN), (0.7, 0.7, 1), (-20, -30, 0)
        )
    patterns = {"images": "PANCREAS_{case}/*.dcm", "masks": "labels/label{case}.nii.gz"}
    assert sizes_in(root, **patterns) == [ROI] * 2


def test_bids_with_sessions_and_masks_called_manual(root):
    """ivadomed's seg-sc-ms-lesion-multicontrast 40."""
    for seed, (subject, session) in enumerate([("a", 1), ("a", 2), ("b", 1)]):
        stem = f"sub-{subject}/ses-0{session}/anat/sub-{subject}_ses-0{session}_T2star"
        save(root / f"{stem}.nii.gz", ct(seed))
        save(root / f"derivatives/labels/{stem}_lesion-manual.nii.gz", ORGAN)
    description = describe(root)
    assert [case.patient for case in description.cases] == ["sub-a", "sub-a", "sub-b"]
    assert sizes_of(description) == [ROI] * 3


def test_pet_and_ct_in_a_folder_per_patient_and_study(root):
    """lab-midas' TCIA_processing 2: autoPET."""
    for seed, folder in enumerate(
        ["PETCT_0011f3/03-2003", "PETCT_0011f3/05-2004", "PETCT_a4b7cd/01-2001"]
    ):
        save(root / folder / "CTres.nii.gz", ct(seed))
        save(root / folder / "SUV.nii.gz", np.float32(np.abs(ct(seed)) / 300))
        save(root / folder / "SEG.nii.gz", ORGAN)
    patterns = {"images": "{patient}/{case}/{channel}.nii.gz", "masks": "{patient}/{case}/SEG.*"}
    description = describe(root, **patterns)
    assert [channel.unit for channel in description.channels] == ["HU", "SUV"]
    assert len({case.patient for case in description.cases}) == 2


def test_classes_whose_files_name_their_patient_in_the_middle(root):
    """COVID-CTset 5."""
    for seed, name in enumerate(["covid/a_patient1", "normal/cd_patient151"] * 2):
        save(root / f"{name}_SR_2_IM0000{seed}.tif", photo(seed).astype(np.uint16) * 9)
    assert len({case.patient for case in describe(root).cases}) == 2


def test_classes_inside_parts_with_several_images_per_person(root):
    """HealthLearning 15: Kermany's chest X-rays."""
    for seed, part in enumerate(("train", "test")):
        for name in (
            "NORMAL/IM-{}1",
            "NORMAL/IM-{}2",
            "SICK/person{}_virus_6",
            "SICK/person{}_virus_7",
        ):
            save(root / part / f"{name.format(seed)}.jpeg", photo(seed))
    cases = describe(root).cases
    assert {case.category for case in cases} == {"NORMAL", "SICK"}
    assert [case.published_part for case in cases].count("test") == 4
    assert len({case.patient for case in cases}) == 6


def test_duplicates_that_were_mirrored_or_rotated(root):
    """lung_colon_image_set 5."""
    images = [photo(0), photo(0)[:, ::-1], np.rot90(photo(0)), photo(1)]
    for number, image in enumerate(images):
        save(root / "ab"[number // 2] / f"x{number}.png", image)
    assert describe(root).duplicates == (("x0", "x1", "x2"),)


def test_a_file_for_each_nucleus(root):
    """StarDist 27: the Data Science Bowl of 2018."""
    for number in range(3):
        save(root / f"0a7d{number}/images/0a7d{number}.png", photo(number))
        for name, mask in ((f"f3e{number}b", ORGAN), (f"9c{number}1d", LESION)):
            save(root / f"0a7d{number}/masks/{name}.png", np.uint8(255) * mask[SLICE])
    masks = {"pattern": "{case}/masks/*.png", "merge": True}
    sizes = sizes_in(root, images="{case}/images/*.png", masks=masks)
    assert sizes == [{"roi": (ORGAN | LESION)[SLICE].sum()}] * 3


def test_ilastiks_masks_without_a_zero_are_asked_about(root):
    """ilastik 1174."""
    for number in range(2):
        save(root / f"c{number}.tif", photo(number))
        save(root / f"c{number}_Simple Segmentation.tiff", np.uint8(2 - ORGAN[SLICE]))
    with pytest.raises(InputError, match="background: 2"):
        describe(root)
    assert sizes_in(root, background=2) == [FLAT_ROI] * 2


def test_a_table_with_a_column_id(root):
    """collageradiomics 98."""
    save_pairs(root, [ORGAN] * 2)
    rows = [f"P7,images/c{k}.nii.gz,masks/c{k}.nii.gz" for k in range(2)]
    (root / "cases.csv").write_text("\n".join(["ID,Image,Mask", *rows]))
    assert [case.patient for case in describe(root).cases] == ["P7"] * 2


def test_images_as_tiff_with_a_png_for_each_structure(root):
    """ivadomed 1096."""
    for number in range(3):
        stem = f"sub-LM{number}/micr/sub-LM{number}_sample-1_BF"
        save(root / f"{stem}.tif", photo(number))
        for name, mask in (("axon", CORE), ("myelin", ORGAN & ~CORE)):
            save(root / f"derivatives/labels/{stem}_seg-{name}-manual.png", mask[SLICE])
    assert [sorted(sizes.values()) for sizes in sizes_in(root)] == [[20, 204]] * 3
