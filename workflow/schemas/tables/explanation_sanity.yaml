table: explanation_sanity
made_by: explain_predictions
meaning: "one row per nodule, method and fraction of randomised layers: similarity of the resulting heat map to the trained network's"
columns:
  - run
  - sample_id
  - {name: method, dtype: string, unit: null, nullable: false, meaning: "grad_cam, cam, occlusion or intrinsic"}
  - {name: randomised_share, dtype: number, unit: null, nullable: false, meaning: "fraction of the layers with weights that were randomised, starting at the output; 1 is the whole network"}
  - {name: spearman, dtype: number, unit: null, nullable: true, meaning: Spearman's rank correlation of the two heat maps over the crop's voxels; missing if a heat map is constant}
