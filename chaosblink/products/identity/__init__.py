"""ZITADEL and other OpenID providers."""
