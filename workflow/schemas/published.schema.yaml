# Content of the files in config/published, depending on `topic`.
$schema: https://json-schema.org/draft/2020-12/schema
type: object
optional: []
properties:
  topic: {enum: [segmentation, distribution, malignancy, detection, counts, guideline], description: "the kind of results"}
oneOf:
  - properties:
      topic: {enum: [segmentation, distribution, malignancy]}
      data_sets: {type: array, items: {type: string}, description: "names of the data set (source.kind); default: LIDC-IDRI's nodules"}
      rows: {type: array, items: {$ref: "#/$defs/score"}}
    additionalProperties: false
  - properties:
      topic: {const: detection}
      rows: {type: array, items: {$ref: "#/$defs/detection"}}
    additionalProperties: false
  - properties:
      topic: {const: counts}
      rows: {type: array, items: {$ref: "#/$defs/count"}}
    additionalProperties: false
  - optional: [topic, rows]
    properties:
      topic: {const: guideline}
      name: {$ref: "#/$defs/text"}
      version: {$ref: "#/$defs/text"}
      applies_to: {$ref: "#/$defs/text", description: "which patients and scans"}
      source: {$ref: "#/$defs/text"}
      url: {$ref: "#/$defs/link"}
      read: {$ref: "#/$defs/read"}
      note: {$ref: "#/$defs/note"}
      unknown: {type: array, items: {$ref: "#/$defs/text"}, description: "what the rules need but one scan can't tell"}
      rows: {type: array, minItems: 1, items: {$ref: "#/$defs/rule"}}
    additionalProperties: false
$defs:
  text: {type: string, minLength: 1}
  link: {type: [string, "null"], pattern: "^https://"}
  note: {type: [string, "null"]}
  read: {enum: [primary, second_hand], description: "read in the paper or its repository, or quoted by others"}
  share: {type: [number, "null"], minimum: 0, maximum: 1}
  score:
    type: object
    additionalProperties: false
    optional: [input, reader_values, nearest]
    properties:
      method: {$ref: "#/$defs/text", description: "method, first author, year"}
      metric: {enum: [Dice, IoU, GED², accuracy, AUC]}
      value: {$ref: "#/$defs/share", description: "null if none was given"}
      spread: {$ref: "#/$defs/share", description: "standard deviation, if stated"}
      nodules: {$ref: "#/$defs/text", description: "number and selection of nodules or images, or unknown"}
      readers: {$ref: "#/$defs/text", description: "what the paper says about readers, or unknown"}
      consensus: {$ref: "#/$defs/text", description: "how the reference was made from the readers, or unknown"}
      split: {$ref: "#/$defs/text", description: "how test cases were set apart, or unknown"}
      input: {$ref: "#/$defs/text", description: "input at prediction, or unknown"}
      reader_values: {type: array, maxItems: 2, items: {$ref: "#/$defs/share"}, description: "the readers' result in the same metric; two values if the sign of a stated difference is unknown"}
      nearest: {type: array, minItems: 1, items: {type: string}, description: "our experiments, closest protocol first"}
      source: {$ref: "#/$defs/text"}
      url: {$ref: "#/$defs/link"}
      read: {$ref: "#/$defs/read"}
      note: {$ref: "#/$defs/note"}
  detection:
    type: object
    additionalProperties: false
    optional: []
    properties:
      method: {$ref: "#/$defs/text"}
      sensitivities: {type: [array, "null"], minItems: 7, maxItems: 7, items: {type: number, minimum: 0, maximum: 1}}
      cpm: {type: number, minimum: 0, maximum: 1}
      split: {$ref: "#/$defs/text"}
      source: {$ref: "#/$defs/text"}
      url: {$ref: "#/$defs/link"}
      read: {$ref: "#/$defs/read"}
      note: {$ref: "#/$defs/note"}
  count:
    type: object
    additionalProperties: false
    optional: []
    properties:
      what: {$ref: "#/$defs/text"}
      value: {type: integer, minimum: 0}
      marked_by_all: {type: [integer, "null"], minimum: 0}
      source: {$ref: "#/$defs/text"}
      url: {$ref: "#/$defs/link"}
      read: {$ref: "#/$defs/read"}
      note: {$ref: "#/$defs/note"}
  rule:
    type: object
    additionalProperties: false
    optional: [advice]
    properties:
      when:
        type: object
        description: "conditions on a nodule; sizes are [from, below] in mm"
        additionalProperties: false
        properties:
          texture: {enum: [solid, part-solid, ground glass]}
          is_single: {type: boolean, description: "whether it is the scan's only finding"}
          diameter_mm: {$ref: "#/$defs/range", description: "mean of long and short axis"}
          whole_mm: {$ref: "#/$defs/range", description: "the same, rounded to whole mm"}
          solid_diameter_mm: {$ref: "#/$defs/range", description: "the same, of the solid part"}
      answer: {$ref: "#/$defs/text", description: "category or recommendation"}
      advice: {$ref: "#/$defs/text", description: "follow-up that belongs to a category"}
  range: {type: array, minItems: 2, maxItems: 2, items: {type: number}}
