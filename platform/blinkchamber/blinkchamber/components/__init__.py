"""BlinkChamber's own kinds of server, one module each."""
