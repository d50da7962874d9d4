# Published results for malignancy on LIDC-IDRI; most define a median rating > 3 as malignant, < 3 as
# benign, and drop 3.
topic: malignancy
rows:
  - {method: MV-KBC, metric: accuracy, value: 0.916, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: PubMed 30334786, url: "https://pubmed.ncbi.nlm.nih.gov/30334786/", read: primary, note: null}
  - {method: MV-KBC, metric: AUC, value: 0.957, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: PubMed 30334786, url: "https://pubmed.ncbi.nlm.nih.gov/30334786/", read: primary, note: null}
  - {method: HSCNN, metric: AUC, value: 0.856, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: unknown, url: null, read: second_hand, note: null}
  - {method: Ni 2022, metric: accuracy, value: 0.778, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: PMC8666775, url: "https://www.ncbi.nlm.nih.gov/pmc/articles/PMC8666775/", read: primary, note: null}
  - {method: Ni 2022, metric: AUC, value: 0.843, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: PMC8666775, url: "https://www.ncbi.nlm.nih.gov/pmc/articles/PMC8666775/", read: primary, note: null}
  - {method: "MedicalNet ResNet-50, from scratch", metric: accuracy, value: 0.8485, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: Tencent/MedicalNet README, url: "https://github.com/Tencent/MedicalNet", read: primary, note: null}
  - {method: "MedicalNet ResNet-50, pretrained", metric: accuracy, value: 0.8990, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: unknown, source: Tencent/MedicalNet README, url: "https://github.com/Tencent/MedicalNet", read: primary, note: null}
  - {method: "NoduleMNIST3D, ResNet-18 3D", metric: AUC, value: 0.863, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: 1158/165/310, source: "Yang 2023, as on the authors' site", url: "https://doi.org/10.1038/s41597-022-01721-8", read: primary, note: null}
  - {method: "NoduleMNIST3D, ResNet-50 3D", metric: AUC, value: 0.875, spread: null, nodules: unknown, readers: unknown, consensus: unknown, split: 1158/165/310, source: "Yang 2023, as on the authors' site", url: "https://doi.org/10.1038/s41597-022-01721-8", read: primary, note: null}
