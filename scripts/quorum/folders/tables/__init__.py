"""What do the tables say? Start with `side_tables`, which joins them to the cases."""
