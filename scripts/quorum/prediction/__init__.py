"""Apply and explain trained models: predictions, heat maps, and the findings of a whole CT."""
