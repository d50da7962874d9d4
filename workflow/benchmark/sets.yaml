# The data sets of `make benchmark SETS=folder`.
#   sources         the folders that SETS must have, and where their files are published
#   seeds           of each budget, one run each; a budget of 1 is a first run
#   config          what `quorum train` is told. With `run_folds=[]`, it holds out no further cases;
#                   with `run_folds=all`, the set's layout has folds, and each is held out in turn
#   published       a figure from a GPU, mostly on another split
#   readme_task     the first cell of its row, if the README shows the set
#   counts_lesions  whether the table also gives the found lesions and the false positives
#   heat_maps       what a classifier learns from, if its heat maps are scored too
#   part            the held-out set whose score is its row's, if there are several
breast:
  title: BrEaST, cancer in ultrasound, at an unseen hospital
  measure: AUROC
  seeds: {1: [0]}
  config: []
  published: ""
  readme_task: "[Classification](docs/guides/classifier.md)"
  heat_maps: BUSI, benign and malignant
  part: BrEaST
  sources: &breast
    busi: &busi benign, malignant and normal of https://scholar.cu.edu.eg/?q=afahmy/pages/dataset
    breast_usg: the images' folder and the workbook of https://www.cancerimagingarchive.net/collection/breast-lesions-usg
breast-normal:
  title: BrEaST, after learning from normal images too
  measure: AUROC
  seeds: {1: [0]}
  config: []
  published: ""
  heat_maps: BUSI, with its normal images
  part: BrEaST
  sources: *breast
lgg-slices:
  title: LGG, slices with a glioma, at two unseen hospitals
  measure: AUROC
  seeds: {1: [0]}
  config: []
  published: ""
  heat_maps: LGG's slices, at three hospitals
  sources:
    lgg: the folder kaggle_3m of https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation
btcv:
  title: BTCV, 13 organs in CT
  measure: Dice
  seeds: {1: [0], 20: [0]}
  config: []
  published: nnU-Net 0.83
  readme_task: Segmentation
  sources:
    btcv: the folder data of https://github.com/QYAOYang/VLAlignSeg-, a reduced copy of https://www.synapse.org/Synapse:syn3193805
brains:
  title: MICCAI 2012, 134 structures of the brain in MR
  measure: Dice
  seeds: {1: [0], 6: [0]}
  config: []
  published: BrainSegNet 0.74
  sources:
    miccai2012_brain: the folder inst of https://github.com/muschellij2/malf.templates, a skull-stripped copy of http://masiweb.vuse.vanderbilt.edu/workshop2012
lgg:
  title: LGG, gliomas in MR, at two unseen hospitals
  measure: Dice
  seeds: {1: [0]}
  config: []
  published: 0.84, not split by hospital
  readme_task: ""
  sources:
    lgg: the folder kaggle_3m of https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation
kvasir:
  title: Kvasir-SEG, polyps
  measure: Dice
  seeds: {1: [0, 1, 2], 6: [0]}
  config: ["run_folds=[]"]
  published: PraNet 0.90
  sources:
    kvasir: images and masks of https://datasets.simula.no/kvasir-seg
busi:
  title: BUSI, lesions in ultrasound
  measure: Dice
  seeds: {1: [0, 1, 2], 6: [0]}
  config: ["run_folds=[]"]
  published: U-Net 0.77
  readme_task: ""
  counts_lesions: true
  sources:
    busi: *busi
bccd:
  title: BCCD, blood cells
  measure: AP50
  seeds: {1: [0], 6: [0]}
  config: ["run_folds=[]"]
  published: YOLOv7 0.90
  readme_task: "[Detection](docs/guides/objects.md)"
  sources:
    bccd: the folder BCCD of https://github.com/Shenggan/BCCD_Dataset
monuseg:
  title: MoNuSeg, nuclei
  measure: AJI
  seeds: {1: [0], 6: [0]}
  config: ["source={instances: true}"]
  published: best entry 0.69
  readme_task: "[Instance segmentation](docs/guides/objects.md)"
  sources:
    monuseg_instances: the folder dataset of https://github.com/bruceyang2012/Miccai_challenge_MONUSEG
    monuseg_xml: MoNuSegTestData of https://monuseg.grand-challenge.org/Data
cfos:
  title: cFOS, nuclei by five experts
  measure: F1
  seeds: {1: [0]}
  config: ["run_folds=[]"]
  published: ""
  sources:
    cfos: the folder train_data/lab-wue1 of https://github.com/matjesg/bioimage_analysis, from https://doi.org/10.5061/dryad.4b8gtht9d
hippocampus:
  title: Hippocampus in MR
  measure: Dice
  seeds: {1: [0]}
  config: ["run_folds=[]"]
  published: nnU-Net 0.89
  sources:
    hippocampus: imagesTr and labelsTr of Task04 at http://medicaldecathlon.com
acdc:
  title: ACDC, the heart in MR
  measure: Dice
  seeds: {1: [0]}
  config: ["run_folds=[]"]
  published: nnU-Net 0.92
  sources:
    acdc: the folder Dataset of https://github.com/PedroMarim/Cardiac-Pathology-Prediction, a copy of https://www.creatis.insa-lyon.fr/Challenge/acdc
metastases:
  title: Pasted metastases, in chest CT
  measure: Dice
  seeds: {1: [0]}
  config: []
  published: ""
  counts_lesions: true
  sources:
    lidc: a folder of DICOM files, such as LIDC-IDRI-0001, for each patient in metastases.py, from https://doi.org/10.7937/k9/tcia.2015.lo9ql9sx
    lidc-vois: the folder of that name that `make test-data` downloads
sarcomas-pet:
  title: Sarcomas in PET, three folds
  measure: Dice
  seeds: {1: [0]}
  config: [run_folds=all]
  published: ""
  counts_lesions: true
  sources: &sarcomas
    sarcomas: STS_001 to STS_036 in ibsi_validation/dicom of https://github.com/theibsi/data_sets, cropped from https://www.cancerimagingarchive.net/collection/soft-tissue-sarcoma
sarcomas-petct:
  title: Sarcomas in PET/CT, three folds
  measure: Dice
  seeds: {1: [0]}
  config: [run_folds=all, "source={channels: [CT, PET]}"]
  published: ""
  counts_lesions: true
  sources: *sarcomas
