"""Predict cancer from the clinical columns alone, by scikit-learn's logistic regression."""

import argparse
import time
from pathlib import Path

import pandas as pd
from network_runs import CLINICAL_ALONE, NETWORK_RUNS
from records import describe_origin, write_record
from sklearn.compose import make_column_selector, make_column_transformer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler


def main() -> None:
    """Write a record, and the held-out predictions in the form of `quorum predict`."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, help="the output of lay_out.py")
    parser.add_argument("out_record", type=Path)
    options = parser.parse_args()
    run = NETWORK_RUNS[CLINICAL_ALONE]
    assert run.settings
    columns = run.settings["clinical"]
    training = pd.read_csv(options.data / "training/labels.csv")
    held_out = pd.read_csv(options.data / "held_out/images/clinical.csv")

    started_s = time.process_time()
    numbers = make_pipeline(SimpleImputer(add_indicator=True), StandardScaler())
    encoder = make_column_transformer(
        (numbers, make_column_selector(dtype_include="number")), remainder=OneHotEncoder()
    )
    model = make_pipeline(encoder, LogisticRegression())
    model.fit(training[columns], training["class"] == "malignant")
    record = {"set": run.data_set, "measure": "AUROC", **describe_origin()}
    record |= {"training_cpu_s": round(time.process_time() - started_s), "settings": run.settings}

    predictions = {
        "image": held_out["image"].str.removesuffix(".png"),
        "class": "malignant",
        "probability": model.predict_proba(held_out[columns])[:, 1],
    }
    folder = options.out_record.with_name("predictions")
    folder.mkdir(exist_ok=True)
    pd.DataFrame(predictions).to_csv(folder / "classes.csv", index=False)
    write_record(record, options.out_record)


if __name__ == "__main__":
    main()
