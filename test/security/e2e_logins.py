#!/usr/bin/env python3
"""Tokens of a real OpenID Connect provider log in over HTTP, SQL and Kafka, and bad ones do not. logins_long.py has the slower cases."""

import base64
import contextlib
import functools
import hmac
import json
import stat
import time

import psycopg2

from demo_cluster import BINARY, NETWORK, claim, does, main, run, wait_for
from protocols.cql.cql_frames import RawConnection
from security.logins_support import CLIENT_SECRET, KafkaConnection, Provider, SingleSignOn, code_login, device_login, get
from support.redis_client import plain_redis


def encode(part):
    return base64.urlsafe_b64encode(part if isinstance(part, bytes) else json.dumps(part).encode()).decode().rstrip("=")


def connect(user, token, node=1):
    connection = psycopg2.connect(host=f"{NETWORK}.{node}", user=user, password=token, dbname="postgres")
    connection.autocommit = True
    return contextlib.closing(connection)


def query(connection, statement):
    """Its rows, or the error's text."""
    try:
        with connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else []
    except psycopg2.Error as error:
        return str(error)


def sql_refusal(user, token):
    try:
        with connect(user, token):
            return ""
    except psycopg2.OperationalError as error:
        return str(error)


def every_algorithm_logs_in(demo):
    for algorithm in ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"):
        session = get(demo.provider.token("ann", {"alg": algorithm}))
        claim(session.status == 200 and session.body["user"] == "ann" and not session.body["admin"], f"{algorithm} logs in", session)
    demo.provider.control("groups", user="shipper", names=["admins"])
    session = get(demo.provider.service_token("shipper"), node=2)
    claim(session.status == 200 and session.body["admin"], "a program's access token logs in", session)


def bad_tokens_are_refused_everywhere(demo):
    provider = demo.provider
    header, _, signature = provider.token("eve").split(".")
    payload = encode(provider.claims("eve", ["admins"]))
    public = provider.control("public_key")
    confused = f"{encode({'alg': 'HS256', 'kid': public['kid']})}.{payload}"
    provider.control("groups", user="outsider", names=["admins"])
    tokens = [
        ("has expired", provider.token("eve", seconds=-1)),
        ("has no expiry", provider.token("eve", exp=None)),
        ("not valid yet", provider.token("eve", nbf=int(time.time()) + 3000)),
        ("audience", provider.token("eve", aud=["one", "coterie2"])),
        ("audience", provider.token("eve", aud=None)),
        ("audience", provider.service_token("outsider")),
        ("issuer", provider.token("eve", iss=provider.issuer + "/")),
        ("signature is invalid", f"{header}.{payload}.{signature}"),
        ("signature is invalid", f"{header}.{payload}.{encode(bytes(64))}"),
        ("signature is invalid", provider.token("eve", foreign=True)),
        ("algorithm", f"{encode({'alg': 'none'})}.{payload}."),
        ("algorithm", f"{confused}.{encode(hmac.digest(public['pem'].encode(), confused.encode(), 'sha256'))}"),
        ("no group that is mapped", provider.token("eve", groups=["root"])),
        ("no claim 'groups'", provider.token("eve", groups=None)),
        ("no claim 'preferred_username'", provider.token("eve", preferred_username=None)),
        ("not a signed", "a.b"),
    ]
    for reason, token in tokens:
        response = get(token)
        claim(response.status == 401 and reason in response.body["message"], f"HTTP refuses: {reason}", response)
        refusal = sql_refusal("eve", token)
        claim("password authentication failed" in refusal and reason in refusal, f"SQL refuses: {reason}", refusal)
        with KafkaConnection() as kafka:
            response = kafka.log_in(token)
            claim(response["error_code"] == "SASL_AUTHENTICATION_FAILED" and reason in response["error_message"] and not kafka.is_served(),
                  f"Kafka refuses: {reason}", response)
    users = demo.as_root("user", "list")
    claim("eve" not in users and "outsider" not in users, "none of them creates a user", users)
    logs = "".join(path.read_text() for pattern in ("n?.log", "n?/audit.log") for path in demo.directory.glob(pattern))
    claim(payload not in logs and CLIENT_SECRET not in logs + demo.as_root("auth", "oidc", "show", "--output", "json"), "no secret shows")


