"""The files of a run's folder. Each has a typed record here, and older shapes are upgraded when they are read."""
