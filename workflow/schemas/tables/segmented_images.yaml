table: segmented_images
made_by: predict
meaning: "one row per image and structure: its size in the predicted mask; for boxes, only their numbers"
columns:
  - {name: image, dtype: string, unit: null, nullable: false, meaning: "name of the image, and of its mask"}
  - {name: structure, dtype: string, unit: null, nullable: false, meaning: name of the structure}
  - {name: value, dtype: integer, unit: null, nullable: true, meaning: "its value in the mask; missing if it has a file of its own"}
  - {name: num_voxels, dtype: integer, unit: null, nullable: true, meaning: number of voxels or pixels}
  - {name: volume_ml, dtype: number, unit: ml, nullable: true, meaning: "volume; missing for 2D images, and without a spacing"}
  - {name: is_truncated, dtype: boolean, unit: null, nullable: true, meaning: "whether it touches the image's border or a gap, so that its size may be incomplete; missing for boxes"}
  - {name: warning, dtype: string, unit: null, nullable: true, meaning: "how it differs from the training cases, if it does: `cut off`, `missing`, `too small` or `too large`"}
  - {name: num_lesions, dtype: integer, unit: null, nullable: true, meaning: "number of kept lesions, instances or boxes; missing for organs and vessels, as the next two are"}
  - {name: num_dropped_lesions, dtype: integer, unit: null, nullable: true, meaning: "number of lesions that post-processing removed; objects.csv lists them"}
  - {name: num_specks, dtype: integer, unit: null, nullable: true, meaning: "number of components that are too small to be lesions; they are usually removed"}
  - {name: dice_between_runs, dtype: number, unit: null, nullable: true, meaning: "mean Dice of all pairs of runs, with 1 for two empty masks; missing for one run"}
  - {name: confidence, dtype: number, unit: null, nullable: true, meaning: "soft Dice confidence before post-processing, from 0 to 1, and 0 for an empty mask; it ranks results, and doesn't estimate their Dice"}
  - {name: num_removed_components, dtype: integer, unit: null, nullable: true, meaning: "number of connected components that post-processing removed, unless an organ was dropped as a whole"}
  - {name: removed_voxels, dtype: integer, unit: null, nullable: true, meaning: "number of predicted voxels or pixels that post-processing removed"}
  - {name: removed_ml, dtype: number, unit: ml, nullable: true, meaning: "their volume; missing where volume_ml is"}
  - {name: is_dropped, dtype: boolean, unit: null, nullable: false, meaning: "whether all of it was removed because its confidence is below the model's threshold"}
  - image_warnings
