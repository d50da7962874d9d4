"""The key of the pseudonyms that all studies in a working directory share."""

import contextlib
import os
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.paths import results_folders
from quorum.core.pseudonyms import Pseudonyms, first_key_id, key_id

PROJECT_KEY_FILE = Path(".quorum", "pseudonyms.key")
"""Neither among the results, which people share, nor in `.snakemake`, which they delete."""


def project_pseudonyms() -> Pseudonyms:
    """Return the pseudonyms of the working directory. Its first study makes their key.

    Raises:
        InputError: If the key is missing although results have used one, or can't be read.
    """
    if not PROJECT_KEY_FILE.is_file():
        for results in results_folders():
            require_key_of(results)
        # The working directory may be the user's own Git repository.
        write_text(PROJECT_KEY_FILE.with_name(".gitignore"), "*\n")
    return Pseudonyms(PROJECT_KEY_FILE)


def require_key_of(results: Path) -> None:
    """Check that the working directory has the key of a study's pseudonyms, if it has any.

    Raises:
        InputError: If the key is missing or another one.
    """
    if not (used := _used_key_id(results)):
        return
    is_missing = not PROJECT_KEY_FILE.is_file()
    if is_missing or key_id(Pseudonyms(PROJECT_KEY_FILE).of("")) != used:
        raise InputError(
            f"the patient IDs in {results} were replaced by pseudonyms, but the secret key that "
            f"made them, {PROJECT_KEY_FILE}, is "
            f"{'missing' if is_missing else 'no longer the same'}",
            "the original key, without which Quorum can't recognise the patients of earlier splits "
            "and models",
            "restore the key file from a backup. If it is lost, rename the folder "
            f"{results / 'list_samples'}; the next run then gives the patients new pseudonyms, and "
            "trains the models again",
        )


def _used_key_id(results: Path) -> str:
    """Return the `key_id` of a study's pseudonyms; "" if it has none."""
    if not os.path.isdir(results / "list_samples"):
        return ""
    # The first table may be private, or have been deleted by an interrupted job.
    tables = ["list_samples/names.csv", "split_patients/splits.csv"]
    if os.path.exists(results / "list_samples/names.key"):
        # These pseudonyms are the study's own, and no split or model depends on them.
        del tables[0]
    for table in tables:
        with contextlib.suppress(OSError):
            return first_key_id((results / table).read_text(encoding="utf-8", errors="replace"))
    return ""
