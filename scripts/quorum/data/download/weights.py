"""Download and check files of pretrained weights. This module imports no torch."""

import contextlib
import shutil
import zipfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from safetensors import SafetensorError, safe_open
from safetensors.numpy import load_file, save_file

from quorum import __version__
from quorum.core.arrays import Array
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_file, sha256_file

# ASSUME: no network here has weights of more than 2 GB (ResNet-200 in 3D: 0.5 GB).
MAX_FILE_BYTES = 2 << 30

_HUB_FILE = "model.safetensors"
_HUB_TIMEOUT_S = 10.0
# A safetensors file starts with the length of its header, which is a JSON object.
_HEADER_OFFSET = 8


def fetch_from_hub(names: Sequence[str], sha256: str | None, path: Path) -> None:
    """Copy weights from the user's Hugging Face cache, which downloads them if it must.

    The hub's own variables apply, such as `HF_HOME`, `HF_ENDPOINT` and `HF_HUB_OFFLINE`.

    Args:
        names: Each is `owner/model`, or `owner/model@revision`. Several are joined into one file.
        sha256: That of the file, if it is known.
        path: The safetensors file to write.

    Raises:
        InputError: If the hub can't be reached, a file doesn't pass `check_weights_file`, or two
            models have a weight of the same name.
    """
    files = {name: _cached_file(name) for name in names}
    for name, file in files.items():
        check_weights_file(file, None, name)
    with atomic_file(path) as temporary:
        if len(files) == 1:
            shutil.copyfile(files[names[0]], temporary)
        else:
            save_file(_join_weights(files), temporary)
        check_weights_file(temporary, sha256, " + ".join(names))


def fetch_weights(url: str, sha256: str | None, path: Path) -> None:
    """Download a file of weights atomically. Without `sha256`, it must be a safetensors file.

    Raises:
        InputError: If the transfer fails, or the file doesn't pass `check_weights_file`.
    """
    # Imported here, because every training imports this module, and downloads nothing.
    from quorum.data.download.cache import read_published

    def check_and_copy(download: Path) -> None:
        check_weights_file(download, sha256, url)
        if not sha256 and not is_safetensors(download):
            raise InputError(
                f"no SHA-256 checksum is given for the pretrained weights {url}, and they aren't a "
                "safetensors file",
                "a checksum, since files of other formats are only trusted if they can be verified",
                "get the file's checksum from its publisher (or with `sha256sum`), and set "
                "train_model.start_from.sha256 to it in your config file",
            )
        with atomic_file(path) as temporary:
            shutil.copyfile(download, temporary)

    fix = (
        "download the file of pretrained weights yourself, and set train_model.start_from.weights "
        "in your config file to its path"
    )
    read_published(url, check_and_copy, key=sha256, limit=MAX_FILE_BYTES, fix=fix)


def is_safetensors(path: Path) -> bool:
    """Return whether a file starts as the format safetensors does, whatever its name."""
    with open(path, "rb") as stream:
        stream.seek(_HEADER_OFFSET)
        return stream.read(1) == b"{"


def check_weights_file(path: Path, sha256: str | None, origin: str) -> None:
    """Raise an `InputError` unless a file is readable, of a plausible size, and has this SHA-256.

    `origin` is the file's name in the message.
    """
    errors = (OSError, zipfile.BadZipFile, SafetensorError)
    with reading(
        origin,
        "a complete file of pretrained network weights",
        "download the file again, or correct its path in the setting "
        "train_model.start_from.weights",
        errors,
    ):
        # The size comes first, so that a huge file is never read.
        _check_size(path, origin)
        if sha256:
            _check_sha256(path, sha256, origin)
        if is_safetensors(path):
            # Opening compares the header with the file's length.
            safe_open(path, framework="numpy")


def _cached_file(name: str) -> Path:
    """Return a model's file in the user's cache, after downloading it if it isn't there."""
    import httpx2
    import huggingface_hub as hub

    repository, _, pinned = name.partition("@")
    revision = pinned or "main"
    cached = hub.try_to_load_from_cache(repository, _HUB_FILE, revision=revision)
    if not isinstance(cached, str):
        url = hub.hf_hub_url(repository, _HUB_FILE, revision=revision)
        try:
            # Without a network, this fails at once, whereas a download would keep retrying.
            # If the hub answers that it is busy, the download waits as it is told.
            with contextlib.suppress(hub.errors.HfHubHTTPError):
                hub.get_hf_file_metadata(url, timeout=_HUB_TIMEOUT_S)
            cached = hub.hf_hub_download(
                repository,
                _HUB_FILE,
                revision=revision,
                library_name="quorum",
                library_version=__version__,
            )
        except (OSError, httpx2.HTTPError) as error:
            raise InputError(
                f"the pretrained weights {repository} can't be downloaded ({type(error).__name__})",
                "access to the Hugging Face hub or to a mirror of it (environment variable "
                "HF_ENDPOINT), or a copy in the Hugging Face cache (HF_HOME)",
                "do one of three things. (1) Run the same command once on a machine with internet "
                f"access, and copy its HF_HOME folder here. (2) Download {url} yourself, and add "
                "--config 'train_model={start_from: {weights: path/to/model.safetensors}}'. (3) "
                "Train from scratch, with --config 'train_model={start_from: {weights: null}}'. If "
                "the weights are named in a file in config/experiments, make change 2 or 3 in that "
                "file instead",
            ) from error
    return Path(cached)


def _join_weights(files: Mapping[str, Path]) -> dict[str, Array]:
    joined: dict[str, Array] = {}
    for name, file in files.items():
        with reading(
            name,
            "pretrained weights that are stored as float32 or float16",
            "choose another pretrained model in the setting train_model.start_from.weights",
            TypeError,
        ):
            weights = load_file(file)
        if shared := joined.keys() & weights.keys():
            raise InputError(
                "the pretrained models in the setting train_model.start_from.weights can't be "
                f"combined: {name} and another of them both have a weight named {min(shared)}",
                "models whose weights have different names",
                "save the whole network's weights in one file, and set start_from.weights to that "
                "file",
            )
        joined |= weights
    return joined


def _check_size(path: Path, origin: str) -> None:
    size = _unpacked_size(path)
    if not 0 < size <= MAX_FILE_BYTES:
        raise InputError(
            f"{origin} is missing or has a wrong size ({size} bytes)",
            f"a file of pretrained weights that isn't empty, and has at most {MAX_FILE_BYTES} "
            "bytes",
            "download the file again, or correct its path in the setting "
            "train_model.start_from.weights",
        )


def _check_sha256(path: Path, expected: str, origin: str) -> None:
    actual = sha256_file(path)
    if actual != expected:
        raise InputError(
            f"the file of pretrained weights {origin} is damaged or is another version: it has the "
            f"SHA-256 {actual}",
            f"the checksum {expected}",
            "download the file again, or correct the checksum in the setting "
            "train_model.start_from.sha256",
        )


def _unpacked_size(path: Path) -> int:
    """Return a file's size [bytes], that of its content if it is a zip; 0 if it is missing."""
    if not path.is_file():
        return 0
    if not zipfile.is_zipfile(path):
        return path.stat().st_size
    with zipfile.ZipFile(path) as archive:
        return sum(member.file_size for member in archive.infolist())
