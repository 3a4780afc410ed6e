#!/usr/bin/env python3
"""SNS topics that fan out to SQS queues, with boto3."""

import json
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.queues.e2e_sqs_api import Queue, refused
from protocols.queues.sqs_client import Config, boto3
from support.procedures import archiving, wait_until_archived


def sns(demo, node="n1", key=("any", "any"), region="us-east-1"):
    options = {"aws_access_key_id": key[0], "aws_secret_access_key": key[1], "config": Config(proxies={})}
    return boto3.client("sns", region, endpoint_url=f"http://{demo.nodes[node]['address']}:7072", **options)


def subscribed(demo, topic, name, **attributes):
    queue = Queue(demo, name)
    queue.subscription = sns(demo, "n2").subscribe(
        TopicArn=topic, Protocol="sqs", Endpoint=queue.attributes()["QueueArn"], Attributes=attributes
    )["SubscriptionArn"]
    return queue


def a_message_reaches_every_queue(demo):
    client = sns(demo, "n3")
    claim(client.list_topics()["Topics"] == [], "a new cluster has no topics")
    topic = client.create_topic(Name="orders", Tags=[{"Key": "a", "Value": "<&>"}])["TopicArn"]
    claim(client.create_topic(Name="orders")["TopicArn"] == topic, "creating is idempotent")
    claim(client.list_tags_for_resource(ResourceArn=topic)["Tags"] == [{"Key": "a", "Value": "<&>"}], "the tags stay")
    raw = subscribed(demo, topic, "raw", RawMessageDelivery="true")
    gone, ended, *queues = (subscribed(demo, topic, f"plain{number}") for number in range(12))
    gone.delete_queue()
    client.unsubscribe(SubscriptionArn=ended.subscription)
    text, attributes = 'é "&+\n' + "x" * 250_000, {"bytes": {"DataType": "Binary", "BinaryValue": b"\xff"}}
    sent = client.publish(TopicArn=topic, Message=text, Subject="new", MessageAttributes=attributes)["MessageId"]
    message = raw.take(MessageAttributeNames=["All"])[0]
    claim((message["Body"], message["MessageAttributes"]) == (text, attributes), "raw delivery")
    expected = {
        "Type": "Notification",
        "MessageId": sent,
        "TopicArn": topic,
        "Subject": "new",
        "Message": text,
        "MessageAttributes": {"bytes": {"Type": "Binary", "Value": "/w=="}},
    }
    claim(all(json.loads(queue.take()[0]["Body"]).items() >= expected.items() for queue in queues), "the others get an envelope")
    claim(ended.counts() == (0, 0, 0) and len(client.list_subscriptions()["Subscriptions"]) == 12, "a subscription has ended")
    refused("InvalidParameter", client.publish, TopicArn=topic, Message="x" * 262_145)
    refused("InvalidParameter", client.subscribe, TopicArn=topic, Protocol="email", Endpoint="a@b.test")
    refused("InvalidParameter", client.create_topic, Name="a:b")
    client.delete_topic(TopicArn=topic)
    refused("NotFound", client.publish, TopicArn=topic, Message="late")


def the_aws_providers_requests_are_served(demo):
    def change(name, value):
        return client.set_topic_attributes(TopicArn=topic, AttributeName=name, AttributeValue=value)

    client = sns(demo)
    topic = client.create_topic(Name="managed")["TopicArn"]
    claim(topic == "arn:aws:sns:us-east-1:000000000000:managed", "the ARN has a region", topic)
    claim({"TopicArn": topic} in client.list_topics()["Topics"], "it is listed under that ARN")
    for kind in ("Application", "Firehose", "HTTP", "Lambda", "SQS"):
        change(f"{kind}SuccessFeedbackSampleRate", "0")
    refused("InvalidParameter", change, name="SQSSuccessFeedbackSampleRate", value="101")
    shown = client.get_topic_attributes(TopicArn=topic.replace("us-east-1", "coterie"))
    policy = shown["Attributes"]["Policy"]
    claim(json.loads(policy)["Statement"][0]["Resource"] == topic, "there is a default policy", shown)
    change("Policy", policy)
    client.delete_topic(TopicArn=topic)


