"""A sound platform file, and how a test writes one."""

from __future__ import annotations

from pathlib import Path

SHOP = "postgresql: {namespace: shop, selector: app=orders, service: 'orders-rw:5432', secret: app, back_within: 7s}"


def written(folder: Path, text: str) -> Path:
    (folder / "shop.yaml").write_text(text)
    return folder / "shop.yaml"
