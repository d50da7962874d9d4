"""From a user's files to one CT in HU. Start with `opening`.

The check of a DICOM series is shared with training, so it is in `quorum.images`.
"""
