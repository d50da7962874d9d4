"""Apply and explain trained models: predictions and heat maps."""
