# Captions and headings, as in workflow/report/tables.yaml.

restored-images:
  caption: Difference from the targets, as the mean over the held-out images (95 % CI)
  meanings_from: restoration_scores
  columns:
    version: images
    error error_low error_high: ['error, {error_unit}', 1]
    psnr_db psnr_db_low psnr_db_high: ['PSNR, dB', 1]
    ssim ssim_low ssim_high: [SSIM, 3]
    lesion_error lesion_error_low lesion_error_high: ['error in the masks, {error_unit}', 1]
    lesion_bias lesion_bias_low lesion_bias_high: ['bias in the masks, {error_unit}', 1]
