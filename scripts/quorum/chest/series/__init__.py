"""From a user's files to one CT in HU. Start with `opening`.

The checks that apply to a DICOM series of any modality are in `quorum.images`.

`quorum read` enters here, and not at the door of `quorum.folders`. It has no labels or tables to
interpret, and must choose one series on a patient's CD, where the door makes a case of each.
"""
