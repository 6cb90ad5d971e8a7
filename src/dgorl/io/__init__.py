"""Rules for all input and output: size limits, escaped text, YAML, and files that never replace those of the user."""
