# After `snakedeploy`, Snakemake fetches the rules from Git, but not the package and the scripts.
# They must be installed, in the rules' version. This file can't rely on the package to say so.
import importlib.util
import re

from snakemake.sourcecache import HostingProviderFile

if not Path(workflow.snakefile).is_file():
    init_text = Path(workflow.source_path("../../../scripts/quorum/__init__.py")).read_text()
    version = re.search(r'__version__ = "(.+)"', init_text)[1]
    needed = f"Quorum {version}"
    installed = "no Quorum"
    if importlib.util.find_spec("quorum"):
        package = importlib.import_module("quorum")
        # A mere folder of this name is a package too.
        if hasattr(package, "__version__"):
            installed = f"Quorum {package.__version__}"

    if installed != needed:
        origin = workflow.current_basedir
        if isinstance(origin, HostingProviderFile):
            repository = f"git+https://{origin.host}/{origin.repo}@{origin.ref}"
            remedy = f'run: pip install "quorum[train] @ {repository}"'
        else:
            remedy = 'run in a clone of that version: pip install ".[train]"'
        sys.exit(
            f"error: {sys.executable} has {installed}; expected {needed}, like the deployed rules; "
            f"to fix it, {remedy}"
        )
