"""MedMNIST's 18 sets, at their standard size of 28 pixels along each axis.

Source: `info.py` of the authors' package `medmnist`, version 3.0.2.
"""

from dataclasses import dataclass
from typing import Annotated, Literal, TypeAlias

from pydantic import AfterValidator

from quorum.core.errors import check_name

Part: TypeAlias = Literal["train", "val", "test"]
PARTS: tuple[Part, ...] = ("train", "val", "test")
"""The parts of the official split, as the files name them."""

_SIDE_VOX = 28
_PUBLISHER = "https://zenodo.org/records/10519652/files"


@dataclass(frozen=True)
class MedMnistSet:
    """What the authors state of one set.

    Attributes:
        title: Its name in the paper.
        md5: The checksum of its file.
        classes: The meaning of each label, from 0.
        dimensions: 2 for 2D images, 3 for volumes.
        num_channels: 1 for grey, 3 for RGB.
        is_multi_label: Whether an image has a label for each class, instead of one class.
    """

    title: str
    md5: str
    classes: tuple[str, ...]
    dimensions: Literal[2, 3] = 2
    num_channels: Literal[1, 3] = 1
    is_multi_label: bool = False

    @property
    def shape_vox(self) -> tuple[int, int, int]:
        """The size of each image along z, y, x."""
        return (_SIDE_VOX if self.dimensions == 3 else 1, _SIDE_VOX, _SIDE_VOX)

    @property
    def file_name(self) -> str:
        """The name of its one file."""
        return f"{self.title.lower()}.npz"

    @property
    def url(self) -> str:
        """The address of the set's only file."""
        return f"{_PUBLISHER}/{self.file_name}?download=1"


_ORGANS_2D = (
    "bladder",
    "femur-left",
    "femur-right",
    "heart",
    "kidney-left",
    "kidney-right",
    "liver",
    "lung-left",
    "lung-right",
    "pancreas",
    "spleen",
)
_SETS = (
    MedMnistSet(
        title="PathMNIST",
        md5="a8b06965200029087d5bd730944a56c1",
        classes=(
            "adipose",
            "background",
            "debris",
            "lymphocytes",
            "mucus",
            "smooth muscle",
            "normal colon mucosa",
            "cancer-associated stroma",
            "colorectal adenocarcinoma epithelium",
        ),
        num_channels=3,
    ),
    MedMnistSet(
        title="ChestMNIST",
        md5="02c8a6516a18b556561a56cbdd36c4a8",
        classes=(
            "atelectasis",
            "cardiomegaly",
            "effusion",
            "infiltration",
            "mass",
            "nodule",
            "pneumonia",
            "pneumothorax",
            "consolidation",
            "edema",
            "emphysema",
            "fibrosis",
            "pleural",
            "hernia",
        ),
        is_multi_label=True,
    ),
    MedMnistSet(
        title="DermaMNIST",
        md5="0744692d530f8e62ec473284d019b0c7",
        classes=(
            "actinic keratoses and intraepithelial carcinoma",
            "basal cell carcinoma",
            "benign keratosis-like lesions",
            "dermatofibroma",
            "melanoma",
            "melanocytic nevi",
            "vascular lesions",
        ),
        num_channels=3,
    ),
    MedMnistSet(
        title="OCTMNIST",
        md5="c68d92d5b585d8d81f7112f81e2d0842",
        classes=("choroidal neovascularization", "diabetic macular edema", "drusen", "normal"),
    ),
    MedMnistSet(
        title="PneumoniaMNIST",
        md5="28209eda62fecd6e6a2d98b1501bb15f",
        classes=("normal", "pneumonia"),
    ),
    MedMnistSet(
        title="RetinaMNIST",
        md5="bd4c0672f1bba3e3a89f0e4e876791e4",
        classes=("grade 0", "grade 1", "grade 2", "grade 3", "grade 4"),
        num_channels=3,
    ),
    MedMnistSet(
        title="BreastMNIST",
        md5="750601b1f35ba3300ea97c75c52ff8f6",
        # Published as "normal, benign". By default, the alphabetically last class is positive.
        classes=("malignant", "benign or normal"),
    ),
    MedMnistSet(
        title="BloodMNIST",
        md5="7053d0359d879ad8a5505303e11de1dc",
        classes=(
            "basophil",
            "eosinophil",
            "erythroblast",
            "immature granulocytes(myelocytes, metamyelocytes and promyelocytes)",
            "lymphocyte",
            "monocyte",
            "neutrophil",
            "platelet",
        ),
        num_channels=3,
    ),
    MedMnistSet(
        title="TissueMNIST",
        md5="ebe78ee8b05294063de985d821c1c34b",
        classes=(
            "Collecting Duct, Connecting Tubule",
            "Distal Convoluted Tubule",
            "Glomerular endothelial cells",
            "Interstitial endothelial cells",
            "Leukocytes",
            "Podocytes",
            "Proximal Tubule Segments",
            "Thick Ascending Limb",
        ),
    ),
    MedMnistSet(
        title="OrganAMNIST",
        md5="68e3f8846a6bd62f0c9bf841c0d9eacc",
        classes=_ORGANS_2D,
    ),
    MedMnistSet(
        title="OrganCMNIST",
        md5="b9ceb9546e10131b32923c5bbeaea2b1",
        classes=_ORGANS_2D,
    ),
    MedMnistSet(
        title="OrganSMNIST",
        md5="9ab87b696fb54e2a387ebe992d6ed5f1",
        classes=_ORGANS_2D,
    ),
    MedMnistSet(
        title="OrganMNIST3D",
        md5="a0c5a1ff56af4f155c46d46fbb45a2fe",
        classes=(
            "liver",
            "kidney-right",
            "kidney-left",
            "femur-right",
            "femur-left",
            "bladder",
            "heart",
            "lung-right",
            "lung-left",
            "spleen",
            "pancreas",
        ),
        dimensions=3,
    ),
    MedMnistSet(
        title="NoduleMNIST3D",
        md5="8755a7e9e05a4d9ce80a24c3e7a256f3",
        classes=("benign", "malignant"),
        dimensions=3,
    ),
    MedMnistSet(
        title="AdrenalMNIST3D",
        md5="bbd3c5a5576322bc4cdfea780653b1ce",
        classes=("normal", "hyperplasia"),
        dimensions=3,
    ),
    MedMnistSet(
        title="FractureMNIST3D",
        md5="6aa7b0143a6b42da40027a9dda61302f",
        classes=("buckle rib fracture", "nondisplaced rib fracture", "displaced rib fracture"),
        dimensions=3,
    ),
    MedMnistSet(
        title="VesselMNIST3D",
        md5="b41fd4f7e7e2feedddb201585ecafa1b",
        classes=("vessel", "aneurysm"),
        dimensions=3,
    ),
    MedMnistSet(
        title="SynapseMNIST3D",
        md5="1235b78a3cd6280881dd7850a78eadb6",
        classes=("inhibitory synapse", "excitatory synapse"),
        dimensions=3,
    ),
)
SETS = {entry.title.lower(): entry for entry in _SETS}
"""By the names of their files, such as `breastmnist`."""


def _require_known(name: str) -> str:
    check_name(
        name,
        SETS,
        "set of MedMNIST",
        "write the name of one of MedMNIST's data sets into your config file",
    )
    return name


SetName: TypeAlias = Annotated[str, AfterValidator(_require_known)]
"""A setting that is a key of `SETS`."""
