"""The pipeline's third part: from trained models to predictions, scores, reports and exports."""
