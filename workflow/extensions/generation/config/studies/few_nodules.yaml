# Do generated nodules help? A detector learns from the nodules of a tenth of the patients, with and
# without generated ones, and from all others. The first command below downloads 0.2 GB, and supplies
# both kinds. They are pasted into the lungs of twelve patients without a nodule (1 GB).
#   quorum train --study synthetic_nodules
#   quorum train --study few_nodules
pathvars:
  results: results/studies/few_nodules

source:
  kind: pasted_nodules
  series_list: pasting_series
  disk_budget_gb: 10
  cut_outs: results/studies/synthetic_nodules/cut_out_nodules/volumes
  generated: results/studies/synthetic_nodules/generate_nodules/synthetic_few/fold0_seed0

plan_shards:
  num_shards: 2

make_samples:
  spacing_mm: [2, 2, 2]
  shape_vox: null

split_patients:
  test_fraction: 0.0
  num_folds: 2

train_model:
  has_validation_fold: false

experiments: [few_nodules]
run_folds: [0]
