table: explanation_tests
made_by: explain_predictions
meaning: "one row per nodule, method and test: a classifier's heat map compared with the readers' mask, and a control that doesn't use the network"
columns:
  - run
  - sample_id
  - patient_id
  - {name: method, dtype: string, unit: null, nullable: false, meaning: "grad_cam, cam, occlusion or intrinsic"}
  - {name: test, dtype: string, unit: null, nullable: false, meaning: "pointing (the maximum is inside), precision (fraction of the heat map above half of its maximum that is inside), localisation_error (the boxes' IoU is below 0.5), deletion and insertion (mean probability while the heat map's voxels are removed or restored)"}
  - {name: value, dtype: number, unit: null, nullable: false, meaning: result of the heat map}
  - {name: control, dtype: number, unit: null, nullable: false, meaning: "result of the test's control: the crop's centre, chance or a central box"}
