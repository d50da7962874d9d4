"""Networks whose connections can be searched."""