def an_arn_has_its_creators_region(demo):
    client = sns(demo)
    for region, shown in (("eu-west-1", "eu-west-1"), ("coterie", "coterie"), ("local", "coterie")):
        topic = sns(demo, region=region).create_topic(Name="regional")["TopicArn"]
        claim(topic == f"arn:aws:sns:{shown}:000000000000:regional", f"a client of {region} gets {shown}", topic)
        claim(client.create_topic(Name="regional")["TopicArn"] == topic, "creating it again keeps the ARN")
        if region == "eu-west-1":
            queue = subscribed(demo, topic.replace(region, "coterie"), "regional")
            client.unsubscribe(SubscriptionArn=queue.subscription.replace(region, "coterie"))
            claim(not client.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"], "a request may name another region")
        client.delete_topic(TopicArn=topic)


def filters_select_messages(demo):
    client = sns(demo)
    topic = client.create_topic(Name="filtered")["TopicArn"]
    queue, count = subscribed(demo, topic, "filtered"), 0
    values = [("kind", "String", "Book"), ("price", "Number", "10"), ("tags", "String.Array", '["a", "b"]')]
    attributes = {name: {"DataType": kind, "StringValue": value} for name, kind, value in values}

    def change(name, value):
        client.set_subscription_attributes(SubscriptionArn=queue.subscription, AttributeName=name, AttributeValue=value)

    for scope, policy, passes in [
        ("Attributes", {"kind": ["Toy", "Book"], "price": [10.0], "tags": ["b"]}, True),
        ("Attributes", {"kind": ["Book"], "price": [{"numeric": [">", 0, "<", 10]}]}, False),
        ("Attributes", {"kind": [{"equals-ignore-case": "BOOK"}], "price": [{"numeric": ["<=", 10]}], "no": [{"exists": False}]}, True),
        ("Attributes", {"kind": [{"anything-but": {"prefix": "Bo"}}]}, False),
        ("Attributes", {"missing": [{"anything-but": ["x"]}]}, False),
        ("Attributes", {"$or": [{"kind": ["Toy"]}, {"kind": [{"suffix": "ok"}]}]}, True),
        ("Body", {"items": {"id": [2]}}, True),
        ("Body", {"kind": ["Book"]}, False),
        ("Body", {"city": [{"equals-ignore-case": "KÖLN"}]}, True),
        ("Body", {"city": [{"equals-ignore-case": "KOLN"}]}, False),
        ("Body", {"items.id": [2]}, True),
        ("Body", {"items.id": [3]}, False),
        ("Body", {"items_id": [2]}, False),
        ("Body", {"a": {"b": {"c": [5]}}}, True),
        ("Body", {"a.b.c": [{"anything-but": [5]}]}, False),
    ]:
        change("FilterPolicyScope", f"Message{scope}")
        change("FilterPolicy", json.dumps(policy))
        body = '{"items": [{"id": 1}, {"id": 2}], "a.b": [[{"c": [[5]]}]], "city": "Köln"}'
        client.publish(TopicArn=topic, Message=body, MessageAttributes=attributes)
        count += passes
        claim(queue.counts()[0] == count, f"the message passes: {passes}", policy)
    for policy in ("[", '{"a": "b"}', '{"a": [{"near": 1}]}', '{"a": [{"numeric": ["<"]}]}', '{"a":' * 500 + "[1]" + "}" * 500):
        refused("InvalidParameter", change, name="FilterPolicy", value=policy)


def fifo_topics_keep_order_and_drop_duplicates(demo):
    client = sns(demo)
    topic = client.create_topic(Name="steps.fifo", Attributes={"FifoTopic": "true", "ContentBasedDeduplication": "true"})["TopicArn"]
    queue = subscribed(demo, topic, "steps.fifo")
    standard = subscribed(demo, topic, "steps")
    entries = [{"Id": str(number), "Message": text, "MessageGroupId": "g"} for number, text in enumerate("abac")]
    result = client.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[{"Id": "no-group", "Message": "x"}, *entries])
    claim(len(result["Successful"]) == 4 and result["Failed"][0]["Id"] == "no-group", "an invalid entry fails alone", result)
    found = [json.loads(message["Body"])["Message"] for message in queue.take(MaxNumberOfMessages=10)]
    claim(found == ["a", "b", "c"], "each arrives once, in order", found)
    claim(standard.counts()[0] == 3, "a standard queue gets no duplicate either", standard.counts())
    client.unsubscribe(SubscriptionArn=standard.subscription)


