"""What earlier releases offered and no run needs. `chaosblink/_old_names.py` imports it on demand."""
