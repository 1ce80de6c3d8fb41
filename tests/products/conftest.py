"""Real servers for the products' tests, and a state of its own for every test."""

from tests.support.hosts.fixtures import caller as caller
from tests.support.servers.loopback import administrator as administrator
from tests.support.servers.loopback import certificate as certificate
from tests.support.servers.loopback import instances as instances
from tests.support.servers.loopback import password_file as password_file
from tests.support.servers.loopback import postgresql as postgresql
from tests.support.servers.loopback import redis_server as redis_server
from tests.support.servers.loopback import replica as replica
from tests.support.servers.loopback import sentinel as sentinel
