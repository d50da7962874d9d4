"""Data sets: what there is to learn from, as a list of samples.

Each file in this folder is a data set; its name is `source.kind` in the configuration. It defines

    SOURCE    citation and licence
    KEYS      its own keys in the block `source:`, with defaults
    list_samples(source, tables) -> DataFrame
              one row per sample: sample_id, patient_id, optionally `class`, `published_part` and
              `images` (its DICOM series), and whatever `read_sample` needs, in plain values: other
              machines may make the sample. With `is_private`, its patient gets a pseudonym
    read_sample(source, row, images) -> Sample
              for a row as a dict; raise `Dropped` to leave it out

and optionally

    TABLES                      the tables that `list_samples` reads, below the results folder
    STRUCTURES                  the names of what readers outlined; or structures(source) -> list
    FIELDS                      the Field of each value in its samples' `labels`; or fields(source)
    measure(source, row)        an image's size and spacing along z, y, x, from its header
    NAMES                       the report's words for a sample and its owner: image, patient

LIDC-IDRI's nodules (phantom, local, idc, tcia) are in the folder lidc.
"""

from quorum.samples.sample import BOXES, GRID, Field

NAMES = "image", "patient"
# Without this field, new images would be scaled like MR before a network sees them.
CT = Field("image", None, f"channel {GRID}", "HU", "CT")
# What data sets of whole scans have, to detect nodules. As in LUNA16, nodules that fewer than
# MIN_READERS marked are neither to be found nor false positives.
MIN_READERS = 3
# ASSUME: up to 3 voxels (6 mm) around such a nodule belong to it.
MARGIN_VOX = 3
DETECTION = (
    Field("nodules", "float64", BOXES, "voxel", "boxes around the nodules"),
    Field("marked_by", "float64", (None,), "", "readers who marked each nodule; nan: pasted"),
    Field(
        "texture", "float64", (None,), "", "each nodule's, 1: ground glass, 3: part-solid, 5: solid"
    ),
)
