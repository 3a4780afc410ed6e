#!/usr/bin/env python3
"""Every kind of CQL statement as a user without grants and with each single grant, and what a client keeps after a revocation."""

import struct

from demo_cluster import DemoCluster, claim, does, main
from protocols.cql import cql_frames as frames
from protocols.cql.e2e_cql import REPLICATION, PlainTextAuthProvider, SimpleStatement, cassandra, connect, error_of

SCHEMA = [
    f"CREATE KEYSPACE IF NOT EXISTS app WITH {REPLICATION}",
    "CREATE TABLE IF NOT EXISTS app.t (k int, c int, v int, w int, l list<int>, PRIMARY KEY (k, c))",
    "CREATE TABLE IF NOT EXISTS app.u (k int PRIMARY KEY, n counter)",
    "CREATE TABLE IF NOT EXISTS app.x (k int PRIMARY KEY)",
    "CREATE INDEX IF NOT EXISTS by_v ON app.t (v)",
    "CREATE TYPE IF NOT EXISTS app.point (x int)",
]
RESOURCES = {"t": "app.t", "u": "app.u", "app": "KEYSPACE app", "other": "KEYSPACE other", "all": "ALL KEYSPACES"}
PARENTS = {"t": "app", "u": "app", "x": "app", "app": "all", "other": "all", "fresh": "all", "all": "cluster"}
CLUSTER = ("ALL", "cluster")  # roles belong to all protocols, so no GRANT allows changing them
GRANTS = [None, CLUSTER, *((permission, resource) for resource in RESOURCES for permission in ("SELECT", "MODIFY", "ALL"))]
READ, WRITE, CHANGE, ADMINISTER = ("SELECT", "t"), ("MODIFY", "t"), ("ALL", "t"), ("ALL", "all")
# Each statement with what it needs. A user that may run them all can run them in this order.
STATEMENTS = [
    ("USE app",),
    ("SELECT * FROM system.local",),
    ("SELECT * FROM system_schema.columns",),
    ("SELECT * FROM system_auth.roles", ADMINISTER),
    ("DESCRIBE TABLE t",),
    ("LIST ALL PERMISSIONS OF {user}",),
    ("LIST ROLES OF {user}",),
    ("SELECT * FROM t", READ),
    ("SELECT count(*) FROM t WHERE k = 1", READ),
    ("SELECT JSON k FROM t WHERE v = 1", READ),
    ("SELECT * FROM u", ("SELECT", "u")),
    ("INSERT INTO t (k, c, l) VALUES (1, 1, [1, 2])", WRITE),
    ("""INSERT INTO t JSON '{{"k": 2, "c": 1}}'""", WRITE),
    ("UPDATE t SET l[0] = 5 WHERE k = 1 AND c = 1", WRITE),
    ("DELETE FROM t WHERE k = 2", WRITE),
    ("UPDATE u SET n = n + 1 WHERE k = 1", ("MODIFY", "u")),
    ("BEGIN COUNTER BATCH UPDATE u SET n = n + 1 WHERE k = 1 APPLY BATCH", ("MODIFY", "u")),
    ("BEGIN BATCH DELETE FROM t WHERE k = 3; DELETE FROM x WHERE k = 3 APPLY BATCH", WRITE, ("MODIFY", "x")),
    ("INSERT INTO t (k, c) VALUES (4, 1) IF NOT EXISTS", READ, WRITE),
    ("UPDATE t SET v = 1 WHERE k = 4 AND c = 1 IF v = 2", READ, WRITE),
    ("BEGIN BATCH DELETE FROM t WHERE k = 4 AND c = 1 IF EXISTS APPLY BATCH", READ, WRITE),
    ("TRUNCATE t", WRITE),
    ("ALTER TABLE t WITH comment = 'changed'", CHANGE),
    ("ALTER TABLE t ADD added int", CHANGE),
    ("ALTER TABLE t DROP added", CHANGE),
    ("ALTER TABLE t RENAME c TO d", CHANGE),
    ("CREATE INDEX ON t (w)", CHANGE),
    ("DROP INDEX by_v", CHANGE),
    ("DROP TABLE t", CHANGE),
    ("CREATE TABLE made (k int PRIMARY KEY)", ("ALL", "app")),
    ("CREATE TYPE line (x int)", ("ALL", "app")),
    ("ALTER TYPE point ADD y int", ("ALL", "app")),
    ("DROP TYPE point", ("ALL", "app")),
    ("ALTER KEYSPACE app WITH durable_writes = true", ("ALL", "app")),
    ("CREATE ROLE made", CLUSTER),
    ("CREATE USER guest WITH PASSWORD 'secret'", CLUSTER),
    ("ALTER ROLE guest WITH PASSWORD = 'other'", CLUSTER),
    ("ALTER ROLE {user} WITH SUPERUSER = false", CLUSTER),
    ("GRANT SELECT ON u TO {user}", ADMINISTER),
    ("REVOKE SELECT ON u FROM {user}", ADMINISTER),
    ("GRANT made TO guest", CLUSTER),
    ("REVOKE made FROM guest", CLUSTER),
    ("LIST ROLES", ADMINISTER),
    ("LIST USERS", ADMINISTER),
    ("LIST ALL PERMISSIONS", ADMINISTER),
    ("DROP ROLE made", CLUSTER),
    ("DROP USER guest", CLUSTER),
    (f"CREATE KEYSPACE fresh WITH {REPLICATION.replace('{', '{{').replace('}', '}}')}", ("ALL", "fresh")),
    ("DROP KEYSPACE IF EXISTS fresh", ("ALL", "fresh")),
    ("DROP KEYSPACE app", ("ALL", "app")),
]


