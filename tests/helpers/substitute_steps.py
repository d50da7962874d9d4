"""Steps that only create their outputs, to test the real rules and Snakemake in a few seconds."""

from pathlib import Path

from script_files import script_files

EVENTS = "events.txt"
SCRIPT = f'''\
import glob, os, random, sys, time
from pathlib import Path

FOLDERS = ("--out-folder", "--out-tensorboard", "--out-tables")
rule = Path(__file__).stem
time.sleep(random.uniform(0, 0.03))  # so that jobs end in any order
outputs = []
for word in sys.argv[1:]:
    if word.startswith("--"):
        flag = word
    elif flag.startswith("--out-"):
        outputs.append(word)
        Path(word).mkdir(parents=True) if flag in FOLDERS else Path(word).touch()
num_shards = len(glob.glob("results/**/download_images/shard??", recursive=True))
with open("{EVENTS}", "a") as events:
    print(rule, outputs[0], num_shards, file=events)
'''


def substitute_steps(project: Path):
    """Replace all scripts in a copy of the project."""
    for script in script_files(project).values():
        script.write_text(SCRIPT)


def read_events(project: Path) -> list[tuple[str, str, int]]:
    """Return and forget the finished jobs: rule, first output, and downloaded shards on disk."""
    path = project / EVENTS
    lines = path.read_text().splitlines() if path.is_file() else []
    path.unlink(missing_ok=True)
    return [(rule, output, int(count)) for rule, output, count in map(str.split, lines)]


def rules_run(project: Path) -> list[str]:
    """Return and forget the rules of the finished jobs, in their order."""
    return [rule for rule, _, _ in read_events(project)]
