title: The CA and every certificate are replaced
description: >-
  The server that renews certificates switches to another CA: first every server trusts both CAs, then each gets a
  certificate from the new one, and finally the old one is no longer trusted. No server restarts, and no client may
  notice.
tags: [certificates, vault, edge, replace-ca, one-component]
contributions: {reliability: high, security: high}
extensions: [{name: chaosblink, ends: by-itself, redundant_with: [vault], round_takes_s: 90}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: replace the CA and every certificate
    provider: {type: python, module: chaosblink.actions, func: replace_ca}
