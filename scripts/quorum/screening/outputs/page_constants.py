"""The constants that the page's JavaScript shares with the Python code that it repeats.

The page imports them from "./constants.js", which is generated when a page is written. Their types
and meanings are declared in screening/page/constants.d.ts, under the names on the left.
"""

from pydantic.alias_generators import to_camel

from quorum.chest import lungs as lung_masks
from quorum.chest import mass_components, nodule_masks, ordinal, peaks, rating_scales
from quorum.images import intensities, padding, resampling, sliding_windows
from quorum.screening.candidates import aorta, masses
from quorum.screening.caveats import TOO_MANY_CANDIDATES
from quorum.screening.guidelines import ordering
from quorum.screening.guidelines import recommendations as guidelines
from quorum.screening.lungs import extent as lung_checks
from quorum.screening.masks import segmenter
from quorum.screening.measurements import calipers, collecting, lesions, size
from quorum.screening.outputs.page_input_constants import input_constants


def shared_constants() -> dict[str, object]:
    """Return the constants by their names in JavaScript; all values can be written as JSON."""
    return {
        **input_constants(),
        # Images
        "PADDING_BELOW_HU": padding.PADDING_BELOW_HU,
        "ROUNDING_TOLERANCE_HU": resampling.ROUNDING_HU,
        "BACKGROUND_FRACTION": intensities.BACKGROUND_SHARE,
        "MIN_GREY_LEVELS": intensities.MIN_GREY_LEVELS,
        # Lungs
        "AIR_BELOW_HU": lung_masks.AIR_HU,
        "SOFT_TISSUE_ABOVE_HU": lung_masks.SOFT_HU,
        "GAS_BELOW_HU": lung_masks.GAS_HU,
        "MIN_BODY_SIDES": lung_masks.MIN_BODY_SIDES,
        "LUNG_WALL_VOX": lung_masks.WALL_VOX,
        "MIN_PARENCHYMA_FRACTION": lung_masks.MIN_PARENCHYMA_SHARE,
        "LUNG_BASE_FRACTION": lung_masks.BASE_SHARE,
        "MIN_BOWEL_VOLUME_MM3": lung_masks.MIN_BOWEL_MM3,
        "NECK_AREA_FRACTION": lung_masks.NECK_AREA_SHARE,
        "APEX_HEIGHT_MM": lung_masks.APEX_MM,
        "MIN_THROAT_LENGTH_MM": lung_masks.MIN_THROAT_MM,
        "MIN_LUNG_VOLUME_MM3": lung_masks.MIN_VOLUME_MM3,
        "MIN_LUNG_VOLUME_FRACTION": lung_masks.MIN_VOLUME_SHARE,
        "MIN_OPEN_LUNG_VOLUME_FRACTION": lung_masks.MIN_OPEN_VOLUME_SHARE,
        "MIN_LUNG_AREA_FRACTION": lung_masks.MIN_AREA_SHARE,
        "LUNG_CLOSING_RADIUS_MM": lung_masks.CLOSING_MM,
        "LUNG_CROP_MARGIN_MM": lung_masks.MARGIN_MM,
        "LUNG_SPACING_MM": lung_checks.SPACING_MM,
        "SEARCH_MARGIN_VOX": lung_checks.BESIDE_VOX,
        "MIN_PLAUSIBLE_LUNGS_ML": lung_checks.MIN_PLAUSIBLE_ML,
        "MAX_PLAUSIBLE_LUNGS_ML": lung_checks.MAX_PLAUSIBLE_ML,
        "MIN_SIDE_FRACTION": lung_checks.MIN_SIDE_SHARE,
        "MIN_BALANCED_SIDE_FRACTION": lung_checks.MIN_BALANCED_SHARE,
        "MAX_EDGE_AREA_CM2": lung_checks.MAX_EDGE_CM2,
        "MAX_END_SLICE_AREA_CM2": lung_checks.MAX_END_CM2,
        "MAX_THIN_SLICE_SPACING_MM": lung_checks.MAX_SPACING_MM,
        # Detection
        "MAX_LOGIT": peaks.MAX_LOGIT,
        "MAX_CANDIDATES": peaks.MAX_CANDIDATES,
        "TOO_MANY_CANDIDATES": TOO_MANY_CANDIDATES,
        "PEAK_WINDOW_VOX": peaks.PEAK_WINDOW_VOX,
        "CANDIDATE_MARGIN_VOX": peaks.LUNG_MARGIN_VOX,
        # Masses, and the order of findings
        "MASS_THRESHOLD": mass_components.MASS_THRESHOLD,
        "MIN_MASS_DIAMETER_MM": mass_components.MIN_MASS_MM,
        "MIN_MASS_FRACTION_IN_LUNGS": mass_components.MIN_LUNG_SHARE,
        "MOSTLY_AORTA": masses.MOSTLY_AORTA,
        "AORTIC_RIM_MM": masses.AORTIC_RIM_MM,
        "AORTA_SEARCH": {to_camel(name): value for name, value in aorta.SEARCH._asdict().items()},
        "SAME_LESION_VOLUME_RATIOS": collecting.SAME_LESION_VOLUME_RATIOS,
        "MAX_NODULE_DIAMETER_MM": lesions.MAX_NODULE_MM,
        "UNSEGMENTED_CATEGORY": ordering.UNSEGMENTED_CATEGORY,
        "INDETERMINATE_CATEGORY": ordering.INDETERMINATE_CATEGORY,
        # Segmentation of nodules
        "MIN_NODULE_DIAMETER_MM": size.MIN_DIAMETER_MM,
        "SOLID_ABOVE_HU": size.SOLID_HU,
        "PLANES": calipers.PLANES,
        "CALIPER_EDGE_VOX": calipers.EDGE_VOX,
        "MAX_MULTIPLANAR_SLICES_MM": size.MAX_MULTIPLANAR_SLICES_MM,
        "CROP_ENLARGEMENTS": segmenter.CROP_ENLARGEMENTS,
        "CLICK_RADIUS_VOX": nodule_masks.CLICK_RADIUS_VOX,
        "MIN_PEAK_PROBABILITY": nodule_masks.MIN_PEAK_PROBABILITY,
        "TIGHT_MASK_THRESHOLD": segmenter.TIGHT_THRESHOLD,
        # Segmentation of whole images
        "WINDOW_OVERLAP": sliding_windows.WINDOW_OVERLAP,
        "LARGE_IMAGE_WINDOW_OVERLAP": sliding_windows.LARGE_IMAGE_WINDOW_OVERLAP,
        "LARGE_IMAGE_NUM_CROPS": sliding_windows.LARGE_IMAGE_NUM_CROPS,
        # Ratings and guidelines
        "RATING_LEVELS": {name: len(scale) for name, scale in rating_scales.SCALES.items()},
        "RATING_CATEGORIES": rating_scales.CATEGORIES,
        "SUSPICIOUS_OUTPUT_INDEX": ordinal.SUSPICIOUS_STEP,
        "TEXTURES": [
            {"name": name, "ratingBelow": limit} for limit, name in rating_scales.TEXTURES
        ],
        "GUIDELINES": {
            name: guideline.model_dump(exclude_none=True)
            for name, guideline in guidelines.read_guidelines().items()
        },
        "GUIDELINE_SIZE_LABELS": guidelines.SIZE_LABELS,
    }