def log_in(demo, user):
    return connect(demo, keyspace=None, auth_provider=PlainTextAuthProvider(user, "secret"), schema_metadata_enabled=False)


def as_root(demo):
    """Enables authentication if no test has yet."""
    if not hasattr(demo, "root"):
        does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
        does(demo, "auth", "enable")
        demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
        demo.root = log_in(demo, "root")
        demo.root.execute(f"CREATE KEYSPACE other WITH {REPLICATION}")
    for text in SCHEMA:
        demo.root.execute(text)
    return demo.root


def add_user(root, user, *grants):
    root.execute(f"CREATE ROLE {user} WITH PASSWORD = 'secret' AND LOGIN = true")
    for grant in grants:
        root.execute(f"GRANT {grant} TO {user}")


def covers(grant, needed):
    permission, resource = needed
    return bool(grant and resource) and (
        (grant[0] in (permission, "ALL") and grant[1] == resource) or covers(grant, (permission, PARENTS.get(resource)))
    )


def each_statement_needs_its_grant(demo):
    for number, grant in enumerate(GRANTS):
        root, user = as_root(demo), f"user{number}"
        add_user(root, user, *([f"{grant[0]} ON {RESOURCES[grant[1]]}"] if grant not in (None, CLUSTER) else []))
        if grant == CLUSTER:
            does(demo, "user", "grant", user, "all", "*")
        session = log_in(demo, user)
        for text, *needs in STATEMENTS:
            error = error_of(session, text.format(user=user))
            if all(covers(grant, needed) for needed in needs):
                claim(error is None, f"{grant} allows {text}", error)
            else:
                claim(isinstance(error, cassandra.Unauthorized), f"{grant} does not allow {text}", error)
        session.cluster.shutdown()


def is_unauthorized(run):
    try:
        run()
    except cassandra.Unauthorized:
        return True
    return False


