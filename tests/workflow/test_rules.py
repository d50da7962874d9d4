"""Each rule's command fits its step's signature, and steps start quickly."""

import re
import subprocess
import sys
from pathlib import Path

from quorum.core.command_line import parse_flags

import pytest
from rule_steps import SCRIPTS, parse_command, step_module, step_of
from script_files import script_files
from steps_in_process import Command, planned_commands
from workflow_copy import ROOT, copy_project, planned_jobs, shared_dry_run, snakemake

RULE_FILES = [*ROOT.glob("workflow/rules/**/*.smk"), *ROOT.glob("workflow/extensions/*/rules.smk")]
RULES = {
    name
    for path in RULE_FILES
    for name in re.findall(r"^rule (\w+):", path.read_text(), re.MULTILINE)
}
# What the default run doesn't make, so that each rule is requested once.
OTHER_TARGETS = [
    "score_ranking/unet/rankings.csv",
    "search_skips/fold0_seed0.yaml",
    "learn_gates/gates.csv",
    "infer_membership/unet.csv",
    "generate_nodules/synthetic_few/fold0_seed0",
    "cut_out_nodules/volumes",
    "download_weights/lesion.weights",
    "extract_features/lesion.h5",
    "require_samples/dropped.csv",
    "score_radiomics",
    "preview_masks",
    "check_labels/suspects.csv",
    "measure_fit/unet/fold0_seed0.csv",
    "compare_rounds/gains.csv",
    "list_dataset/rider_lung_ct.csv",
    "reproduce_papers/results.csv",
]
STEPS_WITH_NETWORKS = {
    "check_labels",
    "explain_predictions",
    "export_encoder",
    "extract_features",
    "infer_membership",
    "learn_gates",
    "generate_nodules",
    "measure_fit",
    "predict_external",
    "predict_samples",
    "preview_masks",
    "score_other_tasks",
    "score_radiomics",
    "search_skips",
    "train_model",
    "train_nnunet",
    "export_pretrained",
}


@pytest.fixture(scope="module")
def commands(tmp_path_factory) -> list[Command]:
    """The command of every job in dry runs of sources that cover all rules."""
    folder = copy_project(tmp_path_factory.mktemp("rules") / "project")
    (folder / "annotations.xml").touch()
    images = folder / "my {x} & images"  # a name that commands must quote
    images.mkdir()
    for needed_file in ("write_report", "train_model/unet/run/model.pt"):
        (folder / "other" / needed_file).mkdir(parents=True)
    for part in ("fold0", "test"):
        (folder / "my masks" / part).mkdir(parents=True)
    settings = [
        "external_models={Mine: my masks}",
        "plan_shards={num_shards: 1}",
        "train_nnunet={schedules: [small]}",
        "judge_fifth_reader={opens_test_set: true, without_verdict: true}",
        "extensions={export_pretrained: {earlier_models: [other/train_model/unet/run/model.pt]}}",
        "final_models=[unet]",
        "papers=all",
        "explain_predictions={num_samples: 2}",
    ]
    # Each key completes `source={kind: ...}`. Its targets are planned in addition to `all`.
    targets_by_source = {
        "phantom": [f"results/{path}" for path in OTHER_TARGETS],
        "idc": [],
        f"local, root: '{images}'": [],
        f"fundus, root: '{images}'": [],
    }
    jobs = []
    for source, targets in targets_by_source.items():
        # Fundus photographs have no ratings.
        experiments = (
            "experiments=[unet]" if "fundus" in source else "experiments=[unet, suspicion]"
        )
        config = ["--config", *settings, experiments, f"source={{kind: {source}}}"]
        result = snakemake(folder, "-n", "-p", *config, "--", "all", *targets)
        jobs += planned_commands(result)
        uses_own_images = "root" in source
        assert not uses_own_images or images.name in result.stdout
    xml = "read_annotations={xml: annotations.xml}"
    jobs += planned_commands(snakemake(folder, "-n", "-p", "read_xml", "--config", xml))
    for name in ("nlst501", "medmnist_xray", "nodules", "ladder"):
        jobs += planned_commands(shared_dry_run(name))
    return jobs


def test_every_rule_has_a_script_and_the_scripts_folder_has_no_others():
    assert set(SCRIPTS) >= RULES
    assert set(script_files(ROOT)) <= RULES


