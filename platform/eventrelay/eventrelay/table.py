"""Maps each ZITADEL event to its name in the platform owner's design, and that name to one of three Redis lists.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

QUEUES = ("high", "normal", "low")
"""The three classes, in the order in which a consumer empties them."""

CLASSES = {
    "auth.login": "high",
    "auth.logout": "high",
    "auth.failed": "high",
    "user.created": "normal",
    "org.created": "normal",
    "project.created": "normal",
    "user.profile_viewed": "low",
    "analytics.page_viewed": "low",
}
"""The owner's events (`zitadel.config.events.queues`). No ZITADEL event maps to the last two, because ZITADEL records
only changes, and viewing a profile or a page changes nothing."""

TABLE = {
    # A login is reported once, when its tokens are issued; its earlier checks go to REST.
    "oidc_session.added": "auth.login",
    "saml_session.added": "auth.login",
    "session.terminated": "auth.logout",
    "user.human.signed.out": "auth.logout",
    "auth_request.failed": "auth.failed",
    "saml_request.failed": "auth.failed",
    "idpintent.failed": "auth.failed",
    "user.human.password.check.failed": "auth.failed",
    "user.human.mfa.otp.check.failed": "auth.failed",
    "user.human.otp.sms.check.failed": "auth.failed",
    "user.human.otp.email.check.failed": "auth.failed",
    "user.human.mfa.otp.sms.check.failed": "auth.failed",
    "user.human.mfa.otp.email.check.failed": "auth.failed",
    "user.human.mfa.recoverycode.check.failed": "auth.failed",
    "user.human.mfa.u2f.token.check.failed": "auth.failed",
    "user.human.passwordless.token.check.failed": "auth.failed",
    "user.human.added": "user.created",
    "user.human.selfregistered": "user.created",
    "user.machine.added": "user.created",
    "org.added": "org.created",
    "project.added": "project.created",
}
"""ZITADEL's event types (from `internal/repository/*` in its source) and the owner's names for them."""

REST = "low"
"""The list for all other ZITADEL events, which keep their own names; none is dropped."""


def classify(event_type: str) -> tuple[str, str]:
    """Return list (`high`) and name (`auth.login`) of a ZITADEL event; an event not in the table keeps its name."""
    name = TABLE.get(event_type)
    return (CLASSES[name], name) if name else (REST, event_type)
