# What version 3.0 recorded for the studies that delete their scans; see test_deleted_scans.py.
brain:
  check_images:
  - '''--root None'''
  - '''95f755171ca23abb0de4b6f4f20fcc091e7c17c02cf29cd0b36651adc553c9fa'''
  download_images:
  - '''--source idc --partial results/studies/brain/.partial'''
  make_samples:
  - '''--spacing-mm None --shape-vox None --root None'''
  - '''95f755171ca23abb0de4b6f4f20fcc091e7c17c02cf29cd0b36651adc553c9fa'''
  - '2097152'
lidc:
  check_images:
  - '''--root None'''
  - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
  download_images:
  - '''--source idc --partial results/studies/lidc/.partial'''
  make_samples:
  - '''--root None'''
  - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
  - '256000'
lidc_first:
  check_images:
  - '''--root None'''
  - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
  download_images:
  - '''--source idc --partial results/studies/lidc_first/.partial'''
  make_samples:
  - '''--root None'''
  - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
  - '256000'
lidc_scans:
  check_images:
  - '''--root None'''
  - '''76e03653a42e58cae929f2607d3f0d4d7403dfc6ce51bd232af87f16355f62b9'''
  download_images:
  - '''--source idc --partial results/studies/lidc_scans/.partial'''
  make_samples:
  - '''--shape-vox None --root None'''
  - '''76e03653a42e58cae929f2607d3f0d4d7403dfc6ce51bd232af87f16355f62b9'''
  - '19800000'
lung_tumours:
  check_images:
  - '''--root None'''
  - '''e587d57210768e3390ced97a48c9b61a41b4a36d378503e21456c248e32b790e'''
  download_images:
  - '''--source idc --partial results/studies/lung_tumours/.partial'''
  make_samples:
  - '''--spacing-mm None --shape-vox None --root None'''
  - '''e587d57210768e3390ced97a48c9b61a41b4a36d378503e21456c248e32b790e'''
  - '2097152'
nlst501:
  check_images:
  - '''--root None'''
  - '''dd017a6e64eb85b7839f92fa7835b32e9fbf468a13649ff143598bf635d07581'''
  download_images:
  - '''--source idc --partial results/studies/nlst501/.partial'''
  make_samples:
  - '''--root None'''
  - '''dd017a6e64eb85b7839f92fa7835b32e9fbf468a13649ff143598bf635d07581'''
  - '256000'
pretrained_lungs:
  check_images:
  - '''--root None'''
  - '''015b660ca251d90653c4dbe639708dd3d095c50f137327a5b83634a9374bd768'''
  download_images:
  - '''--source idc --partial results/studies/pretrained_lungs/.partial'''
  make_samples:
  - '''--spacing-mm 2.0 2.0 2.0 --shape-vox None --root None'''
  - '''015b660ca251d90653c4dbe639708dd3d095c50f137327a5b83634a9374bd768'''
  - '2475000'
recipe2021:
  check_images:
  - '''--root None'''
  - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
  download_images:
  - '''--source idc --partial results/studies/recipe2021/.partial'''
  make_samples:
  - '''--root None'''
  - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
  - '256000'
