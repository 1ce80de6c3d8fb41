"""What Vault's errors and settings mean for the user."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from chaosblink.components.advice import Advice, Failure


class VaultAdvice(Advice):
    """Also explains a server that does not return."""

    def likely_settings(self, settings: Mapping[str, str], failure: Failure) -> Iterator[str]:
        """Name the seal."""
        if settings.get("seal") == "shamir" and "is sealed" in failure.why:
            yield "Vault's killed server stayed sealed because it has no auto-unseal: its seal is shamir."


ADVICE = VaultAdvice({"certificate verify failed": "check ca.crt and the host", r"\bis sealed": "unseal it"})
