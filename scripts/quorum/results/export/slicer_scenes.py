"""Write a scene that opens an image, a mask to edit and a model's mask together in 3D Slicer.

The elements and attributes are those that Slicer's nodes read, in `Libs/MRML/Core` of its source.
"""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.core.files import write_text
from quorum.images.geometry import Geometry
from quorum.images.suffixes import SLICER_SUFFIX
from quorum.names.files import image_stem

_LPS_TO_RAS = np.array([-1, -1, 1])
# The columns are a view's right, up and normal in RAS, as in Slicer's own presets.
_VIEWS = {
    "Red": ((-1, 0, 0), (0, 1, 0), (0, 0, 1)),
    "Yellow": ((0, 0, -1), (-1, 0, 0), (0, 1, 0)),
    "Green": ((-1, 0, 0), (0, 0, 1), (0, 1, 0)),
}


class SceneImage(NamedTuple):
    """An image file that Slicer can read."""

    path: Path
    has_colours: bool = False


def write_scene(
    path: Path,
    images: Sequence[SceneImage],
    mask: Path,
    model: Path | None,
    *,
    grid: Geometry,
    center_vox: FloatArray,
    seen_from: Path,
) -> None:
    """Write a `.mrml` file. The mask is filled, and the model's is only an outline.

    Args:
        path: The file.
        images: The first is shown.
        mask: The `.seg.nrrd` file that the Segment Editor starts with, and saves in place.
        model: The model's `.seg.nrrd` file, if there is one.
        grid: The mask's.
        center_vox: The voxel (z, y, x) through which the views go.
        seen_from: The folder that the scene will be in. Its paths are relative to that.
    """
    scene = ElementTree.Element("MRML", version="Slicer5.0.0")

    def add_file(kind: str, storage: str, file: Path, name: str, **display: str) -> str:
        number = len(scene)
        node_id = f"vtkMRML{'ScalarVolume' if kind == 'Volume' else kind}Node{number}"
        storage_id, display_id = (
            f"vtkMRML{storage}Node{number}",
            f"vtkMRML{kind}DisplayNode{number}",
        )
        relative = Path(os.path.relpath(file.parent.resolve() / file.name, seen_from.resolve()))
        # Slicer decodes %25, %20 and the like.
        file_name = relative.as_posix().replace("%", "%25")
        ElementTree.SubElement(scene, storage, id=storage_id, fileName=file_name)
        ElementTree.SubElement(scene, f"{kind}Display", display, id=display_id)
        references = f"display:{display_id};storage:{storage_id};"
        ElementTree.SubElement(scene, kind, id=node_id, name=name, references=references)
        return node_id

    shown, *_ = [
        add_file(
            "VectorVolume" if image.has_colours else "Volume",
            "VolumeArchetypeStorage",
            image.path,
            image_stem(image.path) or image.path.name,
            colorNodeRef="vtkMRMLColorTableNodeGrey",
        )
        for image in images
    ]
    # The editor takes the first segmentation. Slicer saves a node under its name, so that must be
    # the file's.
    for file, is_filled in ((mask, "true"), (model, "false")):
        if file:
            name = file.name.removesuffix(SLICER_SUFFIX)
            add_file("Segmentation", "SegmentationStorage", file, name, Visibility2DFill=is_filled)

    center_ras_mm = _LPS_TO_RAS * grid.index_to_lps(np.rint(center_vox))
    side_mm = np.multiply(grid.shape, grid.spacing_mm).max()
    for view, axes in _VIEWS.items():
        to_ras = np.vstack([np.column_stack([axes, center_ras_mm]), (0, 0, 0, 1)])
        ElementTree.SubElement(
            scene,
            "Slice",
            id=f"vtkMRMLSliceNode{view}",
            name=view,
            layoutName=view,
            fieldOfView=f"{side_mm:g} {side_mm:g} 1",
            sliceToRAS=" ".join(f"{value:g}" for value in to_ras.flat),
        )
        ElementTree.SubElement(
            scene,
            "SliceComposite",
            id=f"vtkMRMLSliceCompositeNode{view}",
            layoutName=view,
            backgroundVolumeID=shown,
        )
    ElementTree.indent(scene)
    write_text(path, ElementTree.tostring(scene, encoding="unicode") + "\n")
