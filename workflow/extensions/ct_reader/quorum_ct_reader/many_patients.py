"""Read several patients' CTs, one after the other."""

from collections.abc import Iterable
from pathlib import Path

import pandas as pd

from quorum.chest.series.files import without_format
from quorum.chest.series.opening import open_surveyed
from quorum.chest.series.patient_files import split_by_patient
from quorum.chest.series.survey import Survey, survey
from quorum.core.errors import DiskError, InputError
from quorum.core.files import safe_file_name
from quorum.core.logs import LOG
from quorum.core.output_folders import check_output_folder, fill_folder
from quorum.core.tables import Row, write_table
from quorum.core.terminal import say
from quorum.pages.shared_folder import SHARED_FOLDER, sharing_line
from quorum_ct_reader.caveats import KNOWN_MISSES
from quorum_ct_reader.outputs.console import progress_bar
from quorum_ct_reader.outputs.folder import write_outputs
from quorum_ct_reader.outputs.main_findings import main_columns
from quorum_ct_reader.reading import ScanReader

_KIND = "read, several patients"


def read_patients(path: Path, reader: ScanReader, out_folder: Path, *, whole_scan: bool) -> None:
    """Read each patient's newest scan into a folder of its own, and list all findings in one table.

    A patient who fails is named, on the console and in patients.csv, and doesn't stop the others.

    Args:
        path: A folder or an archive, in any layout.
        reader: The models and their settings.
        out_folder: Gets the patients' folders, findings.csv and patients.csv.
        whole_scan: Whether to segment everywhere, without the detector.

    Raises:
        InputError: If no patient can be read, or the folder can't be filled.
    """
    check_output_folder(out_folder, kind=_KIND, source=path)
    surveys = split_by_patient(survey(path))
    patients: list[Row] = []
    findings: list[Row] = []
    failed = []
    for number, (patient, name) in enumerate(_folder_names(surveys).items(), start=1):
        say(f"{number} of {len(surveys)}: {patient}")
        try:
            table, limitations = _read(
                patient, surveys[patient], reader, out_folder / name, whole_scan=whole_scan
            )
        except DiskError:
            raise
        except Exception as error:
            reason = str(error) if isinstance(error, InputError) else repr(error)
            LOG.warning(
                "warning: the patient %s is skipped, because their CT wasn't read: %s",
                patient,
                reason,
            )
            patients.append({"patient_id": patient, "error": reason})
            failed.append(patient)
            continue
        findings += table.assign(patient_id=patient).to_dict("records")
        patients.append(
            {
                "patient_id": patient,
                "folder": name,
                "num_findings": len(table),
                "limitations": " ".join(limitations) or None,
            }
        )

    if len(failed) == len(patients):
        raise InputError(
            f"no patient in {path} could be read",
            "at least one patient with a usable chest CT",
            "see the warnings above, which say for each patient what is wrong with the files",
        )
    with fill_folder(out_folder, kind=_KIND) as folder:
        write_table(findings, folder / "findings.csv", "patient_findings")
        write_table(patients, folder / "patients.csv", "read_patients")
    say(f"Patients read: {len(patients) - len(failed)}. Findings listed: {len(findings)}.")
    if failed:
        say(f"Not read: {', '.join(failed)}. The reasons are in patients.csv.")
    shared = sharing_line(out_folder.resolve() / "*" / SHARED_FOLDER)
    say(KNOWN_MISSES, shared, f"table: {(out_folder / 'findings.csv').resolve()}")


def _read(
    patient: str, files: Survey, reader: ScanReader, folder: Path, *, whole_scan: bool
) -> tuple[pd.DataFrame, list[str]]:
    """Fill a patient's folder. Return only the findings and limitations, to free the scan."""
    with progress_bar() as on_stage:
        scan = open_surveyed(files, patient)
        reading = reader.read(scan, whole_scan=whole_scan, on_stage=on_stage)
        write_outputs(reading, folder)
    return main_columns(reading.table()), reading.limitations


def _folder_names(patients: Iterable[str]) -> dict[str, str]:
    """Return a name for each patient that is distinct even if the file system ignores case."""
    names = {}
    taken = set()
    for patient in patients:
        name = safe_file_name(without_format(patient).replace("/", "_"))
        while name.casefold() in taken:
            name += "_"
        taken.add(name.casefold())
        names[patient] = name
    return names
