"""Reads and checks the platform file (docs/reference/platform-file.md). `platform_file` is the entry point."""
