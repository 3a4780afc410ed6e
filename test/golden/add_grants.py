#!/usr/bin/env python3
"""Packs one node with every privilege that is in no ACL, as test/golden/v12-grants.tar.xz.

    test/run add_grants BINARY

BINARY is release 12. The layout is that of add_version.py, and compatibility/e2e_earlier_grants.py
has the expected values.
"""

import sys
from pathlib import Path

import add_version as fill

from claims import wait_for
from golden import checks
from golden.loopback import isolate
from golden.v12.clients import Cluster, coterie, sql

USERS = ("root", "reader", "clerk", "member", "caller", "stranger")

# At version 10, each GRANT is stored with the users.
GRANTS_ON_KEYS = """
CREATE ROLE team; GRANT team TO member;
CREATE TABLE bill (id serial PRIMARY KEY, cents int); INSERT INTO bill (cents) VALUES (100), (250);
CREATE TABLE slip (id int GENERATED ALWAYS AS IDENTITY, note text); CREATE TABLE notice (line text);
CREATE VIEW total AS SELECT sum(cents) FROM bill; CREATE SEQUENCE ticket; CREATE SEQUENCE counter;
GRANT SELECT ON bill, total TO reader; GRANT INSERT ON bill, slip TO clerk;
GRANT ALL ON slip TO team; GRANT SELECT, TRUNCATE ON bill TO team; GRANT SELECT ON notice TO PUBLIC;
GRANT USAGE ON SEQUENCE ticket TO clerk; GRANT SELECT, UPDATE ON SEQUENCE counter TO team;
CREATE TABLE gone (); GRANT SELECT ON gone TO reader; DROP TABLE gone;
"""

# The setting has schemas and sequences created as version 11 did.
OPEN_SCHEMAS = """
SET coterie.legacy_grants = on;
CREATE SCHEMA sales; CREATE TABLE sales.item (id serial, name text);
INSERT INTO sales.item (name) VALUES ('lamp');
GRANT SELECT ON sales.item TO reader; GRANT INSERT (name) ON sales.item TO clerk;
GRANT UPDATE ON sales.item TO team; GRANT USAGE ON SCHEMA sales TO caller;
CREATE FUNCTION sales.secret() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT 1';

CREATE SCHEMA tools; CREATE FUNCTION tools.two() RETURNS int LANGUAGE sql AS 'SELECT 2';
CREATE FUNCTION tools.secret() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT 3';
GRANT USAGE ON SCHEMA tools TO team; GRANT SELECT ON notice TO caller;

CREATE SCHEMA private;
CREATE FUNCTION private.secret() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT 4';
CREATE VIEW shown AS SELECT private.secret(); GRANT SELECT ON shown TO reader;

CREATE SCHEMA mixed; CREATE TABLE mixed.item AS SELECT 5 n; GRANT SELECT ON mixed.item TO reader;
CREATE FUNCTION mixed.secret() RETURNS int SECURITY DEFINER LANGUAGE sql AS 'SELECT 6';
CREATE VIEW mixed.shown AS SELECT mixed.secret(); GRANT SELECT ON mixed.shown TO reader;

ALTER ROLE ALL SET coterie.legacy_grants = off; ALTER DATABASE postgres SET coterie.legacy_grants = on;
ALTER ROLE clerk SET work_mem = '5MB';
"""


def wait_for_version(version: int) -> None:
    wait_for(
        f"version {version} is active",
        lambda: checks.admin("status", user="")["active_version"] == version,
    )


def main() -> None:
    isolate()
    archive = Path(__file__).resolve().parent / "v12-grants.tar.xz"
    if len(sys.argv) != 2 or archive.exists():
        sys.exit(__doc__)
    Cluster.binary = sys.argv[1]
    with fill.workspace():
        fill.ENVIRONMENT["COTERIE_HOLD_VERSION"] = "10"
        fill.coterie("demo", "--detach", "--nodes", "1", "--production-defaults")
        wait_for_version(10)
        for user in USERS:
            coterie("user", "add", user, "--new-password-file", "-", stdin=f"{user}-password\n")
        sql(GRANTS_ON_KEYS)
        coterie("upgrade", "finalize")
        wait_for_version(12)
        sql(OPEN_SCHEMAS)
        coterie("set", "strict_grants", "yes")
        coterie("auth", "enable")
        fill.back_up_and_pack(archive)


if __name__ == "__main__":
    main()
