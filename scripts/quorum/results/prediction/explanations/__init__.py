"""Where a network looks and what it has learned: Grad-CAM and other heat maps, and their tests."""
