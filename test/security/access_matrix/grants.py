"""Draws a grant through each protocol that can make one, and says what that protocol's own server would allow with it."""

import json
from dataclasses import dataclass, field

from claims import claim
from golden.v12.clients import coterie, redis, s3
from security.access_matrix.places import KEYSPACES, PAIR, PLACES, REDIS_DATABASES, VIEW, broker, cql, encoded, etcd, places_in, sql


@dataclass
class Rights:
    """The names of places. A user must be able to use `reads` and `writes`, may use the `optional` ones, and can use no others."""

    grant: str
    reads: set = field(default_factory=set)
    writes: set = field(default_factory=set)
    optional_reads: set = field(default_factory=set)
    optional_writes: set = field(default_factory=set)


def rights_on(grant, places, reads, writes):
    return Rights(grant, places if reads else set(), places if writes else set())


def no_grant(_user, _draw):
    return Rights("nothing")


def keyspace_grant(user, draw):
    access, keyspace = draw.choice(["read", "write", "read,write", "admin"]), draw.choice(KEYSPACES)
    if draw.random() < 0.15:
        access, keyspace = "read", "*"
    prefixes = sorted({PLACES[name].key for name in places_in(keyspace)}) if keyspace != "*" else []
    key = draw.choice(["", *prefixes])
    words = (access, keyspace, *(("--prefix", key) if key else ()))
    coterie("user", "grant", user, *words)
    grant, places = " ".join(words), places_in(keyspace, key)
    if keyspace == VIEW:
        return Rights(grant, optional_reads={"source"} if access != "write" else set())
    if access == "admin":  # it allows a backup and a drop
        return Rights(grant, optional_reads=places, optional_writes=places)
    places -= {"sql hidden"}
    rights = rights_on(grant, places, "read" in access, "write" in access)
    # The clients of these places need the whole keyspace, or both permissions.
    partial = {name for name in places if PLACES[name].keyspace in ("ranges", "sagas", "source", "shop", "coterie-files")}
    if key or access != "read,write":
        rights.optional_reads, rights.optional_writes = rights.reads & partial, rights.writes & partial
        rights.reads, rights.writes = rights.reads - partial, rights.writes - partial
    # Only the owner of a tree's root may create files in it.
    rights.optional_writes |= rights.writes & {"tree"}
    rights.writes = rights.writes - {"tree"}
    return rights


def etcd_grant(user, draw):
    access, prefix = draw.choice(["READ", "WRITE", "READWRITE"]), draw.choice(["", *PAIR])
    begin, end = (f"{prefix}/", f"{prefix}0") if prefix else ("\0", "\0")
    etcd("root", "auth/role/add", name=f"{user}-role")
    etcd("root", "auth/role/grant", name=f"{user}-role", perm={"permType": access, "key": encoded(begin), "range_end": encoded(end)})
    etcd("root", "auth/user/grant", user=user, role=f"{user}-role")
    return rights_on(f"etcd {access} '{prefix}'", places_in("main", prefix), "READ" in access, "WRITE" in access)


def redis_grant(user, draw):
    prefix, commands = draw.choice(["", "", *PAIR]), draw.choice(["+@all", "-@all +@read +@connection"])
    redis(0, f"ACL SETUSER {user} ~{prefix}* {commands}")
    places = {name for keyspace in REDIS_DATABASES for name in places_in(keyspace, prefix)}
    return rights_on(f"ACL SETUSER ~{prefix}* {commands}", places, True, commands == "+@all")


def table_grant(user, draw):
    privilege, table = draw.choice(["SELECT", "INSERT", "SELECT, INSERT, UPDATE, DELETE"]), draw.choice(PAIR)
    sql("root", f"GRANT CONNECT ON DATABASE shop TO {user}", f"GRANT {privilege} ON {table} TO {user}")
    return rights_on(f"GRANT {privilege} ON {table}", {f"sql {table}"}, "SELECT" in privilege, "INSERT" in privilege)


def database_grant(user, draw):
    sql("root", f"GRANT ALL ON DATABASE shop TO {user}")
    role = draw.choice([None, None, "pg_read_all_data", "pg_write_all_data"])
    if role:
        sql("root", f"GRANT {role} TO {user}")
    return rights_on(f"GRANT ALL ON DATABASE, {role}", {f"sql {table}" for table in PAIR}, role == "pg_read_all_data",
                     role == "pg_write_all_data")


def cql_grant(user, draw):
    permission, table = draw.choice(["SELECT", "MODIFY", "ALL"]), draw.choice(["", "", *PAIR])
    resource = f"TABLE wide.{table}" if table else draw.choice(["KEYSPACE wide", "ALL KEYSPACES", "ALL KEYSPACES"])
    cql("root", f"GRANT {permission} ON {resource} TO {user}")
    return rights_on(f"GRANT {permission} ON {resource}", places_in("wide", table), permission != "MODIFY", permission != "SELECT")


def kafka_grant(user, draw):
    operation, topic = draw.choice(["read", "write", "all"]), draw.choice(["*", *PAIR])
    acl = {"resource_type": 2, "resource_name": topic, "principal": f"User:{user}", "host": "*", "permission_type": 3,
           "operation": {"all": 2, "read": 3, "write": 4}[operation]}
    (result,) = broker("root").ask("CreateAcls", creations=[acl])["results"]
    claim(result["error_code"] == "NONE", "the ACL is created", result)
    rights = rights_on(f"Kafka {operation} {topic}", places_in("streams", topic.strip("*")), operation != "write", operation != "read")
    others = {"queue", "sns"}  # they are topics too, but their clients are not Kafka's
    rights.optional_writes, rights.writes = rights.writes & others, rights.writes - others
    return rights


def bucket_grant(user, draw):
    actions, bucket = draw.choice([["s3:GetObject", "s3:ListBucket"], ["s3:PutObject"]]), draw.choice(PAIR)
    try:
        policy = json.loads(s3("GET", f"{bucket}?policy"))
    except OSError as error:
        claim("NoSuchBucketPolicy" in str(error), "the bucket has no policy yet", error)
        policy = {"Version": "2012-10-17", "Statement": []}
    policy["Statement"].append({"Effect": "Allow", "Principal": {"AWS": user}, "Action": actions,
                                "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]})
    s3("PUT", f"{bucket}?policy", json.dumps(policy).encode())
    return rights_on(f"{actions} on {bucket}", {f"bucket {bucket}"}, "s3:GetObject" in actions, "s3:PutObject" in actions)


GRANTS = [no_grant, keyspace_grant, keyspace_grant, keyspace_grant, etcd_grant, redis_grant, table_grant, database_grant, cql_grant,
          kafka_grant, bucket_grant]
