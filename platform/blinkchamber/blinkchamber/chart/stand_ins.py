"""Lists the programs that run in place of real products, so that reports can name them."""

from __future__ import annotations

from blinkchamber.components.identity import is_stand_in, login_v2_folder
from blinkchamber.components.vault import is_hashicorp, is_upstream
from chaosblink.platforms import Target

STAND_INS = {
    "Vault": "OpenBao (same API and Raft, MPL)",
    "ZITADEL": "ZITADEL stand-in (platform/identity): ZITADEL's contract, not its code",
    "KMS": "static seal key in a file of mode 0600",
}
LOCAL_STAND_INS = {"Kubernetes": "supervisord as kubelet, one network namespace per instance"}
OPTIONAL_STAND_INS = {
    "postfix": {"Mailu": "Debian's Postfix, Dovecot, Roundcube and nginx"},
    "volume": {"Longhorn": "a volume mirrored by QEMU"},
}
"""By the component that shows whether they are deployed."""


def in_use(target: Target) -> dict[str, str]:
    stand_ins = STAND_INS | (LOCAL_STAND_INS if target.kind == "local" else {})
    for component, stand_in in OPTIONAL_STAND_INS.items():
        if target.instances(component):
            stand_ins |= stand_in
    if not is_stand_in(target.settings):
        del stand_ins["ZITADEL"]
    if is_hashicorp(target.settings):
        del stand_ins["Vault"]
        stand_ins["KMS"] = "a key in a file of mode 0600, which unseals the real HashiCorp Vault"
    if is_upstream(target.settings):
        stand_ins["KMS"] = "Vault's unseal keys in a Secret, which a hook in its pods reads"
        if login_v2_folder(target.settings):
            stand_ins["the makers' images"] = "their programs on Debian, and a script in place of wait4x"
    return stand_ins
