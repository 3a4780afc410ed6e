#!/usr/bin/env python3
"""Every request of Kafka's protocol and of WebHDFS, from a user without grants and from users with a single one."""

import base64
import http.client
import io
import socket
import struct

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.kafka.kafka_wire import KEYS, MESSAGES, TOPIC, Codec, batch, table

GRANTS = {"ungranted": None, "reader": "read", "writer": "write", "manager": "admin"}
ALL, READ, WRITE, ADMIN = set(GRANTS), {"reader"}, {"writer"}, {"manager"}
# Who gets no authorization error. Listings leave out what their user may not see.
KAFKA = [
    (ALL, "ApiVersions DescribeCluster DescribeLogDirs ListGroups ListPartitionReassignments ListTransactions"),
    (READ | WRITE, "Metadata"),
    (READ, "DescribeConfigs DescribeProducers Fetch ListOffsets OffsetForLeaderEpoch"),
    (READ, "DeleteGroups DescribeGroups FindCoordinator Heartbeat JoinGroup LeaveGroup SyncGroup"),
    (READ, "ConsumerGroupDescribe ConsumerGroupHeartbeat OffsetCommit OffsetDelete OffsetFetch"),
    (READ, "ShareAcknowledge ShareFetch ShareGroupDescribe ShareGroupHeartbeat"),
    (READ, "AlterShareGroupOffsets DeleteShareGroupOffsets DescribeShareGroupOffsets"),
    (WRITE, "AddPartitionsToTxn DescribeTransactions EndTxn InitProducerId Produce"),
    (ADMIN, "AlterConfigs CreatePartitions CreateTopics DeleteRecords DeleteTopics ElectLeaders IncrementalAlterConfigs WriteTxnMarkers"),
    (ADMIN, "AlterPartitionReassignments"),
    (set(), "AddOffsetsToTxn TxnOffsetCommit"),  # they need both read and write
    (set(), "CreateAcls DeleteAcls DescribeAcls AlterUserScramCredentials DescribeUserScramCredentials"),  # and these admin on everything
    (set(), "AlterClientQuotas DescribeClientQuotas"),
]


class Session:
    """A Kafka connection on which a user has logged in."""

    def __init__(self, demo, user):
        self.connection = socket.create_connection((demo.nodes["n1"]["address"], 9092), 300)
        self.stream = self.connection.makefile("rb")
        self.ask("SaslHandshake", {"mechanism": "PLAIN"})
        claim(self.ask("SaslAuthenticate", {"auth_bytes": f"\0{user}\0secret".encode()})["error_code"] == "NONE", f"{user} logs in")

    def ask(self, api, fields):
        version = MESSAGES[api + "Request"].served[1]
        request, response = Codec(api + "Request", version), Codec(api + "Response", version)
        message = struct.pack(">hhih4s", KEYS[api], version, 1, 4, b"test") + b"\0" * request.flexible
        message += request.write(request.fields, fields)
        self.connection.sendall(struct.pack(">i", len(message)) + message)
        data = io.BytesIO(self.stream.read(int.from_bytes(self.stream.read(4), "big")))
        data.read(4 + (response.flexible and api != "ApiVersions"))
        return response.read(response.fields, data)


def filled(fields, version, values):
    """A request in which each list has one element, and each name is that of the topic."""

    def one(field):
        if field.struct():
            return filled(field.fields, version, values)
        return {"text": "t", "uuid": values["topic_id"]}.get(field.type, None if field.default else 0 if field.type[0] == "i" else None)

    present = (field for field in fields if table.within(field.versions, version))
    return {field.name: values[field.name] if field.name in values else [one(field)] if field.array else one(field) for field in present}


def users_are_made(demo):
    does(demo, "stream", "create", "t", "--partitions", "1")
    does(demo, "fs", "mb", "tree", "--tree")
    for user in ("root", *GRANTS):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
        for keyspace in ("streams", "coterie-files") if GRANTS.get(user) else ():
            does(demo, "user", "grant", user, GRANTS[user], keyspace)
    does(demo, "auth", "enable")


def each_kafka_request_needs_its_grant(demo):
    root, sessions = Session(demo, "root"), {user: Session(demo, user) for user in GRANTS}
    expected = {api: users for users, apis in KAFKA for api in apis.split()}
    claim(expected.keys() == KEYS.keys() - {"SaslHandshake", "SaslAuthenticate"}, "the table has every request")

    def topic():
        root.ask("CreateTopics", {"topics": [{"name": "t", "num_partitions": 1, "replication_factor": -1}]})
        described = root.ask("Metadata", {"topics": [{"name": "t"}], "allow_auto_topic_creation": False})["topics"][0]
        return described["error_code"] == "NONE" and described["topic_id"]

    values = {"resource_type": TOPIC, "acks": -1, "records": batch([(0, None, b"v")]), "acknowledgement_batches": []}
    for api, allowed in expected.items():
        message, responses = MESSAGES[api + "Request"], {}
        for user, session in sessions.items():
            values["topic_id"] = wait_for("the topic exists", topic)
            responses[user] = str(session.ask(api, filled(message.fields, message.served[1], values)))
        found = {user for user, response in responses.items() if "AUTHORIZATION_FAILED" not in response}
        claim(found == allowed, f"{api} is for {allowed}", responses)


def each_webhdfs_operation_needs_its_grant(demo):
    def status(user, method, target):
        login = {"Authorization": "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()}
        target = "/webhdfs/v1" + target
        for _ in range(2):
            connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 9870, timeout=120)
            connection.request(method, target, None, login)
            response = connection.getresponse()
            connection.close()
            if response.status != 307:
                break
            target = "/" + response.headers["location"].split("/", 3)[3]
        return response.status

    reads = ("open", "getfilestatus", "getfilelinkstatus", "getfileblocklocations", "getfilechecksum")
    for method, target, allowed in [
        *(("GET", f"/tree/d/f?op={name}", READ) for name in reads),
        *(("GET", f"/tree/d?op={name}", READ) for name in ("liststatus", "liststatus_batch", "getcontentsummary")),
        ("GET", "/?op=gethomedirectory", ALL),
        ("PUT", "/tree/d/f?op=create&overwrite=true", WRITE),
        ("POST", "/tree/d/f?op=append", WRITE),
        *(("PUT", f"/tree/d/f?op={edit}", WRITE)
          for edit in ("setpermission&permission=600", "setowner&owner={}", "settimes&accesstime=1")),
        ("POST", "/tree/d/f?op=truncate&newlength=0", WRITE),
        ("PUT", "/tree/other?op=mkdirs", WRITE),
        ("PUT", "/bucket?op=mkdirs", ADMIN),
        ("PUT", "/tree/d/f?op=rename&destination=/tree/g", set()),
        ("DELETE", "/tree/d?op=delete&recursive=true", WRITE),
    ]:
        found = {}
        for user in GRANTS:
            # The user owns the file, so that only its grants decide.
            claim(status("root", "PUT", "/tree/d/f?op=create&overwrite=true") == 201, "the file is written")
            claim(status("root", "PUT", f"/tree/d/f?op=setowner&owner={user}") == 200, f"{user} gets it")
            found[user] = status(user, method, target.format(user))
        claim({user for user, code in found.items() if code != 403} == allowed, f"{target} is for {allowed}", found)


if __name__ == "__main__":
    main(users_are_made, each_kafka_request_needs_its_grant, each_webhdfs_operation_needs_its_grant, cluster=DemoCluster(nodes=1))
