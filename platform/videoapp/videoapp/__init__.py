"""A tenant's application on BlinkChamber: people upload films, which are converted and played back."""

__version__ = "0.9.0"
