"""Rules match their scripts' flags, and scripts start quickly."""

import contextlib
import importlib
import io
import re
import shlex
import subprocess
import sys

import pytest
from workflow_copy import ROOT, copy_project, snakemake

SCRIPTS = sorted(path.stem for path in (ROOT / "scripts").glob("*.py"))
RULES = set(
    re.findall(
        r"^(?:rule|checkpoint) (\w+):",
        "".join(path.read_text() for path in (ROOT / "workflow" / "rules").glob("*.smk")),
        re.M,
    )
)
# Not made by the default run, so that each rule is requested once.
OTHERS = [
    "search_skips/fold0_seed0.yaml",
    "compare_networks/networks.csv",
    "learn_gates/gates.csv",
    "infer_membership/unet3d.csv",
    "export_encoder/encoder.md",
    "paint_nodules/painted_few/fold0_seed0",
    "score_radiomics",
    "list_dataset/rider_lung_ct.csv",
]


@pytest.fixture(scope="module")
def commands(tmp_path_factory) -> dict:
    """The flags that each rule passes to its script, for sources that cover all rules."""
    folder = copy_project(tmp_path_factory.mktemp("rules") / "project")
    (folder / "marks.xml").touch()
    images = folder / "my {x} & images"
    images.mkdir()
    settings = [
        f"read_annotations={{xml: {folder / 'marks.xml'}}}",
        "plan_shards={num_shards: 1}",
        "experiments=[unet3d, suspicion]",
        "train_nnunet={schedules: [small]}",
        "compare_with_readers={opens_test_set: true}",
        "needs={phantom: config/pasted_nodules.yaml}",
        "final_models=[unet3d]",
    ]
    found = {}
    sources = {
        "phantom": OTHERS,
        "idc": [],
        f"local, root: '{images}'": [],
        f"fundus, root: '{images}'": [],
    }
    for source, targets in sources.items():
        flags = ("-n", "-p", "--config", *settings, f"source={{kind: {source}}}", "--", "all")
        result = snakemake(folder, *flags, *(f"results/{path}" for path in targets))
        assert result.returncode == 0, result.stdout
        assert "root" not in source or images.name in result.stdout
        for name, words in re.findall(r"python scripts/(\w+)\.py (.*)", result.stdout):
            flags = {word for word in shlex.split(words) if re.fullmatch(r"--[a-z].*", word)}
            found[name] = found.get(name, set()) | flags
    return found


def help_of(script: str) -> str:
    """Return the output of a script's `--help`."""
    with contextlib.redirect_stdout(io.StringIO()) as text, pytest.raises(SystemExit) as end:
        importlib.import_module(script).main(["--help"])
    assert not end.value.code
    return text.getvalue()


def test_each_rule_gives_its_script_flags_that_it_has(commands):
    assert set(commands) == RULES
    for name, flags in commands.items():
        assert flags
        assert flags <= set(re.findall(r"--[a-z][a-z0-9-]*", help_of(name))), name


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script_says_what_it_reads_and_writes(name):
    text = help_of(name)
    assert "Reads" in text
    assert "Writes" in text


@pytest.mark.slow
def test_only_scripts_that_need_them_import_the_slow_packages():
    """torch takes 2 s to import, and most of a run's fifty jobs don't need it."""
    code = (
        "import importlib, sys; sys.path.insert(0, 'scripts')\n"
        "for name in sys.argv[1:]:\n"
        "    importlib.import_module(name)\n"
        "    slow = {'torch', 'monai', 'lightning_fabric'} & set(sys.modules)\n"
        "    assert not slow, (name, slow)"
    )
    heavy = {
        "train_",
        "predict_",
        "explain_",
        "score_experiment",
        "score_radiomics",
        "score_series",
    }
    heavy |= {
        "export_",
        "learn_gates",
        "search_skips",
        "compare_networks",
        "segment_images",
        "write_page",
    }
    heavy |= {"paint_nodules", "infer_membership", "serve_sites", "write_reader"}
    light = [name for name in SCRIPTS if not name.startswith(tuple(heavy))]
    words = [sys.executable, "-c", code, *light]
    result = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
