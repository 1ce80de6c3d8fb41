"""Chooses the values with which the chart is installed in a cluster, and checks those of an upgrade."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from blinkchamber.chart.capacity import values_for_fitting_parts
from blinkchamber.chart.chart_names import is_kind_context
from blinkchamber.chart.chart_values import (
    apply_overrides,
    cheap_security_values,
    merge_keeping_nulls,
    with_chart_defaults,
    with_env_as_text,
)
from blinkchamber.chart.machine_resources import this_machine
from blinkchamber.chart.upstream_products import values_without_stand_ins
from blinkchamber.components.identity import runs_real_zitadel
from blinkchamber.components.redis import sentinels_have_password
from blinkchamber.components.vault import is_hashicorp, is_upstream
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.system import text_files, yaml_files
from chaosblink.system.locations import PLATFORM_FOLDER

KIND = "kind"


def image_values(file: Path) -> dict[str, Any]:
    """Return the values from an images.env (`name=repository:tag` lines); ignore names that the chart does not use."""
    try:
        lines = text_files.read_text(file).splitlines()
    except text_files.FileError as error:
        raise PlatformError(f"{error}; build the images first") from None
    defaults = yaml_files.read_yaml(CHART / "values.yaml")
    used = {*defaults["images"], *defaults["servers"]}
    chosen = {}
    for line in filter(None, (line.strip() for line in lines)):
        name, separator, reference = line.partition("=")
        repository, colon, tag = reference.rpartition(":")
        if not separator or not colon or "/" in tag:
            raise PlatformError(f"{file}: {line!r} is not name=repository:tag")
        if name in used:
            chosen[name] = {"repository": repository, "tag": tag}
    return {"images": chosen}


def default_values_for(context: str, real_zitadel: bool = False) -> dict[str, Any]:
    """Return the default values for a kind cluster, whose nodes share this machine; none for other clusters."""
    if not is_kind_context(context):
        return {}
    kind_values = merge_keeping_nulls(
        cheap_security_values(), yaml_files.read_yaml(PLATFORM_FOLDER / "kind/values.yaml")
    )
    parts_that_fit = values_for_fitting_parts(KIND, this_machine(), real_zitadel)
    return merge_keeping_nulls(kind_values, parts_that_fit)


def values_for_release(
    context: str, overrides: tuple[str, ...], images_file: Path | None, upgrade: bool = False
) -> dict[str, Any]:
    """Return the values for the chart: the usual ones, the images, then the overrides.

    For an upgrade the usual ones are omitted, because they must not override values given earlier. PlatformError if the
    result is invalid together with the chart's own values.
    """
    chosen: dict[str, Any] = {}
    given = apply_overrides({}, overrides)
    if is_upstream(given):
        overrides = (*overrides, json.dumps(values_without_stand_ins(given)))
    if not upgrade:
        chosen = default_values_for(context, real_zitadel=is_upstream(given) or runs_real_zitadel(given))
    if images_file:
        chosen = merge_keeping_nulls(chosen, image_values(images_file))
    chosen = with_env_as_text(apply_overrides(chosen, overrides))
    if with_chart_defaults(chosen)["tls"]["everywhere"] and is_upstream(given) and not upgrade:
        raise PlatformError("--upstream needs tls.everywhere=false, because ZITADEL and Mailu reach Redis without TLS")
    return chosen


def refuse_impossible_upgrade(before: dict[str, Any], chosen: dict[str, Any]) -> None:
    new_settings = _settings_all_servers_share(chosen)
    old_settings = _settings_all_servers_share(before)
    if switched := [key for key in new_settings if new_settings[key] != old_settings[key]]:
        raise PlatformError(
            f"{' and '.join(switched)} cannot be changed while the platform runs, because servers are replaced one "
            "by one: uninstall it without --purge and install it again, which keeps all data"
        )
    if is_upstream(chosen) != is_upstream(before):
        raise PlatformError("upstream.enabled cannot be changed: install a new platform with it")
    if is_hashicorp(chosen) != is_hashicorp(before):
        raise PlatformError(
            "vault.product cannot be changed, because neither product can unseal the other's data: "
            "install a new platform with it"
        )
    if runs_real_zitadel(chosen) != runs_real_zitadel(before):
        raise PlatformError(
            "zitadel.program cannot be added or removed, because ZITADEL and its stand-in cannot read each other's "
            "database: install a new platform with it"
        )


def _settings_all_servers_share(chosen: dict[str, Any]) -> dict[str, bool]:
    all_values = with_chart_defaults(chosen)
    return {
        "redis.sentinel.auth": sentinels_have_password(all_values),
        "tls.everywhere": bool(all_values["tls"].get("everywhere")),
    }
