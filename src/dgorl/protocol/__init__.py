"""The signed batches of measurements (bundles) that robots exchange, and the file (journal) that stores them."""
