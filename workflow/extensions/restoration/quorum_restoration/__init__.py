"""Turn images into their targets: denoising, another kernel, or another MR sequence."""
