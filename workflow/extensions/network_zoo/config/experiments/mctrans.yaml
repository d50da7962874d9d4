# MCTrans: attention between two scales, and between classes and features (after Ji 2021).
network: {name: mctrans}
