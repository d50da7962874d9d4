"""Keep a suspect listed until its labels change or are called right.

A model learns a wrong mask that stays in its training, and then finds nothing wrong with it.
"""

import functools
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace

import pandas as pd

from quorum.cases.label_digests import masks_digest, texts_digest
from quorum.core.tables import Row
from quorum.data.samples.shards import SampleSet
from quorum.pages.formatting import Record, python_rows
from quorum.results.label_checks.suspicion import Cause, Suspicion

_EARLIER = "in an earlier round"


class SuspectMemory:
    """The earlier suspects of a study, with the user's decisions.

    Args:
        remembered: Table `remembered_suspects`.
        review: Table `reviewed_labels`.
        samples: Today's.
        image_digests: By sample. An image keeps its digest if it is renamed or relabelled.
    """

    def __init__(
        self,
        remembered: pd.DataFrame,
        review: pd.DataFrame,
        samples: SampleSet,
        image_digests: Mapping[str, str],
    ) -> None:
        self._samples = samples
        self._image_digests = image_digests
        self._rows: dict[tuple[str, str | None], list[Record]] = defaultdict(list)
        for row in python_rows(remembered):
            self._rows[row["image_digest"], row["reader"]].append(row)
        self._review: dict[str, list[Record]] = defaultdict(list)
        for row in python_rows(review):
            self._review[row["case"]].append(row)
        self._with_seen_labels = {
            key for key, rows in self._rows.items() if any(row["is_called_right"] for row in rows)
        }
        self._masks_digest = functools.cache(self._digest_masks)

    def recall(self, suspicions: Sequence[Suspicion]) -> list[Suspicion]:
        """Return today's suspicions as they are to be listed, and remember those that stand out."""
        recalled = list(map(self._recall, suspicions))
        for suspicion in sorted(suspicions, key=lambda each: each.priority):
            if suspicion.stands_out:
                self._remember(suspicion)
        return recalled

    def rows(self) -> list[Row]:
        """Return the table `remembered_suspects`."""
        return [dict(row) for rows in self._rows.values() for row in rows]

    def _recall(self, suspicion: Suspicion) -> Suspicion:
        if self._is_called_right(suspicion):
            return replace(suspicion, is_called_right=True)
        earlier = self._earlier(suspicion)
        if suspicion.cause or (suspicion.stands_out and not (earlier and earlier["cause"])):
            return suspicion
        if earlier:
            has_masks = suspicion.reader is not None
            is_gone = has_masks and earlier["structure"] not in self._samples.structures
            return replace(
                suspicion,
                is_remembered=True,
                cause=earlier["cause"] and Cause(earlier["cause"]),
                detail=f"{_EARLIER}: {earlier['detail'] or 'it stood out'}",
                structure=suspicion.structure if is_gone else earlier["structure"],
                fit=suspicion.fit if suspicion.structure == earlier["structure"] else None,
                other_index=self._samples.index_of.get(earlier["other_case"]),
            )
        # The user's table also outlasts the results.
        if self._said(suspicion, "open"):
            return replace(suspicion, is_remembered=True, detail=f"it stood out {_EARLIER}")
        return suspicion

    def _is_called_right(self, suspicion: Suspicion) -> bool:
        """A decision without a digest belongs to the labels that it is first seen with."""
        decisions = self._said(suspicion, "right")
        rows = self._rows_of(suspicion)
        if all(decision["knows_mask"] for decision in decisions):
            rows[:] = [row for row in rows if not row["is_called_right"]]
            return bool(decisions)
        is_as_seen = self._earlier(suspicion, is_called_right=True) is not None
        key = self._image_digest(suspicion), self._reader(suspicion)
        if not (is_as_seen or key in self._with_seen_labels):
            rows.append(self._key(suspicion) | {"is_called_right": True})
            return True
        return is_as_seen or any(decision["knows_mask"] for decision in decisions)

    def _remember(self, suspicion: Suspicion) -> None:
        if earlier := self._earlier(suspicion):
            if earlier["cause"] and not suspicion.cause:
                return
            self._rows_of(suspicion).remove(earlier)
        other = suspicion.other_index
        evidence = {
            "is_called_right": False,
            "cause": suspicion.cause and suspicion.cause.value,
            "detail": suspicion.detail or None,
            "other_case": None if other is None else self._samples.sample_id[other],
            "structure": suspicion.structure,
        }
        self._rows_of(suspicion).append(self._key(suspicion) | evidence)

    def _said(self, suspicion: Suspicion, state: str) -> list[Record]:
        rows = self._review.get(self._samples.sample_id[suspicion.index], ())
        readers = (None, self._reader(suspicion))
        return [row for row in rows if row["state"] == state and row["reader"] in readers]

    def _earlier(self, suspicion: Suspicion, *, is_called_right: bool = False) -> Record | None:
        rows = (
            row for row in self._rows_of(suspicion) if row["is_called_right"] == is_called_right
        )
        return next((row for row in rows if row["labels_digest"] == self._digest(suspicion)), None)

    def _rows_of(self, suspicion: Suspicion) -> list[Record]:
        return self._rows[self._image_digest(suspicion), self._reader(suspicion)]

    def _key(self, suspicion: Suspicion) -> Row:
        return {
            "image_digest": self._image_digest(suspicion),
            "reader": self._reader(suspicion),
            "labels_digest": self._digest(suspicion),
        }

    def _image_digest(self, suspicion: Suspicion) -> str:
        sample_id = self._samples.sample_id[suspicion.index]
        return self._image_digests.get(sample_id, sample_id)

    def _reader(self, suspicion: Suspicion) -> str | None:
        reader = suspicion.reader
        return None if reader is None else self._samples.legend.reader_name(reader)

    def _digest(self, suspicion: Suspicion) -> str:
        if suspicion.reader is None:
            return texts_digest([f"class {suspicion.structure}"])
        return self._masks_digest(suspicion.index, suspicion.reader)

    def _digest_masks(self, index: int, reader: int) -> str:
        samples = self._samples
        native = samples.native_masks(index)
        if native.instances:
            return masks_digest((each.structure, each.mask) for each in native.instances[reader])
        structures = enumerate(samples.structures)
        return masks_digest((name, native.masks.mask(k, reader)) for k, name in structures)
