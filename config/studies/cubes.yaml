# The pipeline of the study nodules, on your own CTs: a cube around each lesion, and a fifth reader.
#   quorum train --data my_folder --study cubes
#   snakemake --cores 8 --configfile config/studies/cubes.yaml --config 'source={root: my_folder}'
# Results are in results/studies/my_folder_cubes. See docs/guides/cubes.md.
source:
  kind: folder
  # Filter: readers' lesions are matched by their overlap, whatever numbers they have.
  cubes:
    min_readers: null  # keep what every reader of a scan marked; or a number, such as 2
    structure: null  # if there are several structures of lesions, name one

# Cubes of 1 mm voxels around each lesion, along z, y and x.
make_samples:
  spacing_mm: [1.0, 1.0, 1.0]
  shape_vox: auto  # fits the largest lesion, up to 128 voxels a side; or a size, such as [40, 80, 80]

# Consensus: models are scored against what at least half of a lesion's readers labelled.
consensus: majority

# The planner chooses the crops, the intensity window and the target from the training cases.
experiments: [threshold, ball, unet]
