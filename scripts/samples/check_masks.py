r"""Find the masks outside the test set that look wrong without any model, before the training.

Example:
    python scripts/samples/check_masks.py \
        --shards results/make_samples/*.h5 \
        --splits results/split_patients/splits.csv \
        --out-faults out/faults.csv \
        --out-disagreements out/disagreements.csv
"""

from collections.abc import Iterator, Mapping
from operator import itemgetter
from pathlib import Path

from quorum.core.command_line import run_step

from quorum.agreement.disagreement import compare_marks
from quorum.agreement.voting import reader_indices
from quorum.core.logs import LOG, log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.splits.split import TEST_PART
from quorum.images.mask import Mask
from quorum.images.mask_faults import (
    DrawnCase,
    describe_faults,
    find_faults,
    measure_case,
)


@step
def check_masks(
    *,
    shards: list[Path],
    splits: Path | None = None,
    review: Path | None = None,
    out_faults: Path,
    out_disagreements: Path,
) -> None:
    """Find the masks outside the test set that look wrong without any model, before the training.

    These have empty slices in the middle of a structure, are empty although the other cases of
    their class aren't, or are far from all other readers' masks. In a cube, each reader's mark is
    also compared with the majority of the others'. No label changes, and the run goes on.

    Args:
        shards: The samples, from make_samples.
        splits: Table `splits`, if the study has one.
        review: Table `reviewed_labels`. The masks that it calls right get no warning.
        out_faults: Table `mask_faults` to write.
        out_disagreements: Table `disagreements` to write; it is empty for whole images.
    """
    samples = open_shards(shards)
    locked = _test_patients(splits) if splits else set()
    indices = [
        index
        for index in sorted(range(len(samples)), key=samples.stable_id)
        if samples.num_readers[index] and samples.patient_id[index] not in locked
    ]

    facts = []
    disagreements: list[Row] = []
    for index in progress(indices, "cases"):
        case = _drawn_case(samples, index)
        facts.append(measure_case(case, samples.legend))
        if not samples.is_whole:
            disagreements += _disagreement_rows(samples, index, case)
    faults = find_faults(facts)

    kind = {"data_kind": samples.data_kind}
    write_table([fault._asdict() | kind for fault in faults], out_faults, "mask_faults")
    disagreements.sort(key=itemgetter("dice"))
    write_table([row | kind for row in disagreements], out_disagreements, "disagreements")
    right = _called_right(review) if review else set()
    has_several_readers = bool(samples.reader_bits.max(initial=0) > 1)
    phrases = describe_faults(faults, right, names_readers=has_several_readers)
    if phrases:
        _warn(phrases, len(indices), out_faults)
    dropped = {"without masks, or in the test set": len(samples) - len(indices)}
    log_counts("cases", came_in=len(samples), dropped=dropped, went_out=len(indices))


def _test_patients(splits: Path) -> set[str]:
    parts = read_table(splits, "splits")
    return set(parts.loc[parts["part"] == TEST_PART, "patient_id"])


def _drawn_case(samples: SampleSet, index: int) -> DrawnCase:
    native = samples.native_masks(index)

    def mask_of(number: int, reader: int) -> Mask:
        if not samples.legend.object_kind:
            return native.masks.mask(number, reader)
        objects = native.instances[reader]
        of_class = (each.mask for each in objects if each.structure == samples.structures[number])
        return Mask.merge(native.geometry.shape, of_class)

    by_structure = {
        name: {
            samples.legend.reader_name(reader): mask_of(number, reader)
            for reader in reader_indices(samples.drawn_by[index][number])
        }
        for number, name in enumerate(samples.structures)
    }
    return DrawnCase(
        name=samples.sample_id[index],
        category=samples.columns["class"][index] if "class" in samples.columns else "",
        by_structure=by_structure,
        spacing_mm=native.geometry.spacing_mm,
        ignored=~native.coverage,
        is_sparse=bool(samples.is_sparse[index]),
    )


def _disagreement_rows(samples: SampleSet, index: int, cube: DrawnCase) -> Iterator[Row]:
    (marks,) = cube.by_structure.values()
    if len(marks) < 2:
        return
    names = {"sample_id": cube.name, "patient_id": samples.patient_id[index]}
    for reader, found in zip(marks, compare_marks([*marks.values()], cube.spacing_mm), strict=True):
        yield names | found._asdict() | {"reader": reader, "dice": round(found.dice, 6)}


def _called_right(review: Path) -> set[tuple[str, str]]:
    rows = read_table(review, "reviewed_labels").query("state == 'right'")
    return set(zip(rows["case"], rows["reader"].fillna(""), strict=True))


def _warn(phrases: Mapping[str, str], num_cases: int, table: Path) -> None:
    name, phrase = next(iter(phrases.items()))
    LOG.warning(
        "warning: the masks of %d of %d cases look wrong, such as %s: %s. The run goes on; see %s",
        len(phrases),
        num_cases,
        name,
        phrase,
        table,
    )


if __name__ == "__main__":
    run_step(check_masks)
