# The runs of `make benchmark` that plant faults in real masks, and count how many check_labels finds.
# Their names in RUNS begin with `wrong_labels/`, as in wrong_labels/kvasir.
#
#   num_cases  how many of the set's cases are used, if not all
#   faults     how often each is planted; `other_case` exchanges two masks
#   budget     of the training, where 1 is a first run
kvasir:
  title: Kvasir-SEG, polyps in 2D
  num_cases: 300
  budget: 0.5
  faults: {shifted: 5, mirrored: 5, missing: 5, other_case: 3}
  sources:
    kvasir: images and masks of https://datasets.simula.no/kvasir-seg
btcv:
  title: BTCV, 13 organs in CT
  budget: 0.5
  faults: {swapped: 1, shifted: 1, mirrored: 1, missing: 1, skipped_slices: 1, other_case: 1}
  sources:
    btcv: the folder data of https://github.com/QYAOYang/VLAlignSeg-, a reduced copy of https://www.synapse.org/Synapse:syn3193805
busi:
  title: BUSI, as published
  budget: 0.3
  faults: {}
  sources:
    busi: benign, malignant and normal of https://scholar.cu.edu.eg/?q=afahmy/pages/dataset
