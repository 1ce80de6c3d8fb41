"""Tells the scripts that build a kind cluster's images which ones a platform needs."""

from __future__ import annotations

from collections.abc import Callable

from blinkchamber.chart import vault_program, zitadel_program
from blinkchamber.chart.chart_values import with_chart_defaults
from blinkchamber.cluster.release_values import values_for_release


def build_variables(
    context: str, overrides: tuple[str, ...], progress: Callable[[str], None] = lambda _: None
) -> dict[str, str]:
    values = with_chart_defaults(values_for_release(context, overrides, None))
    programs = {
        "ZITADEL": zitadel_program.for_image(values, progress),
        "LOGIN_V2": (login := zitadel_program.checked_login_folder(values)),
        "NODE_JS": login and zitadel_program.NODE.find()[0],
        "HASHICORP_VAULT": vault_program.choose(values, progress),
    }
    paths = {name: str(path or "") for name, path in programs.items()}
    return {"LEFT_OUT": " ".join(unused_images(context, overrides)), **paths}


def unused_images(context: str, overrides: tuple[str, ...]) -> list[str]:
    wanted = with_chart_defaults(values_for_release(context, overrides, None))
    used = set(wanted["images"])  # the core's images are always needed
    for name, server in wanted["servers"].items():
        is_enabled = wanted.get(server.get("part", ""), {}).get("enabled", True)
        if is_enabled and server.get("onlyOn") != "local":
            used.add(server.get("image", name))
    return sorted(set(wanted["servers"]) - used)
