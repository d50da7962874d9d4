"""The step of the rule split_patients."""

from pathlib import Path

import pandas as pd

from quorum.config.cohort import SplitConfig
from quorum.core.errors import check_name
from quorum.core.logs import LOG, log_counts
from quorum.core.provenance import step
from quorum.core.tables import read_table, write_table
from quorum.data.samples.listing import read_listing
from quorum.data.splits.stratification import (
    assign_parts,
    count_strata,
    join_copies,
    part_shares,
    patient_sites,
    published_parts,
)


@step
def split_patients(*, samples: Path, out_splits: Path, config: SplitConfig) -> None:
    """Split patients into a locked test set and balanced folds.

    All scans and samples of a patient are in the same part. If the data set has a published test
    set or published folds, they are kept. The other patients are assigned so that the parts are
    balanced by their numbers of patients, samples, and samples per class or stratum (for nodules:
    thirds of the diameter, and median malignancy below, at and above 3). With no more patients than
    folds, there is no test set. Patients with copies of one image in your own files stay together.

    Source: Sechidis et al. 2011, doi 10.1007/978-3-642-23808-6_10 (iterative stratification).

    Args:
        samples: Table `listed_samples`, one row per sample.
        out_splits: Table `splits` to write, one row per patient.
        config: Sizes of the parts.

    Raises:
        InputError: If there are fewer patients than folds, or a patient is in several parts of the
            published split.
    """
    sample_table = read_table(samples, "listed_samples")
    # Patients are split by their original IDs, since pseudonyms follow a random key.
    original_ids = sample_table["original_patient_id"].fillna(sample_table["patient_id"])
    listed_id_of = dict(zip(original_ids, sample_table["patient_id"], strict=True))
    sample_table["patient_id"] = original_ids
    counts = count_strata(sample_table)
    part_of = published_parts(sample_table, config.num_folds)
    unassigned = counts.drop(index=list(part_of))
    if len(unassigned):
        copy_groups = [sample.copy_group for sample in read_listing(samples)]
        first_of = join_copies(original_ids.tolist(), copy_groups)
        joined = unassigned.groupby(first_of).sum()
        if num_joined := len(unassigned) - len(joined):
            LOG.warning(
                "warning: patients who have a copy of another patient's image, and so are put into "
                "the same fold: %d",
                num_joined,
            )
        # If any part is published, no test set is drawn: the other patients all go to folds.
        test_fraction = 0.0 if part_of else _feasible_test_fraction(config, len(joined))
        shares = part_shares(test_fraction, config.num_folds)
        assigned = assign_parts(joined, shares, config.seed)
        part_of |= {patient_id: assigned[first_of[patient_id]] for patient_id in unassigned.index}

    splits = pd.DataFrame({"patient_id": counts.index, "num_samples": counts["samples"].to_numpy()})
    splits["part"] = splits["patient_id"].map(part_of)
    splits["patient_id"] = splits["patient_id"].map(listed_id_of)
    splits["site"] = splits["patient_id"].map(_sites(samples, config.site)) if config.site else None

    log_counts("patients", came_in=len(counts), went_out=len(splits))
    for part, totals in counts.groupby(pd.Series(part_of)).sum().iterrows():
        LOG.info("%s: %s", part, ", ".join(f"{name} {count}" for name, count in totals.items()))
    write_table(splits.sort_values("patient_id"), out_splits, "splits")


def _feasible_test_fraction(config: SplitConfig, num_patients: int) -> float:
    """Return the share of the test set; 0 if the folds need all patients."""
    if config.test_fraction and num_patients <= config.num_folds:
        LOG.info("no test set: only %d patients for %d folds", num_patients, config.num_folds)
        return 0.0
    return config.test_fraction


def _sites(samples: Path, column: str) -> pd.Series:
    """Return each patient's site, from a column of the listed samples, indexed by patient."""
    listed = read_listing(samples)
    covariates = pd.DataFrame([sample.covariates for sample in listed])
    check_name(column, sorted(covariates), "column of the samples", "correct split_patients.site")
    return patient_sites(covariates[column], [sample.patient_id for sample in listed])