def a_token_is_only_for_its_own_user(demo):
    provider = demo.provider
    claim(get(provider.token("bob")).status == 200, "bob logs in")
    for name, subject, reason in (("root", "root", "local user"), ("bob", "other", "another external account"),
                                  ("readers", "readers", "reserved"), ("default", "default", "reserved")):
        response = get(provider.token(name, groups=["admins"], sub=subject))
        claim(response.status == 401 and reason in response.body["message"], f"a token cannot take the name {name}", response)
    claim("belongs to user 'bob'" in sql_refusal("carol", provider.token("bob")), "SQL's user must be the token's")
    token = provider.token("bob")
    for path, body in (("/token", {}), ("/access-key", {}), ("/access-keys", {"do": "create"})):
        claim(get(token, path, method="POST", body=body).status == 403, f"{path} gives no credential that outlasts the token")
    with connect("bob", token) as sql:
        claim("permission denied" in query(sql, "ALTER ROLE bob PASSWORD 'kept'"), "nor does SQL")
    with connect("root", "root-secret") as sql:
        claim("cannot have a password" in query(sql, "ALTER ROLE bob PASSWORD 'kept'"), "not even for an administrator")
        claim(query(sql, "SELECT current_user") == [("root",)], "a local user still has its password")


def groups_decide_the_roles(demo):
    now = int(time.time())
    admin = demo.provider.token("dora", groups=["admins", *(f"a-long-unmapped-group-{number}" for number in range(1000))], iat=now - 10)
    with connect("dora", admin, node=2) as sql:
        claim(query(sql, "CREATE TABLE notes (n int)") == [], "an administrator creates a table")
        claim(not get(demo.provider.token("dora", iat=now), node=2).body["admin"], "a newer token has fewer groups")
        claim(not get(admin, node=2).body["admin"], "the older one does not bring them back")
        wait_for("the open session follows", lambda: "denied" in query(sql, "CREATE ROLE unused") or query(sql, "DROP ROLE unused"))
        demo.as_root("auth", "oidc", "unmap", "readers", "readers")
        wait_for("unmapping takes effect at once", lambda: get(demo.provider.token("dora"), node=2).status == 401)
    demo.as_root("auth", "oidc", "map", "readers", "readers")
    demo.await_nodes()


def leaving_the_last_group_ends_all_access(demo):
    now = int(time.time())
    admin = demo.provider.token("jo", groups=["admins"], iat=now - 10)
    with connect("jo", admin, node=2) as sql, KafkaConnection(2) as kafka:
        claim(kafka.log_in(admin)["error_code"] == "NONE", "an administrator logs in")
        demo.await_nodes()
        claim(get(demo.provider.token("jo", groups=None, iat=now)).status == 401, "a token without the groups claim is refused")
        wait_for("all nodes refuse the older token", lambda: all(get(admin, node=node).status == 401 for node in (1, 2)))
        wait_for("its sessions end", lambda: query(sql, "SELECT 1") != [(1,)] and not kafka.is_served())


def a_removed_user_needs_a_newer_token(demo):
    def by_sql(name):
        with connect("root", "root-secret") as sql:
            claim(query(sql, f"DROP ROLE {name}") == [], "SQL drops the user")

    def by_redis(name):
        with plain_redis(host, username="root", password="root-secret", socket_timeout=120) as client:
            client.acl_deluser(name)

    def by_cql(name):
        with RawConnection(host).start("root", "root-secret") as cql:
            cql.query(f"DROP ROLE {name}".encode())
            claim(cql.error_code() is None, "CQL drops the user")

    def by_etcd(name):
        demo.done("--user=root:root-secret", "user", "delete", name, at=["n1"])

    def by_command(name):
        demo.as_root("user", "remove", name)

    host, unrelated = f"{NETWORK}.1", demo.provider.token("newcomer")
    for remove in (by_command, by_sql, by_redis, by_cql, by_etcd):
        name = remove.__name__
        used, unused = (demo.provider.token(name, groups=["admins"], iat=int(time.time()) - age) for age in (10, 5))
        claim(get(used).status == 200, "an administrator logs in")
        remove(name)
        demo.await_nodes()
        for response in (get(used), get(unused, node=2)):
            claim(response.status == 401 and "was removed" in response.body["message"], f"a removal {name} ends its tokens", response)
        claim("was removed" in sql_refusal(name, used), "also for SQL")
    claim("by_" not in demo.as_root("user", "list"), "the users stay removed")
    claim(get(unrelated).status == 200, "another account's old token creates its user")
    session = get(demo.provider.token(name, iat=int(time.time()) + 30))
    claim(session.status == 200 and not session.body["admin"], "a newer token creates the user with its own groups", session)
    claim(get(used).status == 401, "and the old token stays refused")


