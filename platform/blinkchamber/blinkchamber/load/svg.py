"""Altair charts as static inline SVG with the colours of `canvas`, only for callers of earlier releases."""

from __future__ import annotations

import html
import importlib
import itertools
import json
import re
from collections.abc import Callable
from typing import Any

from markupsafe import Markup

from chaosblink.report.canvas import NARROW, WIDE, Figure

_VARIABLES = "ink muted grid page shade ok fail unknown seg1 seg2 seg3 seg4 line1 line2 line3 line4 line5 line6 line7"
TOKENS = {name: f"#0a0b{number:02x}" for number, name in enumerate(_VARIABLES.split(), 1)}
"""Placeholders, one colour per CSS variable `--<name>`: the renderer knows no variables, so they are inserted later."""

_TEXT = {"labelFontSize": 11, "titleFontSize": 11, "titleFontWeight": "normal", "titleColor": TOKENS["muted"]}
_LINES = {f"{part}Color": TOKENS["grid"] for part in ("grid", "domain", "tick")}
_CONFIG = {
    "background": None,
    "font": "sans-serif",
    "aria": False,
    "view": {"stroke": None},
    "axis": _TEXT | _LINES | {"labelColor": TOKENS["muted"]},
    "legend": _TEXT | {"labelColor": TOKENS["ink"], "orient": "top", "symbolStrokeWidth": 2, "columnPadding": 32},
}
_PADDING = {"left": 0, "right": 8, "top": 2, "bottom": 0}
_ids = itertools.count(1)

Rows = list[dict[str, Any]]
Looks = dict[str, tuple[str, list[int]]]
"""Colour and dashes of each line by its name, in the order of the legend."""
Chart = Any
"""Altair's `LayerChart` or `FacetChart`. This module can be imported without Altair."""
Drawing = tuple[Chart, dict[str, Rows]]
Draw = Callable[[int], Drawing]


def _library(name: str) -> Any:
    """Return a module of the extra `altair`, or say how to install that."""
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        how = "in the checkout, run `pip install '.[altair]'`"
        raise ModuleNotFoundError(f"this retired name needs chaosblink's extra `altair`: {how}", name=name) from error


def figure(title: str, summary: str, draw: Draw, note: str = "") -> Figure:
    """Render `draw(width) -> (chart, data)` at both widths; `data` are the named data sets (lists of flat dicts).

    `summary` says in words what the chart shows, for screen readers.
    """
    return Figure(title, _svg(draw, WIDE, title, summary), _svg(draw, NARROW, title, summary), note)


def lines(looks: Looks, legend: Any) -> tuple[Any, Any]:
    """Return the encodings that tell lines apart by their field `name`, also without colours."""
    alt = _library("altair")
    colours, dashes = zip(*looks.values(), strict=True)
    colour = alt.Color("name:N", title=None, scale=alt.Scale(domain=list(looks), range=colours), legend=legend)
    return colour, alt.StrokeDash(
        "name:N", title=None, scale=alt.Scale(domain=list(looks), range=dashes), legend=legend
    )


def _svg(draw: Draw, width: int, title: str, summary: str) -> Markup:
    schemapi, vl_convert = _library("altair.utils.schemapi"), _library("vl_convert")
    # Altair's schema checks would take most of the rendering time, and these charts never change.
    with schemapi.debug_mode(False):
        chart, data = draw(width)
        chart = chart.properties(width=width, padding=_PADDING, autosize={"type": "fit-x", "contains": "padding"})
        specification = chart.to_dict(validate=False)
    specification |= {"config": _CONFIG, "datasets": data}
    return Markup(_dress(vl_convert.vegalite_to_svg(json.dumps(specification)), title, summary))


def _dress(svg: str, title: str, summary: str) -> str:
    """Insert colour variables, the page's font, short numbers, unique ids, and text for screen readers."""
    for name, colour in TOKENS.items():
        svg = svg.replace(colour, f"var(--{name})")
    number = next(_ids)
    svg = re.sub(r' (?:aria-\w+|role|pointer-events|font-family|class)="[^"]*"', "", svg)
    svg = re.sub(r"(\.\d\d)\d+", r"\1", svg)
    svg = re.sub(r'\b(id="|url\(#)', rf"\1c{number}-", svg)
    size = re.search(r'viewBox="([^"]+)"', svg)
    box = size[1] if size else f"0 0 {WIDE} 300"
    head = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="{box}" role="img" aria-labelledby="t{number} d{number}">'
        f'<title id="t{number}">{html.escape(title)}</title><desc id="d{number}">{html.escape(summary)}</desc>'
    )
    return head + svg.split(">", 1)[1]
