"""A fake API with the namespace `shop`."""

import pytest

from tests.support.described.shop import Shop
from tests.support.kubernetes.fixtures import api as api


@pytest.fixture
def shop(api, tmp_path):
    return Shop(api, tmp_path)
