#!/usr/bin/env python3
"""ALTER ROLE and ALTER DATABASE ... SET, and comments on roles and databases, on three nodes."""

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session


def wait_for_setting(demo, name, value, **login):
    """At another node than the one that stored it."""
    def shown():
        with session(demo, node="n2", **login) as one:
            return ask(one, f"SELECT current_setting('{name}', true)")
    wait_for(f"{name} is {value} for {login}", lambda: not refusal(demo, node="n2", **login) and shown() == [(value,)], evidence=shown)


def the_most_specific_setting_counts(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        wait_for("the cluster stores settings", lambda: ask(admin, "ALTER ROLE ALL SET app.level = 'all'") == [])
        expect(admin, "CREATE USER web", "CREATE DATABASE shop")
        login = {"user": "web", "dbname": "shop"}
        wait_for_setting(demo, "app.level", "all", **login)
        for target, value in (("DATABASE shop", "database"), ("ROLE web", "role"), ("ROLE web IN DATABASE shop", "both")):
            expect(admin, f"ALTER {target} SET app.level = '{value}'")
            wait_for_setting(demo, "app.level", value, **login)
        wait_for_setting(demo, "app.level", "role", user="web")
        wait_for_setting(demo, "app.level", "client", options="-c app.level=client", **login)
        with session(demo, node="n2", **login) as web:
            expect(web, "SET app.level = 'session'", "RESET ALL", ("SHOW app.level", [("both",)]))
        expect(admin, "BEGIN", "ALTER ROLE web SET app.level = 'lost'", "ROLLBACK",
               "ALTER ROLE web SET search_path = app, public; ALTER ROLE web SET timezone FROM CURRENT",
               ("SELECT rolconfig FROM pg_roles WHERE rolname = 'web'", [(["app.level=role", "search_path=app, public", "TimeZone=UTC"],)]),
               "ALTER ROLE web IN DATABASE shop RESET app.level; ALTER ROLE web RESET ALL")
        wait_for_setting(demo, "app.level", "database", **login)
        expect(admin, "ALTER ROLE ALL RESET ALL")


def dumps_keep_them_and_drops_remove_them(demo):
    with session(demo) as admin:
        expect(admin, "CREATE USER brief", "CREATE DATABASE briefly TEMPLATE template0 LOCALE 'C'",
               ("SELECT datctype FROM pg_database WHERE datname = 'briefly'", [("C",)]),
               "ALTER DATABASE briefly SET statement_timeout = '1h'",
               "ALTER ROLE brief IN DATABASE postgres SET lock_timeout = 7", "COMMENT ON ROLE brief IS 'a role'",
               "COMMENT ON DATABASE briefly IS 'a database'", ("SELECT shobj_description('brief'::regrole, 'pg_authid')", [("a role",)]))
        dump = run("pg_dump", *demo.at("n1"), "--create", "briefly")
        claim("ALTER DATABASE briefly SET statement_timeout TO '1h'" in dump.out and "IS 'a database'" in dump.out, "it has them", dump)
        expect(admin, "DROP ROLE brief", "DROP DATABASE briefly WITH (FORCE)")
        left = "SELECT 1 FROM pg_db_role_setting WHERE setconfig::text ~ 'timeout' UNION SELECT 2 FROM pg_shdescription"
        wait_for("they are gone", lambda: ask(admin, left) == [], evidence=lambda: ask(admin, left))


def others_settings_need_privileges(demo):
    with session(demo) as admin:
        expect(admin, "CREATE USER plain; CREATE USER other; CREATE USER keeper", "CREATE DATABASE kept OWNER keeper",
               ("ALTER ROLE plain SET no_such_setting = 1", "42704"), ("ALTER ROLE plain SET statement_timeout = 'soon'", "22023"),
               ("ALTER ROLE plain SET server_version = '9'", "55P02"), ("ALTER ROLE absent RESET ALL", "42704"),
               ("ALTER DATABASE absent RESET ALL", "3D000"), ("ALTER ROLE plain SET session_authorization = other", "0A000"),
               "SET ROLE plain", "ALTER ROLE plain SET work_mem = '8MB'")
        expect(admin, *((text, "42501") for text in (
            "ALTER ROLE other SET work_mem = '8MB'", "ALTER ROLE postgres RESET ALL", "ALTER ROLE ALL SET work_mem = '8MB'",
            "ALTER DATABASE kept SET work_mem = '8MB'", "ALTER ROLE ALL IN DATABASE kept RESET ALL", "COMMENT ON ROLE other IS ''",
            "COMMENT ON DATABASE kept IS 'mine'", "ALTER ROLE plain SET session_replication_role = replica",
            "ALTER ROLE plain SET pg_stat_statements.track = 'none'")))
        expect(admin, (f"ALTER ROLE plain SET app.large = '{'x' * 9000}'", "54000"),
               "RESET ROLE", "ALTER ROLE plain SET session_replication_role = local", "SET ROLE plain", "ALTER ROLE plain RESET ALL",
               ("SELECT rolconfig FROM pg_roles WHERE rolname = 'plain'", [(["session_replication_role=local"],)]))
        expect(admin, "SET ROLE keeper", "ALTER DATABASE kept SET work_mem = '8MB'", "COMMENT ON DATABASE kept IS 'mine'")


def a_setting_that_fails_does_not_prevent_the_login(demo):
    with session(demo) as admin:
        expect(admin, "CREATE USER deployer; CREATE ROLE app_owner; GRANT app_owner TO deployer",
               "ALTER ROLE deployer SET role = app_owner")
        wait_for_setting(demo, "role", "app_owner", user="deployer")
        expect(admin, "DROP ROLE app_owner")
        wait_for_setting(demo, "role", "none", user="deployer")


if __name__ == "__main__":
    main(the_most_specific_setting_counts, dumps_keep_them_and_drops_remove_them, others_settings_need_privileges,
         a_setting_that_fails_does_not_prevent_the_login, cluster=SqlCluster(stable_leaders=True))
