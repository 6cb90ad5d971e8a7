"""Tools that people run on logs and teams. No robot needs them."""
