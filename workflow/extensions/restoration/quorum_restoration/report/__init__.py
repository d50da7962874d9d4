"""What the report shows of a restoration."""
