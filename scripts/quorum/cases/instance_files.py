"""The JSON file beside a mask in which nnDetection keeps the classes of its objects."""

from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.json_files import MALFORMED, read_json_object
from quorum.names.files import image_stem


def read_instance_classes(mask: Path) -> dict[int, int] | None:
    """Return the class of each object in a mask, from 0, if nnDetection's side file has them."""
    try:
        instances = read_json_object(instances_file(mask))["instances"]
        return {int(label): int(category) for label, category in instances.items()}
    except (InputError, *MALFORMED):
        # There is none, or it is another program's.
        return None


def instances_file(mask: Path) -> Path:
    """Return where nnDetection keeps the classes of a mask's objects."""
    return mask.with_name(f"{image_stem(mask)}.json")
