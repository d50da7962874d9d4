"""What this extension adds to the report."""
