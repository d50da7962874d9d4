# The runs of `quorum register`, as in: make benchmark SETS=folder RUNS=registration/acdc
#   pairs      a function of registration_pairs.py
#   segmenter  the run of sets.yaml whose model guides the deformation
# The other keys are those of sets.yaml.
acdc:
  title: ACDC's test patients, diastole to systole
  pairs: hearts
  method: deformable
  published: VoxelMorph 0.753, Slicer Network 0.795
  sources: &acdc_test
    acdc_test: the folder Dataset/Test of https://github.com/PedroMarim/Cardiac-Pathology-Prediction, a copy of https://www.creatis.insa-lyon.fr/Challenge/acdc
acdc_guided:
  title: The same, guided by a segmenter
  pairs: hearts
  method: deformable
  segmenter: acdc_budget1_seed0
  published: MemWarp 0.896
  sources: *acdc_test
brains:
  title: MICCAI 2012, two people's brains at 2 mm
  pairs: brains
  method: deformable
  published: ""
  sources:
    miccai2012_brain: the folder inst of https://github.com/muschellij2/malf.templates, a skull-stripped copy of http://masiweb.vuse.vanderbilt.edu/workshop2012
lgg_rigid:
  title: LGG, T1 to a moved FLAIR, rigid
  pairs: moved_sequences
  method: rigid
  published: ""
  sources: &lgg
    lgg: the folder kaggle_3m of https://www.kaggle.com/datasets/mateuszbuda/lgg-mri-segmentation
lgg_deformable:
  title: LGG, T1 to a moved and bent FLAIR
  pairs: bent_sequences
  method: deformable
  published: ""
  sources: *lgg
