"""Medical images as arrays with geometry: reading, checking and resampling them."""