def prepared_statements_and_pages_end_with_the_grant(demo):
    root = as_root(demo)
    add_user(root, "pager", "SELECT ON app.x", "MODIFY ON app.x")
    session = log_in(demo, "pager")
    insert, select = session.prepare("INSERT INTO app.x (k) VALUES (?)"), session.prepare("SELECT * FROM app.x")
    for k in range(5):
        session.execute(insert, (k,))
    paged = SimpleStatement("SELECT * FROM app.x", fetch_size=2)
    state = session.execute(paged).paging_state
    claim(len(session.execute(paged, paging_state=state).current_rows) == 2, "the second page can be read")
    root.execute("REVOKE ALL ON app.x FROM pager")
    claim(is_unauthorized(lambda: session.execute(insert, (9,))), "a prepared write is refused")
    claim(is_unauthorized(lambda: session.execute(select)), "a prepared read is refused")
    claim(is_unauthorized(lambda: session.execute(paged, paging_state=state)), "the second page is refused")


def next_event(connection):
    try:
        return connection.receive()[1]
    except ConnectionError:
        return "closed"


def events_and_prepare_end_with_the_login(demo):
    root, address = as_root(demo), demo.nodes["n1"]["address"]
    register = struct.pack(">H", 1) + frames.string(b"SCHEMA_CHANGE")
    for number, end in enumerate(["DROP ROLE {}", "ALTER ROLE {} WITH LOGIN = false", "ALTER ROLE {} WITH PASSWORD = 'other'"]):
        user = f"listener{number}"
        add_user(root, user)
        with frames.RawConnection(address) as listening, frames.RawConnection(address) as asking:
            asking.start(user, "secret")
            listening.start(user, "secret").send(frames.REGISTER, register)
            claim(listening.error_code() is None, "it registers")
            root.execute(f"CREATE TYPE other.before{number} (x int)")
            while f"before{number}".encode() not in listening.receive()[2]:
                pass
            root.execute(end.format(user))
            for opcode, body in [(frames.PREPARE, frames.long_string(b"SELECT * FROM app.t")), (frames.REGISTER, register)]:
                asking.send(opcode, body)
                claim(asking.error_code() == frames.UNAUTHORIZED, f"opcode {opcode} is refused after {end}")
            root.execute(f"CREATE TYPE other.after{number} (x int)")
            claim(next_event(listening) == "closed", f"no event comes after {end}")


def a_revoke_says_if_it_removes_nothing(demo):
    root = as_root(demo)
    add_user(root, "holder", "SELECT ON KEYSPACE app")
    does(demo, "user", "grant", "holder", "write", "app", "--key", "brief")
    warnings = root.execute("REVOKE SELECT ON app.t FROM holder").response_future.warnings
    claim(warnings == ["Role 'holder' was not granted SELECT on <table app.t>"], "it warns as Cassandra does", warnings)
    claim(not root.execute("REVOKE MODIFY ON app.brief FROM holder").response_future.warnings, "a missing table's grant can be revoked")
    listed = list(root.execute("LIST ALL PERMISSIONS OF holder"))
    claim(listed == [("holder", "holder", "<keyspace app>", "SELECT")], "the other grant is left", listed)


def what_is_not_enforced_is_refused_by_name(demo):
    root = as_root(demo)
    for role in ("inner_role", "outer_role"):
        root.execute(f"CREATE ROLE {role}")
    for text, named in [
        ("GRANT DROP ON app.t TO inner_role", "drop"),
        ("GRANT SELECT ON ALL ROLES TO inner_role", "roles"),
        ('GRANT SELECT ON app."" TO inner_role', "Syntax"),
        ("GRANT inner_role TO outer_role", "nested roles"),
        ("REVOKE SELECT ON app.misspelled FROM inner_role", "does not exist"),
        ("CREATE ROLE twice WITH LOGIN = false AND LOGIN = true", "Multiple definitions"),
        ("CREATE ROLE bound WITH ACCESS TO DATACENTERS {'dc1'}", "ACCESS"),
        ("CREATE INDEX other.by_w ON app.t (w)", "keyspace of its table"),
        ("ALTER TABLE app.t WITH compression = {'class': 'Encryptor'}", "Encryptor"),
        ("ALTER TABLE app.t WITH compaction = {'class': 'DeletingStrategy'}", "DeletingStrategy"),
        ("ALTER TABLE app.t WITH read_repair = 'sometimes'", "read_repair"),
        ("ALTER TABLE app.t WITH memtable = 'persistent'", "memtable"),
    ]:
        error = error_of(root, text)
        claim(named in str(error), f"{text} is refused by name", error)
    described = root.execute("DESCRIBE TABLE app.x").one()[3]
    claim(not error_of(root, described.replace("app.x", "app.copied")), "the options that DESCRIBE shows are accepted")


