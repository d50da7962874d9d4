"""CPU time and Dice of the deformable registration beside elastix's, on five pairs of hearts.

    pip install --target build/elastix itk-elastix
    PYTHONPATH=build/elastix python tests/bench/bench_registration.py my_sets    # 2 CPU minutes

`my_sets` has ACDC's test patients, as for `make benchmark`. Both tools use one thread, and go from
two images in memory to a transform. elastix has its default settings for B-splines, without the
rigid and affine stages that Quorum's time includes.
"""

import argparse
import itertools
import sys
import tempfile
import time
from pathlib import Path

import itk
import pandas as pd
import SimpleITK as sitk

from quorum.images.alignment.registration import register
from quorum.images.alignment.volumes import mean_of_channels
from quorum.images.image_files import as_itk, read_image

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "workflow" / "benchmark"))

from registration_pairs import hearts
from run_registration import write_pair
from score_registration import mean_dice

EVERY_NTH_PATIENT = 10


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", type=Path)
    sitk.ProcessObject.SetGlobalDefaultNumberOfThreads(1)
    rows = []
    for pair in itertools.islice(hearts(parser.parse_args().sources), 0, None, EVERY_NTH_PATIENT):
        with tempfile.TemporaryDirectory() as folder:
            write_pair(pair, Path(folder))
            for tool in (quorum, elastix):
                cpu_s, warped = tool(Path(folder))
                dice = mean_dice(pair.fixed_mask, pair.moving_mask, warped)
                rows.append({"tool": tool.__name__, "CPU s": cpu_s, "Dice": dice})
                print(pair.case, rows[-1], flush=True)
    print(pd.DataFrame(rows).groupby("tool").mean().round(3))


def quorum(folder: Path) -> tuple[float, sitk.Image]:
    fixed, moving, mask = (
        mean_of_channels(*read_image(folder / f"{name}.nii"))
        for name in ("fixed", "moving", "moving_mask")
    )
    start_s = time.process_time()
    transform = register(fixed, moving).after.transform
    cpu_s = time.process_time() - start_s
    return cpu_s, as_itk(mask.labels_on_grid(fixed.geometry, transform), fixed.geometry)


def elastix(folder: Path) -> tuple[float, sitk.Image]:
    fixed, moving, mask = (
        itk.imread(folder / f"{name}.nii", itk.F) for name in ("fixed", "moving", "moving_mask")
    )
    settings = itk.ParameterObject.New()
    parameters = settings.GetDefaultParameterMap("bspline")
    parameters["WriteResultImage"] = ["false"]
    settings.AddParameterMap(parameters)
    method = itk.ElastixRegistrationMethod.New(fixed, moving, parameter_object=settings)
    method.SetNumberOfThreads(1)
    start_s = time.process_time()
    method.Update()
    cpu_s = time.process_time() - start_s
    transform = method.GetTransformParameterObject()
    transform.SetParameter("FinalBSplineInterpolationOrder", "0")
    warped = itk.array_from_image(itk.transformix_filter(mask, transform))
    return cpu_s, sitk.GetImageFromArray(warped.round())


if __name__ == "__main__":
    main()
