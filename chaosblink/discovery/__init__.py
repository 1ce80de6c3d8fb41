"""Finds a platform's servers, for `chaosblink describe` and for the option `--from`."""
