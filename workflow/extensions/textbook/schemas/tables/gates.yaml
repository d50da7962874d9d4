table: gates
made_by: learn_gates
meaning: "one row per logic gate: the perceptron that learned it, which answers 1 if first_weight * a + second_weight * b + bias is above 0"
columns:
  - {name: gate, dtype: string, unit: null, nullable: false, meaning: "AND, OR, NAND or XOR"}
  - {name: first_weight, dtype: number, unit: null, nullable: false, meaning: "weight of the first input, 0 or 1"}
  - {name: second_weight, dtype: number, unit: null, nullable: false, meaning: "weight of the second input, 0 or 1"}
  - {name: bias, dtype: number, unit: null, nullable: false, meaning: bias}
  - {name: answers, dtype: integers, unit: null, nullable: false, meaning: "answers to 00, 01, 10 and 11"}
  - {name: num_right, dtype: integer, unit: null, nullable: false, meaning: "number of correct outputs, of 4"}
