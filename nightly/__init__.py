"""`make nightly`: runs the parts of a night, and ends with one page and one exit code (docs/guides/nightly.md)."""
