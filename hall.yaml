image: hall.pgm
resolution: 0.1
origin: [-15.0, -15.0, 0.0]
