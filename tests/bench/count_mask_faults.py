"""Count the cases that the checks without a model flag in real sets, and the planted faults found.

    python tests/bench/count_mask_faults.py FOLDER...

Each folder is read as `quorum inspect` reads it. One that workflow/benchmark/lay_out.py wrote is
counted with both its parts together. Each fault is planted alone, in one reader's masks of a case.
"""

import argparse
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from quorum.cases.reading import read_masks
from quorum.cases.settings import read_settings
from quorum.folders.description import describe_folder
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.images.mask_faults import DrawnCase, find_faults, measure_case


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folders", type=Path, nargs="+")
    parser.add_argument("--max-planted", type=int, default=50, help="cases of each set and fault")
    options = parser.parse_args()
    for folder in options.folders:
        print(
            f"{folder}:", *count(*read_cases(folder), options.max_planted), sep="\n  ", flush=True
        )


def read_cases(folder: Path) -> tuple[list[DrawnCase], Legend]:
    parts = [folder / "training", folder / "held_out"]
    parts = parts if parts[0].is_dir() else [folder]
    settings = read_settings(parts[0], None)
    cases = []
    for part in parts:
        description = describe_folder(part, settings, needs_images=None, threads=1)
        for case in description.cases:
            masks = read_masks(case, part).as_drawn()
            spacing_mm = masks.geometry.spacing_mm
            cases.append(DrawnCase(case.name, case.category or "", masks.by_structure, spacing_mm))
    return cases, description.legend


def count(cases: list[DrawnCase], legend: Legend, max_planted: int) -> Iterator[str]:
    facts = [measure_case(case, legend) for case in cases]
    flagged = {fault.case: fault.detail for fault in find_faults(facts)}
    yield f"unspoiled: {len(flagged)} of {len(cases)} flagged {flagged or ''}"

    rng = np.random.default_rng(0)
    are_found = defaultdict(list)
    usable = [k for k, case in enumerate(facts) if case.present and case.name not in flagged]
    for number in rng.permutation(usable)[:max_planted]:
        for fault, spoiled in plant(cases[number], legend, rng):
            others = [*facts[:number], *facts[number + 1 :]]
            faults = find_faults([*others, measure_case(spoiled, legend)])
            are_found[fault].append(any(each.case == spoiled.name for each in faults))
    yield from (f"{fault}: {sum(found)} of {len(found)}" for fault, found in are_found.items())


def plant(
    case: DrawnCase, legend: Legend, rng: np.random.Generator
) -> Iterator[tuple[str, DrawnCase]]:
    """Yield the name of each fault that suits a case, and the case with it."""
    readers = list(next(iter(case.by_structure.values())))
    reader = readers[rng.integers(len(readers))]
    drawn = {name: each[reader] for name, each in case.by_structure.items() if reader in each}
    drawn = {name: mask for name, mask in drawn.items() if mask.num_voxels}
    if not drawn:
        return
    shape = next(iter(drawn.values())).shape

    def with_masks(masks: dict[str, Mask], readers: list[str]) -> DrawnCase:
        changed = {
            name: case.by_structure[name] | dict.fromkeys(readers, mask)
            for name, mask in masks.items()
        }
        return case._replace(by_structure={**case.by_structure, **changed})

    yield "empty mask", with_masks(dict.fromkeys(drawn, Mask.merge(shape, ())), readers)
    if len(readers) > 1:
        mirrored = {name: Mask.of(mask.to_array()[:, ::-1]) for name, mask in drawn.items()}
        yield "one reader's mask upside down", with_masks(mirrored, [reader])
    if min(shape) == 1 or legend.object_kind:
        return
    # Isotropic volumes may be drawn in any plane.
    axis = rng.integers(3) if len(set(case.spacing_mm)) == 1 else np.argmax(case.spacing_mm)
    one = list(drawn)[rng.integers(len(drawn))]
    scopes = {"all structures": drawn} | (
        {"one structure": {one: drawn[one]}} if len(drawn) > 1 else {}
    )
    for scope, masks in scopes.items():
        side = Mask.merge(shape, masks.values()).box[axis]
        length = side.stop - side.start
        for num_slices in (number for number in (1, 3) if length >= number + 2):
            offset = round(rng.uniform(0.25, 0.75) * length - num_slices / 2)
            start = side.start + int(np.clip(offset, 1, length - num_slices - 1))
            box = [slice(0, size) for size in shape]
            box[axis] = slice(start, start + num_slices)
            cut = {name: mask.without(Mask.filled(shape, box)) for name, mask in masks.items()}
            yield f"{num_slices} slices skipped in {scope}", with_masks(cut, [reader])


if __name__ == "__main__":
    main()
