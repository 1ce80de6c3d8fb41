"""What the tests of examples/umbrella on kind share."""

import os
import shutil
import subprocess

import pytest

from blinkchamber.locations import SCRIPTS

CHART = SCRIPTS.parent / "examples/umbrella"


def has_docker():
    return shutil.which("docker") and not subprocess.run(["docker", "info"], capture_output=True).returncode


@pytest.fixture
def warm_caches():
    """Build the images, and without Docker also what the nodes are made of."""
    recipes = ["suite", "redis", "edge", "openbao", *map(str, CHART.glob("images/*.Containerfile"))]
    if has_docker():
        subprocess.run([SCRIPTS.parent / "platform/images/build.sh", "--build-only", *recipes], check=True)
    elif shutil.which("mmdebstrap") and not os.geteuid():
        images = [word for recipe in recipes for word in ("--image", recipe)]
        subprocess.run([SCRIPTS / "create-kind-cluster.sh", "--build-only", *images], check=True)
    else:
        pytest.skip("a kind cluster needs Docker, or root and `make packages-kind`")