def topics_are_listed_in_pages_and_restored(demo):
    client = sns(demo)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda number: client.create_topic(Name=f"many{number}"), range(110)))
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "streams")
    does(demo, "keyspace", "drop", "streams", "--yes")
    does(demo, "backup", "restore", demo.path / "backup", "--keyspace", "streams")
    pages = [len(page["Topics"]) for page in client.get_paginator("list_topics").paginate()]
    subscriptions = client.get_paginator("list_subscriptions").paginate().build_full_result()["Subscriptions"]
    claim(pages == [100, 12] and len(subscriptions) == 2, "all are back", pages, subscriptions)


def topic_names(demo):
    topics = sns(demo).get_paginator("list_topics").paginate().build_full_result()["Topics"]
    return {topic["TopicArn"].rpartition(":")[2] for topic in topics}


def topics_are_restored_to_a_point_in_time(demo):
    backup, client = demo.path / "archived", sns(demo)
    does(demo, "backup", "create", backup, "--keyspace", "streams")
    with archiving(demo, backup) as archiver:
        archiver.waits_for("Archiving writes", "the archiver starts")
        kept = client.create_topic(Name="kept")["TopicArn"]
        client.delete_topic(TopicArn=kept.replace("kept", "many0"))
        expected = topic_names(demo)
        moment = wait_until_archived(demo, backup)
        wait_until_archived(demo, backup)
        client.delete_topic(TopicArn=kept)
        client.create_topic(Name="later")
        wait_until_archived(demo, backup)
    does(demo, "backup", "restore", backup, "--keyspace", "streams", "--at", moment, "--replace", timeout=600)
    claim(topic_names(demo) == expected, "the topics are those of that moment", topic_names(demo) ^ expected)


def grants_apply(demo):
    topic = sns(demo).create_topic(Name="news")["TopicArn"]
    others = subscribed(demo, topic, "others")
    own = Queue(demo, "own").attributes()["QueueArn"]
    for user in ("root", "bob"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "bob", "read", "streams", "--prefix", "news")
    does(demo, "user", "grant", "bob", "write", "streams", "--prefix", "own")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="bob", COTERIE_PASSWORD="secret")
    bob = sns(demo, key=tuple(json.loads(does(demo, "fs", "access-key", "--output", "json")).values()))
    wait_for("a user sees only its topics", lambda: bob.list_topics()["Topics"] == [{"TopicArn": topic}])
    bob.unsubscribe(SubscriptionArn=bob.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=own)["SubscriptionArn"])
    refused("InvalidSecurity", sns(demo).list_topics)
    refused("AuthorizationError", bob.subscribe, TopicArn=topic, Protocol="sqs", Endpoint=own.replace("own", "raw"))
    refused("AuthorizationError", bob.unsubscribe, SubscriptionArn=others.subscription)
    refused("AuthorizationError", bob.publish, TopicArn=topic, Message="x")
    refused("AuthorizationError", bob.delete_topic, TopicArn=topic)


def recover_saves_topics(demo):
    demo.environment.update(COTERIE_USER="root")
    for name in ("n2", "n3"):
        demo.coterie("fault", "kill", name)
    wait_for("the loss is noticed", lambda: demo.coterie("status").code == 6)
    report = demo.coterie("recover", demo.path / "rescued", "--yes", timeout=600)
    claim("Saved streams" in report.out, "the keyspace is saved", report)
    with DemoCluster(first_address=f"{NETWORK}.71") as fresh:
        does(fresh, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
        does(fresh, "auth", "enable")
        root = "--user", "root", "--password-file", "-"
        does(fresh, "backup", "restore", demo.path / "rescued", "--keyspace", "streams", "--replace", *root, stdin="secret\n", timeout=600)
        does(fresh, "auth", "disable", *root, stdin="secret\n")
        claim({"kept", "many109"} < topic_names(fresh), "the topics are back")


if __name__ == "__main__":
    main(
        a_message_reaches_every_queue,
        the_aws_providers_requests_are_served,
        an_arn_has_its_creators_region,
        filters_select_messages,
        fifo_topics_keep_order_and_drop_duplicates,
        topics_are_listed_in_pages_and_restored,
        topics_are_restored_to_a_point_in_time,
        grants_apply,
        recover_saves_topics,
        cluster=DemoCluster(),
    )
