"""Networks that classify by prototypes."""
