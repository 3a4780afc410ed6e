"""Superset's settings for the test. Its metadata database is the one that METADATA_URL names."""

import os

SQLALCHEMY_DATABASE_URI = os.environ["METADATA_URL"]
SECRET_KEY = "a key that protects nothing but this test"
WTF_CSRF_ENABLED = False
TALISMAN_ENABLED = False
