# After `snakedeploy`, Snakemake fetches the rules from Git, but not the package and the scripts.
# They must be installed, in the rules' version. This file can't rely on the package to say so.
import importlib.util
import re

from snakemake.sourcecache import HostingProviderFile

if not Path(workflow.snakefile).is_file():
    init_text = Path(workflow.source_path("../../../scripts/quorum/__init__.py")).read_text()
    needed_version = re.search(r'__version__ = "(.+)"', init_text)[1]
    installed_version = "none"
    if importlib.util.find_spec("quorum"):
        installed_version = getattr(importlib.import_module("quorum"), "__version__", "none")

    if installed_version != needed_version:
        origin = workflow.current_basedir
        if isinstance(origin, HostingProviderFile):
            repository = f"git+https://{origin.host}/{origin.repo}@{origin.ref}"
            remedy = f'run: pip install "quorum[train] @ {repository}"'
        else:
            remedy = 'run in a clone of that version: pip install ".[train]"'
        sys.exit(
            f"error: the version of Quorum in {sys.executable} is {installed_version}; "
            f"expected {needed_version}, like the deployed rules; to fix it, {remedy}"
        )
