# Content of model.pt that every model has; its settings are checked against config.schema.yaml.
$schema: https://json-schema.org/draft/2020-12/schema
title: A trained model
type: object
optional: [patients, weights, numbers, temperature, threshold, thresholds]
# A network has weights, a baseline numbers.
anyOf: [{required: [weights]}, {required: [numbers]}]
properties:
  experiment: {description: name of the experiment, type: string}
  consensus: {description: how the readers' masks were combined, type: string}
  fold: {description: "the held-out fold, from 0; the number of folds if all patients were seen", type: integer, minimum: 0}
  num_folds: {description: number of folds, type: integer, minimum: 1}
  seed: {description: seed of weights and batches, type: integer}
  data_kind: {description: kind of images, enum: [phantom, scan, cut_out, pasted]}
  spacing_mm:
    description: size of a voxel in mm, one number or one each for z, y and x
    type: [number, array]
    exclusiveMinimum: 0
    minItems: 3
    maxItems: 3
    items: {type: number, exclusiveMinimum: 0}
  num_channels: {description: number of image channels, type: integer, minimum: 1, maximum: 64}
  image_unit: {description: unit of the images, type: string}
  structures: {description: names of the outlined structures, type: array, items: {type: string}}
  clinical: {description: clinical data that the network also gets, type: [object, "null"]}
  patients: {description: "SHA-256 of the patients that the reader in the box learned from", type: array, items: {type: string}}
  weights: {description: tensors by name, type: object, minProperties: 1}
  numbers: {description: parameters of a baseline, type: object}
  temperature: {description: temperature of the probabilities, type: number, exclusiveMinimum: 0}
  threshold: {description: probability of a mask, type: number, minimum: 0, maximum: 1}
  thresholds:
    description: probability of each structure or class
    type: array
    items: {type: number, minimum: 0, maximum: 1}
