#!/usr/bin/env python3
"""Broker defaults, SCRAM credentials and ACLs, with librdkafka and Kafka's own ACL tool."""

import sys

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.kafka.e2e_kafka import PACKAGES, java_tool
from software import fetched

if len(fetched(["python", "java"], PACKAGES)) < 2:
    sys.exit(0)
sys.path.insert(0, str(PACKAGES / "python/lib"))

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition, admin  # noqa: E402

ADDRESS = f"{NETWORK}.1:9092"


def settings(user=None):
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": user, "sasl.password": "secret"}
    return {"bootstrap.servers": ADDRESS, "log_level": 0, **(login if user else {})}


def only(futures):
    return next(iter(futures.values())).result(120)


def error_of(call, *arguments):
    try:
        call(*arguments)
    except KafkaException as error:
        return error.args[0].name()
    return None


def produce(user, topic):
    producer, errors = Producer(settings(user) | {"topic.metadata.propagation.max.ms": 0}), []
    producer.produce(topic, "x", partition=0, on_delivery=lambda error, _: errors.append(error and error.name()))
    producer.flush(120)
    return errors[0]


def broker_defaults_can_be_set(demo):
    client = admin.AdminClient(settings())

    def begin(timeout_ms):
        Producer(settings() | {"transactional.id": "job", "transaction.timeout.ms": timeout_ms}).init_transactions(120)

    def shown(kind, resource, name):
        return only(client.describe_configs([admin.ConfigResource(kind, resource)]))[name].value

    claim((error_of(begin, 3_600_000), error_of(begin, 3_600_001)) == (None, "INVALID_TRANSACTION_TIMEOUT"), "the limit is one hour")
    for name, value in [("transaction_timeout_max", "2h"), ("new_topic_retention", "0s"), ("new_topic_partitions", "3")]:
        does(demo, "set", f"kafka_{name}", value)
    wait_for("the broker shows them", lambda: shown("broker", "1", "num.partitions") == "3")
    begin(7_200_000)
    claim(produce(None, "secrets") is None, "a topic is created by using it")
    only(client.create_topics([admin.NewTopic("orders")]))
    for topic in ("secrets", "orders"):
        partitions = client.list_topics(timeout=120).topics[topic].partitions
        claim((len(partitions), shown("topic", topic, "retention.ms")) == (3, "-1"), f"{topic} has the defaults")
    does(demo, "set", "kafka_auto_create_topics", "false")
    wait_for("the broker shows it", lambda: shown("broker", "1", "auto.create.topics.enable") == "false")
    claim(produce(None, "typo") == "UNKNOWN_TOPIC_OR_PART", "no topic is created")


def upsertion(user, mechanism=admin.ScramMechanism.SCRAM_SHA_256, iterations=8192):
    return admin.UserScramCredentialUpsertion(user, admin.ScramCredentialInfo(mechanism, iterations), b"secret")


def credentials_are_passwords(demo):
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
    root = admin.AdminClient(settings("root"))
    for change, error in [
        (upsertion("ada"), None),
        (upsertion("bob"), None),
        (upsertion("bob", iterations=100), "UNACCEPTABLE_CREDENTIAL"),
        (upsertion("bob", admin.ScramMechanism.SCRAM_SHA_512), "UNSUPPORTED_SASL_MECHANISM"),
        (admin.UserScramCredentialDeletion("bob", admin.ScramMechanism.SCRAM_SHA_256), None),
        (admin.UserScramCredentialDeletion("bob", admin.ScramMechanism.SCRAM_SHA_256), "RESOURCE_NOT_FOUND"),
    ]:
        claim((found := error_of(only, root.alter_user_scram_credentials([change]))) == error, f"the result is {error}", found)
    listed = root.describe_user_scram_credentials().result(120)
    claim(sorted(listed) == ["ada", "root"] and listed["ada"].scram_credential_infos[0].iterations == 8192, "they are listed", listed)
    ada = admin.AdminClient(settings("ada"))
    claim(error_of(only, ada.alter_user_scram_credentials([upsertion("root")])) == "CLUSTER_AUTHORIZATION_FAILED", "a user changes none")


def acls_allow_exactly_their_operation(demo):
    (demo.path / "root.properties").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
        'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="root" password="secret";\n'
    )

    def tool(*words):
        return java_tool("AclCommand", "--bootstrap-server", ADDRESS, "--command-config", demo.path / "root.properties", *words)

    def first_record(topic):
        consumer = Consumer(settings("ada") | {"group.id": "readers"})
        consumer.assign([TopicPartition(topic, 0, 0)])
        message = consumer.poll(120)
        consumer.close()
        return message.error().name() if message.error() else message.value()

    def binding(operation="READ", permission="ALLOW", host="*", principal="User:ada", resource="TOPIC"):
        return [admin.AclBinding(resource, "secrets", "LITERAL", principal, host, operation, permission)]

    root, ada, denied = admin.AdminClient(settings("root")), admin.AdminClient(settings("ada")), "TOPIC_AUTHORIZATION_FAILED"
    claim(produce("ada", "orders") == denied, "without an ACL, nothing is allowed")
    writes = ["--allow-principal", "User:ada", "--producer", "--topic", "ord", "--resource-pattern-type", "prefixed"]
    tool("--add", *writes)
    tool("--add", "--allow-principal", "User:ada", "--operation", "Read", "--group", "*")
    claim((produce("ada", "orders"), first_record("orders")) == (None, denied), "a producer only writes")
    only(ada.create_topics([admin.NewTopic("ordinals")]))
    claim(error_of(only, ada.delete_topics(["ordinals"])) == denied, "CREATE does not allow deleting")
    tool("--add", "--allow-principal", "User:ada", "--consumer", "--topic", "orders", "--group", "*")
    only(root.create_acls(binding("DESCRIBE")))
    claim((first_record("orders"), first_record("secrets")) == (b"x", denied), "neither DESCRIBE nor all groups allow reading a topic")
    claim(tool("--list", "--topic", "orders", "--resource-pattern-type", "match").count("principal=User:ada") == 5, "the tool lists them")
    claim("kafka:group:read" in does(demo, "user", "list"), "they are grants")
    for refused in (binding(permission="DENY"), binding(host="10.0.0.1"), binding(principal="User:eve"), binding("ALL", resource="BROKER")):
        claim(error_of(only, root.create_acls(refused)) == "INVALID_REQUEST", "what is not enforced is refused", refused)
    claim(error_of(only, ada.create_acls(binding())) == "CLUSTER_AUTHORIZATION_FAILED", "a user cannot add ACLs")
    tool("--remove", "--force", *writes)
    claim((produce("ada", "orders"), first_record("orders")) == (denied, b"x"), "only the removed ACLs have ended")


if __name__ == "__main__":
    main(
        broker_defaults_can_be_set,
        credentials_are_passwords,
        acls_allow_exactly_their_operation,
        cluster=DemoCluster(nodes=1),
    )
