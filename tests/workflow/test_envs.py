"""The environments are consistent: one version of each package everywhere."""

import ast
import functools
import importlib.metadata
import re
import shutil
import sys

import pytest
import yaml
from packaging.requirements import Requirement
from workflow_copy import ROOT, call, copy_project

PIN = re.compile(r"^([A-Za-z0-9._-]+)==([A-Za-z0-9._!+-]+)$")
# Modules whose package has another name.
DISTRIBUTIONS = {
    "google": "protobuf",
    "yaml": "pyyaml",
    "dateutil": "python-dateutil",
    "grpc": "grpcio",
    "pydantic_core": "pydantic",
    "PIL": "pillow",
    "SimpleITK": "simpleitk",
    "idc_index_data": "idc-index-data",
    "skimage": "scikit-image",
    "sklearn": "scikit-learn",
    "mlflow": "mlflow-skinny",
    "pywt": "pywavelets",
    "snakemake_interface_executor_plugins": "snakemake",
}
# Loaded by MONAI, pydicom, tifffile, Snakemake and pip, never by name here.
PLUGINS = {
    "snakemake-executor-plugin-slurm-jobstep",
    "einops",
    "gitpython",
    "imagecodecs",
    "pylibjpeg",
    "pygments",
    "pylibjpeg-openjpeg",
    "setuptools",
}
# Each build of torch chooses its own.
GPU_LIBRARIES = ("nvidia-", "cuda-", "triton")
PACKAGE = ROOT / "scripts" / "quorum"
CT_READER = ROOT / "workflow/extensions/ct_reader/quorum_ct_reader"
SOURCE_FILES = [*PACKAGE.rglob("*.py"), *ROOT.glob("workflow/extensions/*/quorum_*/**/*.py")]
# Files that may need what `make env-export` installs.
EXPORTS = [PACKAGE / "results" / "export", CT_READER / "export", *PACKAGE.glob("cli/export_*.py")]


def normalized(name: str) -> str:
    """Return a package's normalised name."""
    return re.sub(r"[-_.]+", "-", name).lower()


def read_pins(lines) -> dict[str, str]:
    """Return the version of each pinned package; a package pinned twice fails."""
    pins = {}
    for line in lines:
        if line and not line.startswith("#"):
            match = PIN.match(line)
            assert match, f"not a plain pin: {line}"
            name, version = normalized(match[1]), match[2]
            assert name not in pins, f"pinned twice: {line}"
            pins[name] = version
    return pins


@functools.cache
def required(*names: str) -> frozenset[str]:
    """Return the packages that the files envs/<name>.txt name."""
    lines = [
        line for name in names for line in (ROOT / f"envs/{name}.txt").read_text().splitlines()
    ]
    return frozenset(
        normalized(Requirement(line).name) for line in lines if line and line[0] != "#"
    )


# _typeshed exists only for type checkers.
STANDARD_MODULES = sys.stdlib_module_names | {"_typeshed"}
WORKFLOW_LISTS = ("requirements-read", "requirements")
EXTENSIONS_LIST = "requirements-extensions"
CONSTRAINTS = read_pins((ROOT / "envs" / "constraints.txt").read_text().splitlines())
FLOWER_LIST = ROOT / "workflow" / "extensions" / "federated" / "envs" / "requirements.txt"
FLOWER_PACKAGES = set(read_pins(FLOWER_LIST.read_text().splitlines()))


def with_dependencies(names) -> set[str]:
    """Return packages and all their dependencies, by the metadata of installed packages.

    `GPU_LIBRARIES` are neither listed nor followed.
    """
    packages = set()
    pending = [(name, ()) for name in names]
    done = set()
    while pending:
        name, extras = pending.pop()
        if (normalized(name), extras) in done:
            continue
        if normalized(name).startswith(GPU_LIBRARIES):
            continue
        done.add((normalized(name), extras))
        packages.add(normalized(name))
        for text in importlib.metadata.requires(name) or []:
            need = Requirement(text)
            # It applies if its condition holds here, without an extra or with a requested one.
            if need.marker is None or any(
                need.marker.evaluate({"extra": extra}) for extra in ("", *extras)
            ):
                pending.append((need.name, tuple(need.extras)))
    return packages


def test_every_required_package_is_pinned():
    assert with_dependencies(required(*WORKFLOW_LISTS)) <= set(CONSTRAINTS)
    assert with_dependencies(required("requirements-export", EXTENSIONS_LIST)) <= set(CONSTRAINTS)
    # The packages for tests are checked without their dependencies.
    lists = [ROOT / "envs" / f"requirements-{name}.txt" for name in ("test", "dev")]
    for line in "".join(path.read_text() for path in lists).splitlines():
        if line and not line.startswith("#"):
            need = Requirement(line)
            assert normalized(need.name) in CONSTRAINTS


def test_what_is_installed_is_what_is_pinned():
    # `make env TORCH=...` may choose another version of torch.
    for name in with_dependencies(required(*WORKFLOW_LISTS)) - {"torch"}:
        installed = importlib.metadata.version(name)
        assert installed == CONSTRAINTS[name], name


