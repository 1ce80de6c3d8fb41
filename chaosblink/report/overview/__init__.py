"""The first page of the report: the `Summary` that every output renders, its parts, and what is shown of them."""