def a_program_loses_its_access_keys_with_its_last_group(demo):
    def s3_status(key):
        return run("curl", "--silent", "--noproxy", "*", "--output", "/dev/null", "--write-out", "%{http_code}",
                   "--aws-sigv4", "aws:amz:us-east-1:s3", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                   "--user", f"{key['access_key_id']}:{key['secret_access_key']}", f"http://{NETWORK}.1:9000/").out

    now = int(time.time())
    for name, claims in (("cron", {"client_id": "cron"}), ("sync@clients", {"azp": "sync"}), ("daemon", {"appid": "a1", "oid": "daemon"}),
                         ("service-account-etl", {"azp": "ETL", "sub": "u1"}), ("u2", {"azp": "batch", "preferred_username": None})):
        token = functools.partial(demo.provider.token, name, aud="coterie-api", scope="api", **claims)
        claim(get(token(iat=now - 20)).status == 200, f"{name} logs in")
        key = json.loads(demo.as_root("user", "key", "create", name, "--output", "json", "--endpoints", f"{NETWORK}.1:7070"))
        claim(get(token(iat=now - 30, groups=None)).status == 401 and s3_status(key) == "200", "an older token leaves its key valid")
        claim(get(token(iat=now - 10, groups=None)).status == 401, "a token without groups is refused")
        claim(s3_status(key) == "403" and get(token(iat=now - 20)).status == 401, f"so are the key and the older token of {name}")
        claim(get(token(iat=now)).status == 200 and s3_status(key) == "200", "the key works again with a group")


def an_unused_older_token_adds_no_role(demo):
    def stored_date():
        users = json.loads(demo.as_root("user", "list", "--output", "json"))["users"]
        return [user["external"]["token_issued_s"] for user in users if user["name"] == "kim"]

    now = int(time.time())
    for age in (30, 10):
        claim(get(demo.provider.token("kim", iat=now - age)).status == 200, "a reader logs in")
    wait_for("the newer token's date is stored", lambda: stored_date() == [now - 10])
    for age, admin in ((20, False), (11, False), (0, True)):
        session = get(demo.provider.token("kim", groups=["readers", "admins"], iat=now - age), node=2)
        claim(session.body.get("admin") is admin, f"another node orders a token that is {age} s old", session)


def a_token_that_cannot_show_groups_removes_none(demo):
    good = demo.provider.token("ned", sub="n1", iat=int(time.time()) - 10)
    claim(get(good).status == 200, "a reader logs in")
    for claims in ({"scope": "openid"}, {"scp": ["openid"]}, {"aud": "coterie-api"}, {"azp": "wiki"},
                   {"_claim_names": {"groups": "src1"}}, {"hasgroups": True}, {"azp": "wiki", "preferred_username": None}):
        response = get(demo.provider.token("ned", sub="n1", groups=None, **claims))
        claim(response.status == 401 and "no claim 'groups'" in response.body["message"], f"a token with {claims} is refused", response)
        claim(get(good).status == 200, "and the user keeps its access")


def a_token_gains_a_newly_mapped_group_but_no_removed_one(demo):
    now = int(time.time())
    token = demo.provider.token("ola", groups=["readers", "owners"], iat=now)
    claim(get(token).body.get("admin") is False, "a reader logs in")
    demo.as_root("auth", "oidc", "map", "owners", "root")
    wait_for("the same token gets the role", lambda: get(token).body.get("admin"))
    for one in (demo.provider.token("ola", iat=now), token):
        claim(get(one).body.get("admin") is False, "a token of the same second removes it for good")


