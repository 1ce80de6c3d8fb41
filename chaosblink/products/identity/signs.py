"""Lets `chaosblink describe` recognize Keycloak and ZITADEL, and guess their issuer for a first platform file.

That command searches the user's pods or containers, and writes a YAML file that describes them. An `Installer` has the
labels by which a chart's pods are recognized. `ContainerFacts` are one container's variables, files and probes.
"""

from __future__ import annotations

import re

from chaosblink.components.installers import COMPONENT_LABEL, INSTANCE_LABEL, NAME_LABEL, Installer
from chaosblink.components.signs import ContainerFacts, ProposedValue, Signs
from chaosblink.products.identity.entry import ISSUER_PATTERN, ZITADEL_ACCOUNT_KEYS

TLS_PORT = 8443
KEYCLOAK = "Keycloak"
IMPORTS = "/opt/keycloak/data/import"
"""The folder from which Keycloak imports files named REALM-realm.json."""
INSTALLERS = (
    *(
        Installer(
            KEYCLOAK,
            marks,
            (INSTANCE_LABEL, label),
            (COMPONENT_LABEL,),
            kind="identity",
            ports=(8080, TLS_PORT),
            account_comment="the client must allow direct access grants",
            container_pattern="(?m)^keycloak",
        )
        for label, marks in (("app", "app=keycloak"), (NAME_LABEL, f"{NAME_LABEL} in (keycloak,keycloakx)"))
    ),
    Installer(
        "ZITADEL's chart",
        f"{NAME_LABEL}=zitadel,{COMPONENT_LABEL}=start",
        (INSTANCE_LABEL, NAME_LABEL),
        (COMPONENT_LABEL,),
        kind="identity",
        ports=(8080,),
        extra_account_keys=ZITADEL_ACCOUNT_KEYS,
        login_page_selector=f"{COMPONENT_LABEL}=login",
    ),
)


class IdentitySigns(Signs):
    """Proposes the issuer and the CA from the definition of a container."""

    def settings(self, facts: ContainerFacts) -> dict[str, ProposedValue]:
        """Guess the public URL: from a variable, from the probe's Host header, or else the service's own."""
        host = facts.plain_values.get("url") or facts.probed_host
        base = (host if "://" in host else f"https://{host}").rstrip("/")
        prefix = f"/{facts.plain_values.get('path', '').strip('/')}".rstrip("/")  # as in /auth, or empty
        path = f"{prefix}/realms/{_realm(facts)}" if facts.installer.name == KEYCLOAK else prefix
        issuer = base.removesuffix(prefix) + path  # the URL may already end in that prefix
        if not host or not re.fullmatch(ISSUER_PATTERN, issuer):
            issuer = f"{'https' if self.uses_tls(facts) else 'http'}://{facts.service}{path}"
        return {"issuer": ProposedValue(issuer, "a guess: the test user's issuer")}

    def uses_tls(self, facts: ContainerFacts) -> bool:
        """Return whether the server listens on the usual port for TLS."""
        return facts.port == TLS_PORT


def _realm(facts: ContainerFacts) -> str:
    """Return a realm that Keycloak imports, or else `master`."""
    names = [file.name for file in facts.files if str(file.parent) == IMPORTS]
    realms = {fit[1] for name in names if (fit := re.fullmatch(r"(?a)([\w.-]+)-realm\.json", name))}
    return min(realms - {"master"}, default="master")


SIGNS = IdentitySigns(
    images="keycloak|zitadel(-stand-in)?",
    variables={"url": ("KC_HOSTNAME", "KC_HOSTNAME_URL", "ZITADEL_EXTERNALDOMAIN"), "path": ("KC_HTTP_RELATIVE_PATH",)},
    other_keys={"username": ("user",), "password": ("auth",)},
    installers=INSTALLERS,
)