def pip_pins(environment) -> dict[str, str]:
    """Return the versions of the packages that a conda environment installs with pip."""
    pip = next(entry["pip"] for entry in environment["dependencies"] if isinstance(entry, dict))
    return read_pins(pip)


@pytest.mark.parametrize("path", sorted((ROOT / "envs").glob("*.yaml")), ids=lambda path: path.stem)
def test_conda_environments_carry_the_same_versions(path):
    pins = pip_pins(yaml.safe_load(path.read_text()))
    assert pins == {name: CONSTRAINTS[name] for name in pins}


def test_the_main_conda_environment_has_exactly_the_packages_of_workflow_and_extensions():
    pins = pip_pins(yaml.safe_load((ROOT / "envs/quorum.yaml").read_text()))
    expected = with_dependencies(required(*WORKFLOW_LISTS, EXTENSIONS_LIST))
    # conda has this one precompiled.
    assert set(pins) == expected - {"immutables"}


def packages_available_to(path) -> set[str]:
    """Return the packages that are required for the environment in which a source file runs."""
    if path.name == "nnunet_job.py":
        return required("requirements-nnunet")
    packages = required(*WORKFLOW_LISTS) | {"highdicom"}
    if path in EXPORTS or path.parent in EXPORTS:
        packages |= required("requirements-export")
    if "quorum_radiomics" in path.parts:
        packages |= required("requirements-radiomics")
    if not path.is_relative_to(PACKAGE) and not path.is_relative_to(CT_READER):
        packages |= required(EXTENSIONS_LIST)
    if "quorum_federated" in path.parts:
        packages |= FLOWER_PACKAGES
    return packages


def imported_modules(path) -> set[str]:
    """Return the top-level modules that a source file imports."""
    names = []
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module:
            names.append(node.module)
    return {name.split(".")[0] for name in names}


def test_every_package_that_the_code_imports_is_required():
    ours = {"quorum", *(path.name for path in ROOT.glob("workflow/extensions/*/quorum_*"))}
    for path in SOURCE_FILES:
        available = packages_available_to(path)
        for module in imported_modules(path) - ours - STANDARD_MODULES:
            package = normalized(DISTRIBUTIONS.get(module, module))
            assert package in available, f"{path.name} imports {module}"


def test_what_is_required_is_used():
    # A package of pretrained weights isn't imported, but named in an experiment's file.
    paths = (
        *PACKAGE.rglob("*.py"),
        *CT_READER.rglob("*.py"),
        *(ROOT / "config" / "experiments").rglob("*.yaml"),
    )
    source = "".join(path.read_text() for path in paths)
    modules = {normalized(name): module for module, name in DISTRIBUTIONS.items()}
    modules["pydantic"] = "pydantic"  # not pydantic_core, which is in the same package
    for name in (
        required(*WORKFLOW_LISTS) - PLUGINS - {"snakemake", "snakemake-executor-plugin-slurm"}
    ):
        module = modules.get(name, name.replace("-", "_"))
        assert re.search(rf"\b{module}\b", source, re.I), f"nothing uses {name}"


def test_no_installation_file_names_a_package_index_or_url():
    for path in [*(ROOT / "envs").iterdir(), ROOT / "Makefile", ROOT / ".ci" / "run"]:
        text = path.read_text()
        assert not re.search(r"index-url|extra-index|https?://", text), path


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """A folder into which a wheel was installed. It is built without network, and then deleted."""
    folder = tmp_path_factory.mktemp("installation")
    clone = copy_project(folder / "clone")
    for part in ("pyproject.toml", "setup.py", "MANIFEST.in", "README.md", "LICENSE"):
        shutil.copy2(ROOT / part, clone / part)
    flags = ("--no-build-isolation", "--no-deps", "--no-index", "-q", "--target", folder / "site")
    result = call(clone, sys.executable, "-m", "pip", "install", *flags, ".")
    assert result.returncode == 0, result.stdout
    shutil.rmtree(clone)
    return folder / "site"


@pytest.mark.release
def test_pip_install_brings_the_library_with_its_schemas_and_weights(installed, tmp_path):
    program = (
        "import quorum\n"
        "from quorum.core.table_schemas import column_names\n"
        "from quorum.learning.training.model_files import pretrained_path\n"
        "assert 'sample_id' in column_names('nodules')\n"
        "assert quorum.load_model(pretrained_path('detection')).weights\n"
        "print(quorum.__file__, quorum.read_scan, quorum.SampleDataset)"
    )
    result = call(tmp_path, sys.executable, "-c", program, PYTHONPATH=str(installed))
    assert result.returncode == 0, result.stdout
    assert str(installed) in result.stdout


@pytest.mark.release
def test_an_installed_step_is_imported_as_the_notebooks_guide_says(installed, tmp_path):
    program = (
        "import inspect, sys\n"
        "from quorum.core.paths import PROJECT\n"
        "sys.path.insert(0, str(PROJECT))\n"
        "from scripts.train.split_patients import split_patients\n"
        "print(inspect.getmodule(split_patients).__file__)"
    )
    result = call(tmp_path, sys.executable, "-c", program, PYTHONPATH=str(installed))
    assert result.returncode == 0, result.stdout
    assert str(installed) in result.stdout


