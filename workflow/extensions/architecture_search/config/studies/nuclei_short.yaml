# The study nuclei with a short training, for about 40 minutes of a CPU with bf16.
#   snakemake --cores 2 reproduce_papers --config 'papers=[wang2021_short]'
pathvars:
  results: results/studies/nuclei_short

source:
  kind: nuclei
  root: data/nuclei

make_samples:
  spacing_mm: [1, 1, 1]
  shape_vox: null

# The only fold is the two test sets. Nothing is chosen on them: a run keeps its last weights.
split_patients:
  test_fraction: 0.0
  num_folds: 1

train_model:
  has_validation_fold: false

experiments: [bixnas_nuclei_short]
