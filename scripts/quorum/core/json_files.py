"""Read a JSON file that another program has written."""

import json
import re
from pathlib import Path

from quorum.core.errors import reading
from quorum.core.files import read_text
from quorum.core.yaml_files import Block

MALFORMED = (AttributeError, LookupError, OverflowError, RecursionError, TypeError, ValueError)
"""What a JSON file of the wrong shape causes."""

_MAX_FILE_MB = 64
_ESCAPED_SURROGATE = re.compile(r"\\u[dD][89a-fA-F]")


def read_json_object(path: Path) -> Block:
    """Return the object in a JSON file; raises an `InputError` for anything else."""
    with reading(
        path,
        'valid JSON of the form {"key": value, ...}',
        "correct the file in a text editor, or export it again from the program that wrote it",
        (OSError, ValueError, RecursionError),
    ):
        text = read_text(path, _MAX_FILE_MB)
        content = json.loads(text)
        if _ESCAPED_SURROGATE.search(text):
            # Raises for half of a pair, which is no character, and can't be written anywhere.
            json.dumps(content, ensure_ascii=False).encode()
        if not isinstance(content, dict):
            raise ValueError("the file's content is not an object in curly brackets")
    return content
