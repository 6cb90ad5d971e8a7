"""What all packages know about sensor values: their kinds, their arrays, the radio model and invalid values."""