def other_providers_habits_are_served(demo):
    demo.provider.control("groups", user="lee", names=["readers"])
    for quirk in ("client ID in the form", "one credential", "device PKCE", "user info", ""):
        demo.provider.control("quirk", name=quirk)
        for flow in (code_login, device_login):
            login = flow(functools.partial(demo.provider.sign_in, user="lee"))
            claim(login.body.get("user") == "lee", f"{flow.__name__} succeeds with the quirk '{quirk}'", login)


def each_provider_has_its_own_users_and_groups(demo):
    with Provider() as partner:
        demo.use_provider(partner, "--provider", "partner", "--device-client-id", "terminal", "--program-groups-claim", "roles")
        demo.as_root("auth", "oidc", "map", "guests", "readers", "--provider", "partner")
        own, guest = demo.provider.token("max", groups=["admins"]), partner.token("max", groups=["guests", "admins"])
        demo.await_nodes()
        for token, user, admin in ((own, "max", True), (guest, "partner:max", False)):
            session = get(token, node=2)
            claim(session.status == 200 and (session.body["user"], session.body["admin"]) == (user, admin), f"{user} logs in", session)
        demo.await_nodes()
        for reason, token in (("signature", partner.token("max", iss=demo.provider.issuer)),
                              ("another external account", demo.provider.token("partner:max")),
                              ("reserved", demo.provider.token("partner:new")),
                              ("no group that is mapped", partner.token("new", groups=["admins"])),
                              ("No value of 'roles'", partner.token("max", groups=None, roles=["editor"], azp="wiki")),
                              ("no claim 'groups'", partner.token("new", groups=None, roles=["guests"], azp="coterie"))):
            response = get(token)
            claim(response.status == 401 and reason in response.body["message"], f"a token is refused: {reason}", response)
        for client in ("client_id", "azp", "cid", "appid"):
            session = get(partner.token("job", preferred_username=None, groups=None, roles=["guests"], **{client: "batch"}))
            claim(session.body.get("user") == "partner:job", f"a program's token with {client} needs no user name", session)
        partner.control("groups", user="max", names=["guests"])
        for flow in (code_login, device_login):
            login = flow(functools.partial(partner.sign_in, user="max"), "partner")
            claim(login.body.get("user") == "partner:max", f"{flow.__name__} uses the chosen provider", login)
        demo.as_root("auth", "oidc", "disable", "--provider", "partner")
        demo.await_nodes()
        statuses = [get(token).status for token in (guest, login.body["token"], own)]
        claim(statuses == [401, 401, 200], "removing a provider ends only its own logins", statuses)


def sessions_end_with_their_token(demo):
    def log_in_briefly(stack):
        token = demo.provider.token("fay", seconds=2)
        kafka, renewed = stack.enter_context(KafkaConnection()), stack.enter_context(KafkaConnection())
        with contextlib.suppress(psycopg2.OperationalError):  # on a slow machine it has expired already
            sql = stack.enter_context(connect("fay", token))
            response = kafka.log_in(token, "fay")
            if renewed.log_in(token)["error_code"] == "NONE":
                claim(0 < response["session_lifetime_ms"] <= 2000, "Kafka announces the session's lifetime", response)
                return sql, kafka, renewed

    with contextlib.ExitStack() as stack:
        sql, kafka, renewed = wait_for("a brief token logs in", lambda: log_in_briefly(stack))
        claim(renewed.log_in(demo.provider.token("fay"))["error_code"] == "NONE", "one connection reauthenticates")
        wait_for("the SQL session ends", lambda: query(sql, "SELECT 1") != [(1,)])
        claim(sql.closed, "its connection is closed")
        wait_for("the Kafka session ends", lambda: not kafka.is_served())
        claim(renewed.is_served(), "the reauthenticated one continues")
        claim(renewed.log_in(demo.provider.token("gus"))["error_code"] == "SASL_AUTHENTICATION_FAILED", "but not as another user")


