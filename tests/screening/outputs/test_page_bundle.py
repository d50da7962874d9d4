"""The page's scripts: bundled from its modules, with constants from Python."""

import itertools
import json
import re

import numpy as np
import pytest
from node_scripts import run_in_node
from scipy import ndimage

from quorum.core.paths import PAGE
from quorum.screening.guidelines.fleischner import fleischner_advice
from quorum.screening.measurements.calipers import PLANES, place_calipers
from quorum.screening.outputs.page_bundle import bundle_script
from quorum.screening.outputs.page_constants import shared_constants

CONSTANTS_OF_EACH_PAGE = {"MODELS": {}, "IS_TRAINED_ON_SIMULATIONS": False}


def test_python_provides_the_constants_that_are_declared():
    declarations = (PAGE / "constants.d.ts").read_text(encoding="utf-8")
    declared = set(re.findall(r"^export const (\w+)", declarations, re.MULTILINE))
    assert declared == {*shared_constants(), *CONSTANTS_OF_EACH_PAGE}


@pytest.mark.parametrize(("diameter_mm", "category"), [(5.94, "2"), (5.96, "3"), (500, "4B")])
def test_a_bundled_module_applies_the_guideline_that_python_read(tmp_path, diameter_mm, category):
    """The last rule reaches to infinity, which JSON lacks."""
    call = f"""
        const nodule = {{ diameter_mm: {diameter_mm}, solid_diameter_mm: 0, texture: "solid" }};
        console.log(modules.guidelines.lungRadsCategory(nodule).answer);
    """
    script = bundle_script("guidelines", shared_constants())
    assert run_in_node(script + call, tmp_path) == category


def test_the_page_gives_the_same_fleischner_advice_as_python(tmp_path):
    calls = []
    expected = []
    cases = itertools.product([5.9, 6, 12], [5.4, 5.5, 8.5], ["solid", "part-solid"], [True, False])
    for long_mm, solid_mm, texture, is_single in cases:
        sizes = {"long_axis_mm": long_mm, "short_axis_mm": 5, "solid_long_axis_mm": solid_mm}
        nodule = sizes | {"texture": texture}
        expected.append(vars(fleischner_advice(**nodule, is_single=is_single)))
        calls.append(f"modules.guidelines.fleischnerAdvice(...{json.dumps([nodule, is_single])})")
    script = bundle_script("guidelines", shared_constants())
    script += f"console.log(JSON.stringify([{', '.join(calls)}]));"
    assert json.loads(run_in_node(script, tmp_path)) == expected


def test_the_page_places_the_same_calipers_as_python(tmp_path):
    noise = np.random.default_rng(0).normal(size=(8, 9, 14, 12))
    masks = ndimage.gaussian_filter(noise, (0, 1.5, 1.5, 1.5)) > 0.05
    spacing_mm = (1.25, 0.7, 0.7)
    script = bundle_script("calipers", shared_constants())
    expected_mm = []
    for mask, plane in itertools.product(masks, PLANES):
        expected_mm += [axis.length_mm for axis in place_calipers(mask, spacing_mm, plane)]
        volume = {"data": mask.ravel().tolist(), "shape": mask.shape, "spacingMm": spacing_mm}
        call = f"modules.calipers.placeCalipers(...{json.dumps([volume, plane])})"
        script += f"console.log(...Object.values({call}));"
    lengths_mm = [float(word) for word in run_in_node(script, tmp_path).split()]
    assert lengths_mm == pytest.approx(expected_mm)


def test_a_structures_name_cannot_end_the_script_element(tmp_path):
    name = "</script><script>alert(1)"
    script = bundle_script("numbers", {"NAME": name})
    assert "</script>" not in script
    assert run_in_node(f"{script}\nconsole.log(modules.constants.NAME);", tmp_path) == name


def test_the_page_joins_the_slabs_of_a_detector_at_the_right_place(tmp_path):
    """The "network" averages blocks of 2 mm. The scan is brightest just beyond the first slab."""
    call = """
        const { unravelIndex, ravelIndex } = modules.arrays;
        const shape = [150, 10, 14];
        const data = Float32Array.from({ length: 150 * 10 * 14 }, (_, offset) => {
          const [z, y, x] = unravelIndex(offset, shape);
          return Math.max(-1000, -10 * ((z - 121) ** 2 + (y - 4) ** 2 + (x - 7) ** 2));
        });
        const axes = [[0, 0, 1], [0, 1, 0], [1, 0, 0]];
        const scan = { data, shape, axes, spacingMm: [1, 1, 1], originLpsMm: [10, 20, 30] };
        const run = async ({ data, shape }) => {
          const half = (zyx) => zyx.map((value) => value >> 1);
          const logits = new Float32Array(data.length / 8);
          data.forEach((hu, offset) => {
            logits[ravelIndex(half(unravelIndex(offset, shape)), half(shape))] += hu / 800;
          });
          return logits.map(modules.numbers.sigmoid);
        };
        const image = modules.geometry.coveringGrid(scan, 2);
        const lungs = { image, mask: new Uint8Array(data.length / 8).fill(1) };
        const model = {
          spacingMm: 1, outputStride: 2, shapeDivisors: [16, 4, 4], contextVox: 20,
          minProbability: 0.2,
        };
        modules.detection.detectCandidates(scan, lungs, model, { run, runWithFlips: run }, () => {})
          .then((candidates) => console.log(JSON.stringify(candidates)));
    """
    script = bundle_script("detection", shared_constants())
    (candidate,) = json.loads(run_in_node(script + call, tmp_path))
    assert candidate["centerLpsMm"] == pytest.approx([17, 24, 151], abs=0.1)
