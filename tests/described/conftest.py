"""A fake API with the namespace `shop`."""

import pytest

from tests.described.shop import Shop
from tests.kubernetes.conftest import api as api


@pytest.fixture
def shop(api, tmp_path):
    return Shop(api, tmp_path)
