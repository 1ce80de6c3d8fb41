"""Every test gets its own state, and the shells that it starts see the test's environment."""

from tests.support.hosts.fixtures import caller as caller
from tests.support.hosts.fixtures import debian as debian
from tests.support.hosts.fixtures import docker as docker
