"""A fake API with the namespace `shop`."""

import pytest

from tests.platforms.described.shop import Shop
from tests.platforms.kubernetes.conftest import api as api


@pytest.fixture
def shop(api, tmp_path):
    return Shop(api, tmp_path)
