"""The names that clearly are a patient's."""

import re

PERSON = r"(?<![a-z])(?:patient|person|participant|subject|subj|sub|pat)[_ -]?\d+"
"""A pattern of names such as `patient07`."""

_PERSON_IN_PATH = re.compile(rf".*(?:{PERSON}|(?<![^/])pt?[_-]?\d+)(?![^\W_])", re.I)


def person_in_path(path: str) -> str:
    """Return a path up to the last word that clearly names a patient, such as `ulm/patient07`."""
    match = _PERSON_IN_PATH.match(path)
    return match[0] if match else ""
