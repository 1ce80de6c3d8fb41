"""Products: one folder each, with its roles, clients, settings and formula."""
