"""The catalogue's collections match the pinned index, and adding one needs no code."""

import pandas as pd
import pytest
from needs import ROOT, slow_except
from pinned_index import series_of

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.lidc.pylidc_database import read_contours
from quorum.data.download.catalog import (
    IdcCollection,
    catalog_entry,
    read_catalog,
    read_series_list,
)
from quorum.data.download.idc_index import collection_series, index_path, listed_series
from scripts.download.list_dataset import list_dataset

pytestmark = pytest.mark.integration

CATALOG = ROOT / "config" / "datasets.yaml"
DOWNLOADABLE = {
    name: entry for name, entry in read_catalog(CATALOG).items() if isinstance(entry, IdcCollection)
}


def run_list_dataset(tmp_path, name, *, datasets=CATALOG, index=None):
    list_dataset(datasets=datasets, dataset=name, index=index, out_series=tmp_path / "series.csv")
    return read_table(tmp_path / "series.csv", "dataset_series")


def test_every_entry_names_the_release_that_the_environment_pins():
    pins = (ROOT / "envs" / "constraints.txt").read_text().splitlines()
    pinned = [pin.replace("==", " ") for pin in pins if pin.startswith("idc-index-data==")]
    releases = {entry.release for entry in DOWNLOADABLE.values()}
    assert [*releases] == pinned


@pytest.mark.parametrize("name", slow_except(DOWNLOADABLE, "rider_lung_ct"))
def test_an_entrys_size_licence_and_doi_match_the_pinned_index(name):
    entry = DOWNLOADABLE[name]
    series = series_of(name)
    assert len(series) == entry.num_series
    assert series["num_bytes"].sum() / 1e9 == pytest.approx(entry.size_gb, abs=0.06)
    # The entry separates its licences by commas, and a licence's own name can contain one.
    licences = ", ".join(series["license"].unique())
    assert set(licences.split(", ")) == set(entry.licence.split(", "))
    assert series["doi"].str.lower().mode().tolist() == [entry.doi]
    assert series["series_uid"].is_unique


def test_a_listed_series_under_another_licence_is_refused():
    series = pd.DataFrame({"series_uid": ["1", "2"], "license": ["CC BY 3.0", "CC BY-NC 3.0"]})
    series_list = pd.DataFrame({"series_uid": ["1", "2", "3"], "licence": "CC BY 3.0"})
    assert listed_series(series, series_list[:1])["series_uid"].tolist() == ["1"]
    # Series 2 has another licence, and series 3 doesn't exist.
    with pytest.raises(InputError, match=r"lacks 2 of the series.*such as 2"):
        listed_series(series, series_list)


def test_the_pretrained_models_learn_only_from_series_that_allow_any_use():
    licences = read_series_list(CATALOG, "pretrained_series")["licence"]
    assert set(licences) == {"CC BY 3.0", "CC BY 4.0"}


def test_the_scans_to_paste_into_are_in_the_index_and_have_no_nodule():
    series_uids = series_of("pasting_series")["series_uid"]
    assert len(series_uids) == catalog_entry(CATALOG, "pasting_series").num_series
    assert not series_uids.isin(read_contours()["series_uid"]).any()


def test_a_new_entry_in_the_catalogue_is_enough_to_list_a_collection(tmp_path):
    text = CATALOG.read_text()
    # Copy the entry upenn_gbm under a new name, and point it at the CT of rider_lung_ct.
    start = text.index("upenn_gbm:")
    new = (
        text[start : text.index("lung_pet_ct_dx:")]
        .replace("upenn_gbm", "rider_pet")
        .replace("modality: [MR, SEG]", "modality: CT")
        .replace("  described: CaPTk|AIMI", "#")  # removes the filter on the series' descriptions
    )
    new = new.replace("collection: rider_pet", "collection: rider_lung_ct")
    (tmp_path / "datasets.yaml").write_text(text + new)
    series = run_list_dataset(tmp_path, "rider_pet", datasets=tmp_path / "datasets.yaml")
    assert len(series) == 561  # the CT series of rider_lung_ct in the pinned index


def test_unknown_names_get_the_closest_one():
    with pytest.raises(InputError, match="'rider_lung_ct', the closest valid name"):
        catalog_entry(CATALOG, "rider_lung")
    with pytest.raises(InputError, match=r"the collection 'lidc_idry'.*'lidc_idri'"):
        collection_series(index_path(), "lidc_idry", "CT")


def test_a_catalogue_with_an_unknown_key_is_refused(tmp_path):
    path = tmp_path / "datasets.yaml"
    path.write_text(CATALOG.read_text().replace("  licence:", "  license:", 1))
    with pytest.raises(InputError, match="unknown key 'license'"):
        read_catalog(path)


def test_an_index_that_lacks_a_column_or_is_not_parquet_is_refused(tmp_path):
    path = tmp_path / "index.parquet"
    pd.DataFrame({"collection_id": ["x"]}).to_parquet(path)
    with pytest.raises(InputError, match="lacks the columns Manufacturer, Modality"):
        run_list_dataset(tmp_path, "lidc_idri", index=path)
    path.write_bytes(b"<html>")
    with pytest.raises(InputError, match="can't be read"):
        run_list_dataset(tmp_path, "lidc_idri", index=path)


def test_a_collection_that_must_be_requested_says_where(tmp_path):
    name = next(name for name in read_catalog(CATALOG) if name not in DOWNLOADABLE)
    with pytest.raises(InputError, match="download it yourself from http"):
        run_list_dataset(tmp_path, name)
