# Content of config/analysis_plan.yaml.
$schema: https://json-schema.org/draft/2020-12/schema
type: object
additionalProperties: false
optional: []
properties:
  question: {type: string, minLength: 10, description: "the research question"}
  part: {const: test, description: "test, the locked test set"}
  network: {type: string, minLength: 1, description: "the experiment that gets the verdict, for its first look at the test set"}
  co_primary:
    description: "the three endpoints, others, readers and volume"
    type: array
    minItems: 3
    maxItems: 3
    items:
      type: object
      additionalProperties: false
      optional: []
      properties:
        name: {enum: [others, readers, volume], description: "others, readers or volume"}
        meaning: {type: string, minLength: 10, description: "description of the endpoint"}
  nodules:
    description: "nodules to include"
    type: object
    additionalProperties: false
    optional: []
    properties:
      num_readers: {type: integer, minimum: 4, maximum: 8, description: "number of readers per nodule, at least 4"}
      meaning: {type: string, minLength: 10, description: "description of the choice"}
  margin_dice: {type: number, exclusiveMinimum: 0, maximum: 0.2, description: "non-inferiority margin, Dice, above 0 and at most 0.2"}
  margin_reason: {type: string, minLength: 40, description: "reason for the margin"}
  margin_volume: {type: number, exclusiveMinimum: 0, maximum: 0.2, description: "non-inferiority margin, relative error of the volume, above 0 and at most 0.2"}
  margin_volume_reason: {type: string, minLength: 40, description: "reason for that margin"}
  averaging: {type: string, minLength: 40, description: "what a network gains by averaging readers alone"}
  one_sided_alpha: {type: number, exclusiveMinimum: 0, maximum: 0.05, description: "one-sided significance level, above 0 and at most 0.05"}
  interval: {type: string, minLength: 10, description: "description of the interval"}
  resamples: {type: integer, minimum: 2000, description: "bootstrap resamples of patients, at least 2000"}
  seed: {type: integer, minimum: 0, description: "seed of the bootstrap"}
  min_seeds: {type: integer, minimum: 3, description: "minimum number of training seeds, at least 3"}
  min_patients: {type: integer, minimum: 10, description: "minimum number of patients for a verdict, at least 10"}
  groups:
    description: "boundaries between groups, by characteristic"
    type: object
    additionalProperties: false
    optional: []
    properties:
      diameter_mm: {$ref: "#/$defs/edges"}
      texture: {$ref: "#/$defs/edges"}
      subtlety: {$ref: "#/$defs/edges"}
      spiculation: {$ref: "#/$defs/edges"}
      malignancy: {$ref: "#/$defs/edges"}
      slice_thickness_mm: {$ref: "#/$defs/edges"}
  experiments_alpha: {type: number, exclusiveMinimum: 0, maximum: 0.1, description: "two-sided significance level for comparing experiments, above 0 and at most 0.1"}
  experiments_correction: {enum: [holm, fdr_bh, bonferroni], description: "correction for multiple tests, by its name in statsmodels"}
  limits: {type: string, minLength: 40, description: "limitations of the test"}
$defs:
  edges: {type: array, items: {type: number}, minItems: 1, uniqueItems: true, description: "lower limits of the groups"}