def differences_from_cassandra_give_warnings(demo):
    root = as_root(demo)
    add_user(root, "warned", "SELECT ON app.x")
    for text, expected in (
        ("GRANT MODIFY ON ALL KEYSPACES TO warned", None),
        ("DROP TABLE app.x", None),
        ("CREATE TABLE app.folded (k int PRIMARY KEY, v text)", None),
        ("CREATE CUSTOM INDEX ON app.folded (v) USING 'StorageAttachedIndex' WITH OPTIONS = {'ascii': 'true'}", "phonetic"),
        ("ALTER TABLE app.folded WITH cdc = true", "change feed"),
        ("ALTER TABLE app.folded WITH extensions = {'rule': 0x00}", "extensions"),
        ("ALTER TABLE app.folded WITH cdc = false AND extensions = {}", None),
        ("DROP TABLE app.folded", None),
        ("GRANT ALL ON ALL TABLES IN KEYSPACE app TO warned", None),
        ("REVOKE ALL ON ALL TABLES IN KEYSPACE app FROM warned", None),
        ("REVOKE MODIFY ON ALL KEYSPACES FROM warned", None),
    ):
        warnings = root.execute(text).response_future.warnings
        claim(expected in str(warnings) if expected else not warnings, f"the warning of {text}", warnings)


def grants_end_with_their_table_or_keyspace(demo):
    root = as_root(demo)
    keyspace, table = f"CREATE KEYSPACE gone WITH {REPLICATION}", "CREATE TABLE gone.x (k int PRIMARY KEY)"
    for text in (keyspace, table, "CREATE TYPE gone.x (k int)", "CREATE ROLE heirs", "GRANT SELECT ON gone.x TO heirs"):
        root.execute(text)
    add_user(root, "heir", "heirs", "SELECT ON gone.x", "SELECT ON app.x", "MODIFY ON KEYSPACE gone")
    session = log_in(demo, "heir")
    requests = ("SELECT * FROM gone.x", "DELETE FROM gone.x WHERE k = 1", "SELECT * FROM app.x")
    for refused, changes in enumerate(
        [("TRUNCATE gone.x", "DROP TYPE gone.x"), ("DROP TABLE gone.x", table), ("DROP KEYSPACE gone", keyspace, table)]
    ):
        for text in changes:
            root.execute(text)
        found = [is_unauthorized(lambda text=text: session.execute(text)) for text in requests]
        claim(found == [number < refused for number in range(3)], f"the grants after {changes}", found)
    root.execute("CREATE MATERIALIZED VIEW gone.v AS SELECT * FROM gone.x WHERE k IS NOT NULL PRIMARY KEY (k)")
    for text in ("GRANT SELECT ON gone.v TO heirs", "DROP MATERIALIZED VIEW gone.v", "CREATE TABLE gone.v (k int PRIMARY KEY)"):
        root.execute(text)
    claim(is_unauthorized(lambda: session.execute("SELECT * FROM gone.v")), "a view's grants do not pass to a table of its name")


