"""Score findings by lesion: found or not, how well outlined, and both in one number."""

import numpy as np
from scipy import ndimage
from scipy.optimize import linear_sum_assignment

from quorum.evaluation.scores import HIT_IOU
from quorum.samples.consensus import consensus_mask
from quorum.samples.user_masks import TOUCHING


def score_lesions(findings: list, bits, num_readers: int, consensus="majority") -> dict:
    """Return the table lesion_summary's counts and scores of one series.

    Only lesions that at least half of the readers marked are to be found. Findings that overlap
    others don't count. A finding and a lesion belong together if their IoU is at least 0.1, one to
    one, with the largest sum of IoU.
    The findings are SeriesMasks with one component each, `bits` from `read_readers`.
    """
    truth, is_wanted = consensus_lesions(bits, num_readers, consensus)
    sizes = np.bincount(truth.ravel(), minlength=len(is_wanted) + 1)[1:]
    overlaps, own = np.zeros((len(findings), len(sizes))), np.zeros((len(findings), 1))
    for row, finding in enumerate(findings):
        box = [slice(a, a + n) for a, n in zip(finding.start, finding.mask.shape, strict=True)]
        inside = truth[tuple(box)][finding.mask]
        overlaps[row] = np.bincount(inside, minlength=len(sizes) + 1)[1:]
        own[row] = len(inside)
    is_counted = ~(overlaps[:, ~is_wanted] > 0).any(1) | (overlaps[:, is_wanted] > 0).any(1)
    overlaps, own = overlaps[is_counted][:, is_wanted], own[is_counted]
    iou = overlaps / np.maximum(own + sizes[is_wanted] - overlaps, 1)
    hits = iou[linear_sum_assignment(iou, maximize=True)]
    hits = hits[hits >= HIT_IOU]
    num_false, num_missed = len(iou) - len(hits), int(is_wanted.sum()) - len(hits)
    total = len(hits) + num_false / 2 + num_missed / 2
    return {
        "num_findings": len(findings), "num_not_counted": int((~is_counted).sum()),
        "num_lesions": int(is_wanted.sum()), "num_found": len(hits), "num_false": num_false,
        "dice_of_hits": float(np.mean(2 * hits / (1 + hits))) if len(hits) else None,
        # Kirillov 2019, doi 10.1109/CVPR.2019.00963
        "panoptic_quality": float(hits.sum() / total) if total else float("nan"),
    }  # fmt: skip


def consensus_lesions(bits, num_readers: int, consensus) -> tuple:
    """Return the lesions' consensus masks, numbered from 1, and which at least half marked."""
    labels, count = ndimage.label(bits > 0, structure=TOUCHING)
    truth, is_wanted = np.zeros(bits.shape, np.int32), np.zeros(count, bool)
    for number, window in enumerate(ndimage.find_objects(labels), 1):
        part = np.where(labels[window] == number, bits[window], 0)
        marked_by = int(np.bitwise_or.reduce(part, axis=None)).bit_count()
        # As for a region's scores, a majority is one of the readers who marked the lesion.
        count = num_readers if str(consensus).startswith("reader") else marked_by
        mask = consensus_mask(part, count, None, consensus)
        truth[window][mask] = number
        is_wanted[number - 1] = 2 * marked_by >= num_readers and mask.any()
    return truth, is_wanted