@pytest.mark.parametrize("path", RULE_FILES, ids=lambda path: f"{path.parent.name}/{path.name}")
def test_a_rule_runs_and_digests_the_script_of_its_own_name(path):
    for name, body in re.findall(r"^rule (\w+):\n((?: .*\n)+)", path.read_text(), re.M):
        (script,) = re.findall(r"\{params.scripts:q\}/(\S+)", body)
        assert SCRIPTS[name].match(f"scripts/{script}")
        assert set(re.findall(r'step_code\("(\w+)"', body)) <= {name}


def test_every_job_is_repeated_if_snakemakes_records_are_lost():
    """Each rule that needs no other rule has the input `RECORDS`."""
    for name in ("config", "lidc", "lung_tumours", "medmnist_xray"):
        for job in re.split(r"^(?:local)?rule ", shared_dry_run(name).stdout, flags=re.M)[1:]:
            assert re.search(r"^    input: .*(results/|\.snakemake/results_)", job, re.M), job


def test_the_stages_have_the_rules_of_the_three_main_studies_and_no_others():
    stages = "".join(path.read_text() for path in ROOT.glob("workflow/rules/*.smk"))
    declared = re.findall(r"^(?:rule|use rule \w+ as) (\w+)", stages, re.MULTILINE)
    jobs = [
        job for name in ("config", "nodules", "lidc") for job in planned_jobs(shared_dry_run(name))
    ]
    assert set(declared) == {job.partition(":")[0] for job in jobs}


def test_the_dry_runs_cover_every_rule(commands):
    assert {command.rule for command in commands} == RULES


def test_each_jobs_flags_are_accepted_by_its_step_and_name_an_output(commands):
    for command in commands:
        assert any(name.startswith("out_") for name in parse_command(command)), command.rule


@pytest.mark.parametrize("rule", SCRIPTS)
def test_a_steps_help_succeeds_and_shows_its_docstring(rule, capsys):
    step = step_of(rule)
    with pytest.raises(SystemExit) as stop:
        parse_flags(step, ["--help"])
    assert not stop.value.code
    first_word = step.__doc__.split()[0]
    assert first_word in capsys.readouterr().out


@pytest.mark.parametrize("rule", SCRIPTS)
def test_a_steps_docstring_describes_each_parameter(rule):
    step = step_of(rule)
    for parameter in step.__annotations__.keys() - {"return"}:
        assert f"{parameter}: " in step.__doc__, parameter


def test_a_dry_run_imports_nothing_slow(project):
    snakefile = Path(project, "Snakefile")
    check = "assert not {'torch', 'scipy', 'pydicom', 'matplotlib', 'h5py'} & set(sys.modules)"
    # The check runs inside Snakemake, as the Snakefile's last line.
    snakefile.write_text(f"{snakefile.read_text()}\n{check}\n")
    result = snakemake(project, "-n")
    assert result.returncode == 0, result.stdout


@pytest.mark.slow
def test_nnunet_is_scored_without_any_other_experiment(project):
    settings = ("experiments=[]", "train_nnunet={schedules: [small]}")
    jobs = planned_jobs(snakemake(project, "-n", "--config", *settings))
    assert {"score_segmentations", "compare_experiments"} <= {job.split(":")[0] for job in jobs}


@pytest.mark.slow
def test_only_steps_that_need_them_import_the_slow_packages():
    """torch takes 2 s to import, and most of a run's fifty jobs don't need it."""
    code = (
        "import importlib, sys; sys.path.insert(0, 'scripts')\n"
        "from quorum.core.extensions import find_extensions\n"
        "for extension in find_extensions():\n"
        "    extension.make_importable()\n"
        "for name in sys.argv[1:]:\n"
        "    importlib.import_module(name)\n"
        "    slow = {'torch', 'monai', 'lightning_fabric'} & set(sys.modules)\n"
        "    assert not slow, (name, slow)"
    )
    modules = [step_module(rule) for rule in sorted(RULES - STEPS_WITH_NETWORKS)]
    argv = [sys.executable, "-c", code, *modules]
    result = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr


@pytest.mark.slow
def test_reading_a_folder_imports_simpleitk_only_for_a_volume():
    code = "import sys, scripts.filter.list_samples, quorum.data.datasets.folder.samples\n"
    code += "assert 'SimpleITK' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=True)


@pytest.mark.slow
def test_the_steps_that_only_read_shards_import_no_reader_of_image_files():
    rules = ("split_patients", "train_model", "predict_samples", "measure_fit", "write_report")
    code = f"import sys, {', '.join(map(step_module, rules))}\n"
    code += "assert not {'pydicom', 'tifffile', 'nibabel', 'SimpleITK'} & set(sys.modules)"
    subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=True)
