"""Clients of BlinkChamber's events, mail and video application, and the set-up of ZITADEL for them."""
