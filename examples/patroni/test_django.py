"""Django through a failover. It needs Django, pytest-django, and psycopg or psycopg2."""

import os

import pytest

pytest.importorskip("pytest_django")

import django
from django.conf import settings
from django.contrib.auth import get_user_model
from django.db import close_old_connections

settings.configure(  # a project has these in its settings.py
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": "127.0.0.1",
            "PORT": 15432,
            "NAME": "postgres",
            "USER": "postgres",
            "PASSWORD": os.environ.get("PATRONI_PASSWORD"),
        }
    },
)
django.setup()


# It needs transaction=True. Otherwise the whole test is one transaction, which dies with the primary.
@pytest.mark.django_db(transaction=True)
def test_users_sign_up_before_and_after_a_failover(chaos):
    users = get_user_model().objects
    users.create(username="ada")
    with chaos.during("postgresql-primary-kill") as fault:
        fault.wait_until_served()
        close_old_connections()  # as Django does before each request
        users.create(username="grace")
    assert {user.username for user in users.all()} == {"ada", "grace"}