def logging_out_ends_the_token_on_every_node(demo):
    def with_token(token, *words):
        return run(BINARY, *words, environment={**demo.environment, "COTERIE_TOKEN": token})

    token, other = demo.provider.token("hal"), demo.provider.token("hal")
    done = demo.coterie("login", "--token-file", "-", stdin=token + "\n")
    claim(done.code == 0 and "Logged in as hal" in done.out, "the command logs in", done)
    claim(stat.S_IMODE((demo.path / "coterie/logins.json").stat().st_mode) == 0o600, "the saved login is private")
    does(demo, "keyspace", "list", "--endpoints", f"{NETWORK}.2:7070")
    claim(demo.coterie("user", "list").code == 3, "it has the user's permissions")
    claim(does(demo, "login", "--print-token").strip() == token, "other clients can get its token")
    with connect("hal", token, node=2) as sql, KafkaConnection(2) as kafka:
        claim(kafka.log_in(token)["error_code"] == "NONE" and kafka.is_served(), "Kafka takes it")
        does(demo, "logout")
        wait_for("all nodes refuse it", lambda: all(get(token, node=node).status == 401 for node in (1, 2)))
        wait_for("its sessions end", lambda: query(sql, "SELECT 1") != [(1,)] and not kafka.is_served())
    claim(demo.coterie("keyspace", "list").code == 3 and "no login" in does(demo, "logout"), "the saved login is gone")
    claim(get(other).status == 200, "the user's other token stays valid")

    first, second = (demo.as_root("user", "token").strip() for _ in range(2))
    claim(with_token(first, "user", "list").code == 0 and with_token(first, "logout").code == 0, "a local user's token logs out too")
    wait_for("all nodes refuse it", lambda: all(get(first, node=node).status == 401 for node in (1, 2)))
    claim(get(second, node=2).status == 200, "and no other")


def rotated_keys_are_fetched(demo):
    old = demo.provider.token("ida")
    claim(get(old).status == 200, "the old key is accepted")
    demo.provider.control("rotate")
    new = demo.provider.token("ida")
    claim(get(new).status == 200, "the new key is accepted at once")
    fetches = demo.provider.control("fetches")
    claim(all(get(new).status == 200 for _ in range(20)), "and again")
    claim(demo.provider.control("fetches") <= fetches + demo.count, "without more fetches than the periodic ones")
    claim(get(old).status == 401, "the withdrawn key is not")


def wrong_settings_change_nothing(demo):
    before = demo.as_root("auth", "oidc", "show")
    for words, reason in ((("enable", "--issuer", demo.provider.issuer + "/", "--client-id", "x"), "Its issuer is"),
                          (("enable", "--issuer", demo.provider.issuer + "/realm", "--client-id", "x"), "HTTP 404"),
                          (("enable", "--issuer", "ftp://127.0.0.1", "--client-id", "x"), "does not begin with"),
                          (("enable", "--issuer", demo.provider.issuer, "--client-id", "x", "--provider", "twin"), "already has this"),
                          (("disable", "--provider", "absent"), "Provider 'absent' does not exist"),
                          (("map", "staff", "absent"), "Role 'absent' does not exist")):
        done = demo.try_as_root("auth", "oidc", *words)
        claim(done.code != 0 and reason in done.err, f"{words} is refused", done)
    claim(demo.as_root("auth", "oidc", "show") == before and "admins -> root" in before, "the settings stay", before)


if __name__ == "__main__":
    main(every_algorithm_logs_in, bad_tokens_are_refused_everywhere, a_token_is_only_for_its_own_user, groups_decide_the_roles,
         leaving_the_last_group_ends_all_access, an_unused_older_token_adds_no_role, other_providers_habits_are_served,
         a_token_that_cannot_show_groups_removes_none, a_token_gains_a_newly_mapped_group_but_no_removed_one,
         a_removed_user_needs_a_newer_token, a_program_loses_its_access_keys_with_its_last_group,
         each_provider_has_its_own_users_and_groups,
         sessions_end_with_their_token, logging_out_ends_the_token_on_every_node, rotated_keys_are_fetched, wrong_settings_change_nothing,
         cluster=SingleSignOn(nodes=2))
