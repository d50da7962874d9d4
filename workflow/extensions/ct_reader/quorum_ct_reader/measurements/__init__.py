"""A segmented nodule's size, density and ratings."""
