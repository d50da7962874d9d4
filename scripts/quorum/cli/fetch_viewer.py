"""The command `quorum fetch`."""

from quorum.core.npm import PackageFile, fetch_files, fetch_packages
from quorum.core.paths import PAGE
from quorum.results.report import NIIVUE, NIIVUE_SHA256, NIIVUE_VERSION


def fetch_viewer() -> None:
    """Download the JavaScript that reports and pages embed, so that they can be written offline.

    The files are pinned by their SHA-256, and kept in the Python environment's folder `share`.
    They come from the CDN jsDelivr, or from the mirror in `npm_config_registry` or ~/.npmrc.

    Source: NiiVue (BSD-2-Clause), https://github.com/niivue/niivue; screening/page/packages.yaml.

    Raises:
        InputError: If a file can't be downloaded, or isn't the pinned one.
    """
    fetch_packages(PAGE / "packages.yaml")
    bundle = PackageFile("dist/niivue.umd.js", NIIVUE_SHA256)
    fetch_files("@niivue/niivue", NIIVUE_VERSION, {NIIVUE: bundle})