def all_tables_leave_out_the_keyspace(demo):
    root = as_root(demo)
    add_user(root, "builder", "ALL ON ALL TABLES IN KEYSPACE app")
    session = log_in(demo, "builder")
    for text in ("CREATE TYPE app.part (x int)", 'CREATE TABLE app."0" (k int PRIMARY KEY)', 'INSERT INTO app."0" (k) VALUES (1)',
                 "SELECT * FROM app.x", 'DROP TABLE app."0"', "DROP TYPE app.part"):
        session.execute(text)
    for text in ("ALTER KEYSPACE app WITH durable_writes = true", "DROP KEYSPACE app", "CREATE TABLE other.t (k int PRIMARY KEY)"):
        claim(is_unauthorized(lambda text=text: session.execute(text)), f"{text} is refused")
    listed = list(root.execute("LIST SELECT ON app.x OF builder"))
    claim(listed == [("builder", "builder", "<all tables in app>", "SELECT")], "the grant is listed", listed)
    root.execute("REVOKE SELECT ON ALL TABLES IN KEYSPACE app FROM builder")
    claim(is_unauthorized(lambda: session.execute("SELECT * FROM app.x")), "a part of it can be revoked")
    root.execute("REVOKE ALL ON ALL TABLES IN KEYSPACE app FROM builder")
    claim(not list(root.execute("LIST ALL OF builder")), "and so can the rest")


def all_keyspaces_are_only_those_of_cql(demo):
    root = as_root(demo)
    add_user(root, "wide", "ALL ON ALL KEYSPACES")
    add_user(root, "older")
    for keyspace in ("*", "main"):
        does(demo, "user", "grant", "older", "read,write", keyspace)
    does(demo, "kv", "put", "main", "k", "v", "--user", "older")
    for words in (("kv", "get", "main", "k"), ("role", "add", "mine")):
        refused = demo.coterie(*words, "--user", "wide")
        claim("lacks" in refused.err, f"{words} is refused", refused)
    session = log_in(demo, "wide")
    for text in ("SELECT * FROM app.x", "GRANT SELECT ON app.x TO older", "REVOKE SELECT ON app.x FROM older", "LIST ROLES"):
        claim(error_of(session, text) is None, f"it allows {text}")
    for text in ("CREATE ROLE mine", "ALTER ROLE wide WITH SUPERUSER = true", "GRANT root TO wide", "DROP ROLE older"):
        claim(isinstance(error_of(session, text), cassandra.Unauthorized), f"it does not allow {text}")
    for name, allowed in (("redis_cache", True), ("coterie_app", True), ("redis7", False), ("streams", False), ('"coterieFiles"', False)):
        error = error_of(session, f"CREATE KEYSPACE {name} WITH {REPLICATION}")
        claim(isinstance(error, cassandra.Unauthorized) != allowed, "it cannot take a name that another protocol needs", name, error)
    for resource in ("ALL KEYSPACES", "KEYSPACE main"):
        error = error_of(session, f"REVOKE SELECT ON {resource} FROM older")
        claim(isinstance(error, cassandra.Unauthorized), "it cannot revoke a grant of other protocols", error)
    for user in ("wide", "older"):
        listing = f"LIST SELECT OF {user}"
        claim(list(root.execute(listing)) == [(user, user, "<all keyspaces>", "SELECT")], f"the grant of {user} is listed")
        root.execute(f"REVOKE SELECT ON ALL KEYSPACES FROM {user}")
        claim(not list(root.execute(listing)), "and can be revoked")


if __name__ == "__main__":
    main(
        each_statement_needs_its_grant,
        prepared_statements_and_pages_end_with_the_grant,
        events_and_prepare_end_with_the_login,
        a_revoke_says_if_it_removes_nothing,
        what_is_not_enforced_is_refused_by_name,
        differences_from_cassandra_give_warnings,
        grants_end_with_their_table_or_keyspace,
        all_tables_leave_out_the_keyspace,
        all_keyspaces_are_only_those_of_cql,
        # With one reactor, a change of the users is in force for every connection when its statement returns.
        cluster=DemoCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}),
    )