@pytest.mark.release
def test_the_wheel_has_every_file_of_the_package(installed):
    tracked = call(ROOT / "scripts", "git", "ls-files", "quorum").stdout.splitlines()
    assert "quorum/py.typed" in tracked
    assert not [name for name in tracked if not (installed / name).is_file()]


@pytest.mark.release
def test_an_installed_study_finds_the_pretrained_model_that_it_names(installed, tmp_path):
    command = (sys.executable, installed / "bin" / "quorum", "train", "--study", "nlst501", "-n")
    result = call(tmp_path, *command, PYTHONPATH=str(installed))
    assert result.returncode == 0, result.stdout
    assert (
        str(installed / "quorum/_project/workflow/extensions/ct_reader/pretrained/segmentation.pt")
        in result.stdout
    )


@pytest.mark.release
def test_the_installed_command_runs_the_workflow_in_any_folder(installed, tmp_path):
    command = (sys.executable, installed / "bin" / "quorum", "train")
    target = "results/split_patients/splits.csv"
    result = call(tmp_path, *command, target, PYTHONPATH=str(installed))
    assert result.returncode == 0, result.stdout
    assert (tmp_path / target).is_file()
    # The extensions are installed too: the rule learn_gates belongs to one.
    dry_run = call(tmp_path, *command, "--study", "digits", "-n", PYTHONPATH=str(installed))
    assert "learn_gates" in dry_run.stdout


def test_the_environment_of_nnunet_is_pinned_and_leaves_torchvision_out():
    needed = required("requirements-nnunet")
    assert needed <= set(CONSTRAINTS)
    assert {"nnunetv2", "torch"} <= needed
    assert "torchvision" not in needed
    recipe = (ROOT / "Makefile").read_text().split("$(NNUNET)/.installed:")[1]
    assert "--no-deps -r envs/requirements-nnunet.txt -c $(PINS)" in recipe


def test_nnunets_environment_installs_torch_with_its_own_gpu_libraries():
    commands = call(ROOT, "make", "--dry-run", "--always-make", "env-nnunet").stdout.splitlines()
    installs = [command for command in commands if "pip_install" in command]
    first_install = installs[0]
    assert "torch" in first_install.split()
    assert "--no-deps" not in first_install
    # Pins of these libraries would override those that torch's build asks for.
    assert not [name for name in CONSTRAINTS if name.startswith(GPU_LIBRARIES)]


def test_the_packages_of_snakemakes_extra_reports_are_required():
    needs = map(Requirement, importlib.metadata.requires("snakemake"))
    extra = {"extra": "reports"}
    names = {normalized(need.name) for need in needs if need.marker and need.marker.evaluate(extra)}
    assert "pygments" in names
    assert names <= required(*WORKFLOW_LISTS)


# As uv names them. The pins need macOS 14, as torch does.
PLATFORMS = ("x86_64-manylinux_2_28", "aarch64-apple-darwin", "x86_64-pc-windows-msvc")
# Published as source only, but pure Python: they need no compiler.
PURE_SOURCES = ("connection-pool",)


@pytest.mark.release
@pytest.mark.parametrize("platform", PLATFORMS)
def test_the_pins_resolve_to_wheels(platform):
    """Asks the package index for metadata; installs nothing."""
    sources = list(PURE_SOURCES)
    if "windows" not in platform:
        # Snakemake's, and the only one to compile: see docs/install.md
        sources.append("immutables")
    result = call(
        ROOT,
        *(sys.executable, "-m", "uv", "pip", "compile"),
        *("envs/requirements-read.txt", "envs/requirements.txt", "envs/requirements-export.txt"),
        f"envs/{EXTENSIONS_LIST}.txt",
        "--constraints=envs/constraints.txt",
        f"--python-platform={platform}",
        f"--python-version={(ROOT / '.python-version').read_text().strip()}",
        "--only-binary=:all:",
        *(f"--no-binary={name}" for name in sources),
        "--no-python-downloads",
        "--system-certs",
        MACOSX_DEPLOYMENT_TARGET="14.0",
    )
    assert result.returncode == 0, result.stdout
    resolved = read_pins(filter(PIN.match, result.stdout.splitlines()))
    assert {"torch", "imagecodecs", "onnxruntime"} <= set(resolved)
    unpinned = set(resolved) - set(CONSTRAINTS)
    assert not [name for name in unpinned if not name.startswith(GPU_LIBRARIES)]


def test_every_rules_conda_environment_exists():
    paths = {
        (rules.parent / name).resolve()
        for rules in (ROOT / "workflow/rules").rglob("*.smk")
        for name in re.findall(r'conda:\s+"(.+)"', rules.read_text())
    }
    assert paths
    assert [path for path in paths if not path.is_file()] == []
