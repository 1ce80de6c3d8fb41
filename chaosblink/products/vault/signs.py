"""What `chaosblink describe` knows about Vault and OpenBao."""

from __future__ import annotations

from chaosblink.components.signs import INSTANCE, NAME, Product, Seen, Signs


class VaultSigns(Signs):
    """Also tells whether the servers use TLS."""

    def uses_tls(self, seen: Seen) -> bool:
        """Go by the address that the server's own command line uses."""
        return "https:" in seen.plain.get("url", "")


SIGNS = VaultSigns(
    ports=(8200,),
    images="vault(-enterprise)?|openbao",
    commands=r"(^|[ /])(vault|bao) server",
    variables={"ca.crt": ("VAULT_CACERT", "BAO_CACERT"), "url": ("VAULT_ADDR", "BAO_ADDR")},
    products=(
        Product("vault-helm", f"{NAME}=vault,component=server", (INSTANCE, NAME), ("component",)),
        Product("openbao-helm", f"{NAME}=openbao,component=server", (INSTANCE, NAME), ("component",)),
    ),
)
