"""BlinkChamber as a plug-in of BlinkChaos: its deployment, its administrators' checks and its applications."""

import chaosblink  # noqa: F401 - first, so that `_moved.py` can give our modules their released names
