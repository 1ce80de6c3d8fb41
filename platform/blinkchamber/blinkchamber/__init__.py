"""BlinkChamber as a plug-in of BlinkChaos: its deployment, its administrators' checks and its applications."""
