#!/usr/bin/env python3
"""The policies of queues and topics decide which topics and buckets may send to them. Encryption attributes are true or refused."""

import json
import secrets
import tempfile
from pathlib import Path

from demo_cluster import AT_END, DemoCluster, claim, does, main, wait_for
from protocols.queues.e2e_sqs_api import Queue, refused
from protocols.queues.e2e_sqs_sns import sns
from protocols.queues.sqs_client import Config, boto3

KEY_FILE = Path(AT_END.enter_context(tempfile.TemporaryDirectory())) / "key"
KEY_FILE.touch(0o600)
KEY_FILE.write_text(secrets.token_hex(32))


def allowing(source, action="sqs:SendMessage"):
    service = {"Service": source.split(":")[2] + ".amazonaws.com"}
    statement = {"Effect": "Allow", "Principal": service, "Action": action, "Condition": {"ArnEquals": {"aws:SourceArn": source}}}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def subscribe(demo, topic, queue):
    sns(demo).subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue.attributes()["QueueArn"])
    return queue


def a_queue_takes_the_topics_that_its_policy_names(demo):
    client = sns(demo)
    topic = client.create_topic(Name="orders")["TopicArn"]
    queue, plain = (subscribe(demo, topic, Queue(demo, name, Policy="")) for name in ("guarded", "plain"))
    delivered = 0
    steps = [(allowing(topic), True), (allowing(topic + "2"), False), (allowing(topic[:-1] + "*"), True), ("", False)]
    for published, (policy, passes) in enumerate(steps, 1):
        queue.set_queue_attributes(Attributes={"Policy": policy})
        client.publish(TopicArn=topic, Message="m")
        delivered += passes
        claim((queue.counts()[0], plain.counts()[0]) == (delivered, published), f"the message passes: {passes}", policy)
    claim("does not allow messages from " + topic in (demo.directory / "n1.log").read_text(), "the log names the sender")


def a_policy_that_was_never_checked_is_enforced(demo):
    topic = sns(demo).create_topic(Name="earlier")["TopicArn"]
    everyone = json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "*"}})
    does(demo, "stream", "create", "earlier", "--set", f"sqs.attribute.Policy={everyone}")
    queue = subscribe(demo, topic, Queue(demo, "earlier"))
    sns(demo).publish(TopicArn=topic, Message="passes")
    queue.set_queue_attributes(Attributes={"Policy": ""})
    sns(demo).publish(TopicArn=topic, Message="does not pass")
    claim(queue.counts()[0] == 1, "delivery ends with the policy", queue.counts())


def what_cannot_be_enforced_is_refused(demo):
    queue, topic = Queue(demo, "refusing"), sns(demo).create_topic(Name="refusing")["TopicArn"]
    for members, reason in [
        ({"Effect": "Deny"}, "Allow"),
        ({"Principal": "*"}, "aws:SourceArn"),
        ({"Principal": {"AWS": "arn:aws:iam::000000000000:user/ann"}}, "grants"),
        ({"Condition": {"IpAddress": {"aws:SourceIp": "127.0.0.1"}}}, "IpAddress"),
    ]:
        policy = json.dumps({"Statement": [{"Effect": "Allow", "Principal": {"Service": "s3.amazonaws.com"}, "Action": "*"} | members]})
        errors = [
            refused("InvalidAttributeValue", queue.set_queue_attributes, Attributes={"Policy": policy}),
            refused("InvalidParameter", sns(demo).set_topic_attributes, TopicArn=topic, AttributeName="Policy", AttributeValue=policy),
        ]
        claim(all(reason in str(error) for error in errors), "the error says why", *errors)


def notifications_need_the_policy_of_their_destination(demo):
    url = f"http://{demo.nodes['n1']['address']}:9000"
    s3 = boto3.client("s3", "us-east-1", endpoint_url=url, aws_access_key_id="any", aws_secret_access_key="any", config=Config(proxies={}))
    s3.create_bucket(Bucket="photos")
    topic = sns(demo).create_topic(Name="uploads")["TopicArn"]
    direct, indirect, witness = Queue(demo, "direct"), subscribe(demo, topic, Queue(demo, "indirect")), Queue(demo, "witness")
    events = {"Events": ["s3:ObjectCreated:*"]}
    to_queues = {"QueueConfigurations": [events | {"QueueArn": queue.attributes()["QueueArn"]} for queue in (direct, witness)]}
    to_topic = {"TopicConfigurations": [events | {"TopicArn": topic}]}

    def allow(bucket):
        policies = [allowing(f"arn:aws:s3:::{bucket}", action) if bucket else "" for action in ("sqs:SendMessage", "sns:Publish")]
        direct.set_queue_attributes(Attributes={"Policy": policies[0]})
        sns(demo).set_topic_attributes(TopicArn=topic, AttributeName="Policy", AttributeValue=policies[1])

    def configure(rules):
        s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration=rules)

    for bucket in ("others", ""):
        allow(bucket)
        for rules in (to_queues, to_topic):
            refused("InvalidArgument", configure, rules=rules)
    allow("photos")
    configure(to_queues | to_topic)
    s3.put_object(Bucket="photos", Key="a/first", Body=b"")
    wait_for("the event arrives", lambda: [queue.counts()[0] for queue in (direct, indirect, witness)] == [1, 1, 1])
    allow("others")
    # Events are delivered in turn, so the arrival of the third shows that the second is done.
    for count in (2, 3):
        s3.put_object(Bucket="photos", Key=f"a/{count}", Body=b"")
        wait_for("a queue without a policy gets it", lambda count=count: witness.counts()[0] == count)
    claim([queue.counts()[0] for queue in (direct, indirect)] == [1, 1], "the others get no more")


def nodes_that_encrypt_accept_managed_encryption(demo):
    for name, value in (("SqsManagedSseEnabled", "true"), ("KmsMasterKeyId", "alias/aws/sqs")):
        queue, marker = Queue(demo, name, **{name: value}), secrets.token_hex(16)
        claim(queue.attributes([name]) == {name: value}, "the attribute is shown")
        queue.send_message(MessageBody=marker)
        plain = [path for path in (demo.directory / "n1").rglob("*") if path.is_file() and marker.encode() in path.read_bytes()]
        claim(not plain, "no file has the message in plain text", plain)
    refused("InvalidAttributeValue", queue.set_queue_attributes, Attributes={"KmsMasterKeyId": "alias/payments"})
    findings = demo.coterie("doctor", "--data-dir", demo.path, "--output", "json").json()
    claim(all(one["about"] != "queues" for one in findings), "doctor finds nothing wrong with them", findings)


if __name__ == "__main__":
    main(
        a_queue_takes_the_topics_that_its_policy_names,
        a_policy_that_was_never_checked_is_enforced,
        what_cannot_be_enforced_is_refused,
        notifications_need_the_policy_of_their_destination,
        nodes_that_encrypt_accept_managed_encryption,
        cluster=DemoCluster(nodes=1, environment={"COTERIE_ENCRYPTION_KEY_FILE": str(KEY_FILE), "COTERIE_REACTORS": "1"}),
    )
