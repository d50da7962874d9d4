# Recorded from version 3.0; see test_frozen_rules.py.
commands:
  check_images: python {params.scripts:q}/download/check_images.py {params.files} {params.settings} >
    {log:q} 2>&1
  download_images: python {params.scripts:q}/download/download_images.py {params.files} {params.server}
    {params.settings} 2>&1 | tee {log:q}
  make_samples: python {params.scripts:q}/samples/make_samples.py {params.files} {params.settings} > {log:q}
    2>&1
studies:
  brain:
    check_images:
      inputs:
      - ancient(results/studies/brain/list_dataset/upenn_gbm.csv)
      - results/studies/brain/download_images/{shard}
      - results/studies/brain/download_images/{shard}.csv
      - results/studies/brain/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''95f755171ca23abb0de4b6f4f20fcc091e7c17c02cf29cd0b36651adc553c9fa'''
    download_images:
      inputs:
      - ancient(results/studies/brain/list_dataset/upenn_gbm.csv)
      - ancient(results/studies/brain/plan_shards/shards.csv)
      - results/studies/brain/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/brain/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/brain/list_samples/description.json)
      - results/studies/brain/check_images/{shard}.csv
      - results/studies/brain/check_images/{shard}.parquet
      - results/studies/brain/download_images/{shard}
      - results/studies/brain/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--spacing-mm None --shape-vox None --root None'''
      - '''95f755171ca23abb0de4b6f4f20fcc091e7c17c02cf29cd0b36651adc553c9fa'''
      - '2097152'
  lidc:
    check_images:
      inputs:
      - ancient(results/studies/lidc/list_series/series.csv)
      - ancient(results/studies/lidc/list_series/slices.parquet)
      - results/studies/lidc/download_images/{shard}
      - results/studies/lidc/download_images/{shard}.csv
      - results/studies/lidc/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
    download_images:
      inputs:
      - ancient(results/studies/lidc/list_series/series.csv)
      - ancient(results/studies/lidc/plan_shards/shards.csv)
      - results/studies/lidc/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/lidc/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/lidc/list_samples/description.json)
      - results/studies/lidc/check_images/{shard}.csv
      - results/studies/lidc/check_images/{shard}.parquet
      - results/studies/lidc/download_images/{shard}
      - results/studies/lidc/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--root None'''
      - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
      - '256000'
  lidc_first:
    check_images:
      inputs:
      - ancient(results/studies/lidc_first/list_series/series.csv)
      - ancient(results/studies/lidc_first/list_series/slices.parquet)
      - results/studies/lidc_first/download_images/{shard}
      - results/studies/lidc_first/download_images/{shard}.csv
      - results/studies/lidc_first/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
    download_images:
      inputs:
      - ancient(results/studies/lidc_first/list_series/series.csv)
      - ancient(results/studies/lidc_first/plan_shards/shards.csv)
      - results/studies/lidc_first/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/lidc_first/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/lidc_first/list_samples/description.json)
      - results/studies/lidc_first/check_images/{shard}.csv
      - results/studies/lidc_first/check_images/{shard}.parquet
      - results/studies/lidc_first/download_images/{shard}
      - results/studies/lidc_first/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--root None'''
      - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
      - '256000'
  lidc_scans:
    check_images:
      inputs:
      - ancient(results/studies/lidc_scans/list_dataset/lidc_idri.csv)
      - results/studies/lidc_scans/download_images/{shard}
      - results/studies/lidc_scans/download_images/{shard}.csv
      - results/studies/lidc_scans/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''76e03653a42e58cae929f2607d3f0d4d7403dfc6ce51bd232af87f16355f62b9'''
    download_images:
      inputs:
      - ancient(results/studies/lidc_scans/list_dataset/lidc_idri.csv)
      - ancient(results/studies/lidc_scans/plan_shards/shards.csv)
      - results/studies/lidc_scans/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/lidc_scans/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/lidc_scans/list_samples/description.json)
      - results/studies/lidc_scans/check_images/{shard}.csv
      - results/studies/lidc_scans/check_images/{shard}.parquet
      - results/studies/lidc_scans/download_images/{shard}
      - results/studies/lidc_scans/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--shape-vox None --root None'''
      - '''76e03653a42e58cae929f2607d3f0d4d7403dfc6ce51bd232af87f16355f62b9'''
      - '19800000'
  lung_tumours:
    check_images:
      inputs:
      - ancient(results/studies/lung_tumours/list_dataset/nsclc_radiomics.csv)
      - results/studies/lung_tumours/download_images/{shard}
      - results/studies/lung_tumours/download_images/{shard}.csv
      - results/studies/lung_tumours/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''e587d57210768e3390ced97a48c9b61a41b4a36d378503e21456c248e32b790e'''
    download_images:
      inputs:
      - ancient(results/studies/lung_tumours/list_dataset/nsclc_radiomics.csv)
      - ancient(results/studies/lung_tumours/plan_shards/shards.csv)
      - results/studies/lung_tumours/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/lung_tumours/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/lung_tumours/list_samples/description.json)
      - results/studies/lung_tumours/check_images/{shard}.csv
      - results/studies/lung_tumours/check_images/{shard}.parquet
      - results/studies/lung_tumours/download_images/{shard}
      - results/studies/lung_tumours/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--spacing-mm None --shape-vox None --root None'''
      - '''e587d57210768e3390ced97a48c9b61a41b4a36d378503e21456c248e32b790e'''
      - '2097152'
  nlst501:
    check_images:
      inputs:
      - ancient(results/studies/nlst501/list_dataset/nlst501.csv)
      - results/studies/nlst501/download_images/{shard}
      - results/studies/nlst501/download_images/{shard}.csv
      - results/studies/nlst501/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''dd017a6e64eb85b7839f92fa7835b32e9fbf468a13649ff143598bf635d07581'''
    download_images:
      inputs:
      - ancient(results/studies/nlst501/list_dataset/nlst501.csv)
      - ancient(results/studies/nlst501/plan_shards/shards.csv)
      - results/studies/nlst501/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/nlst501/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/nlst501/list_samples/description.json)
      - results/studies/nlst501/check_images/{shard}.csv
      - results/studies/nlst501/check_images/{shard}.parquet
      - results/studies/nlst501/download_images/{shard}
      - results/studies/nlst501/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--root None'''
      - '''dd017a6e64eb85b7839f92fa7835b32e9fbf468a13649ff143598bf635d07581'''
      - '256000'
  pretrained_lungs:
    check_images:
      inputs:
      - ancient(results/studies/pretrained_lungs/list_dataset/pretrained_series.csv)
      - results/studies/pretrained_lungs/download_images/{shard}
      - results/studies/pretrained_lungs/download_images/{shard}.csv
      - results/studies/pretrained_lungs/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''015b660ca251d90653c4dbe639708dd3d095c50f137327a5b83634a9374bd768'''
    download_images:
      inputs:
      - ancient(results/studies/pretrained_lungs/list_dataset/pretrained_series.csv)
      - ancient(results/studies/pretrained_lungs/plan_shards/shards.csv)
      - results/studies/pretrained_lungs/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/pretrained_lungs/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/pretrained_lungs/list_samples/description.json)
      - results/studies/pretrained_lungs/check_images/{shard}.csv
      - results/studies/pretrained_lungs/check_images/{shard}.parquet
      - results/studies/pretrained_lungs/download_images/{shard}
      - results/studies/pretrained_lungs/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--spacing-mm 2.0 2.0 2.0 --shape-vox None --root None'''
      - '''015b660ca251d90653c4dbe639708dd3d095c50f137327a5b83634a9374bd768'''
      - '2475000'
  recipe2021:
    check_images:
      inputs:
      - ancient(results/studies/recipe2021/list_series/series.csv)
      - ancient(results/studies/recipe2021/list_series/slices.parquet)
      - results/studies/recipe2021/download_images/{shard}
      - results/studies/recipe2021/download_images/{shard}.csv
      - results/studies/recipe2021/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.headers.parquet {shard,shard\d{2,4}}.parquet'
      params:
      - '''--root None'''
      - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
    download_images:
      inputs:
      - ancient(results/studies/recipe2021/list_series/series.csv)
      - ancient(results/studies/recipe2021/plan_shards/shards.csv)
      - results/studies/recipe2021/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}} {shard,shard\d{2,4}}.csv {shard,shard\d{2,4}}.manifest.csv'
      params:
      - '''--source idc --partial results/studies/recipe2021/.partial'''
    make_samples:
      inputs:
      - ancient(results/studies/recipe2021/list_samples/description.json)
      - results/studies/recipe2021/check_images/{shard}.csv
      - results/studies/recipe2021/check_images/{shard}.parquet
      - results/studies/recipe2021/download_images/{shard}
      - results/studies/recipe2021/plan_shards/{shard}.parquet
      outputs: '{shard,shard\d{2,4}}.dropped.csv {shard,shard\d{2,4}}.h5 {shard,shard\d{2,4}}.pairs.csv
        {shard,shard\d{2,4}}.samples.csv {shard,shard\d{2,4}}.structure_agreement.csv'
      params:
      - '''--root None'''
      - '''776c57a05fa7768e3b46e85ca9c262c5fa879a72fb1ace192d77a90c84cebc84'''
      - '256000'
