"""Resets what a process remembers, so that one test does not affect the next."""

from chaosblink.system import plugins, redaction


def forget_entry_points() -> None:
    """Read the entry points again at the next call, because `sys.path` has changed."""
    plugins._entry_points.cache_clear()
    plugins._by_name.cache_clear()


def forget_secrets() -> None:
    """Forget every registered secret, and every name that is protected from redaction."""
    for registry in (redaction._known, redaction._replacements, redaction._protected_names):
        registry.clear()
