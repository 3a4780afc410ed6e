#!/usr/bin/env python3
"""Details of the SQS API, with the values that Amazon's API reference gives."""

import http.client
import json
import uuid

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.queues.sqs_client import ClientError, sqs

MIB = 1 << 20
COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed"]


class Queue:
    """Calls the client's actions with the queue's URL."""

    def __init__(self, demo, name, tags=None, **attributes):
        self.client = sqs(demo, "n1")
        if name.endswith(".fifo"):
            attributes |= {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        self.url = self.client.create_queue(QueueName=name, Attributes=attributes, **({"tags": tags} if tags else {}))["QueueUrl"]

    def __getattr__(self, action):
        return lambda **fields: getattr(self.client, action)(QueueUrl=self.url, **fields)

    def attributes(self, names=("All",)):
        return self.get_queue_attributes(AttributeNames=names).get("Attributes", {})

    def counts(self):
        found = self.attributes(COUNTS)
        return tuple(int(found[name]) for name in COUNTS)

    def poll(self, **fields):
        return self.receive_message(**{"AttributeNames": ["All"], "VisibilityTimeout": 3600, **fields}).get("Messages", [])

    def take(self, **fields):
        return wait_for("a message arrives", lambda: self.poll(WaitTimeSeconds=5, **fields))


def refused(code, action, **fields):
    try:
        answer = action(**fields)
    except ClientError as error:
        claim(error.response["Error"]["Code"] == code, f"the error is {code}", error)
        return error
    claim(False, f"the request fails with {code}", answer)


def failures(answer):
    return [one["Id"] for one in answer.get("Successful", [])], {one["Id"]: one["Code"] for one in answer.get("Failed", [])}


def message_ids_are_unique_uuids(demo):
    ids = []
    for _ in range(2):  # the second queue of this name has the same offsets
        queue = Queue(demo, "ids.fifo")
        sent = [queue.send_message(MessageBody=body, MessageGroupId="g")["MessageId"] for body in "aab"]
        claim(sent[0] == sent[1], "a duplicate has the ID of the original", sent)
        claim([one["MessageId"] for one in queue.take(MaxNumberOfMessages=10)] == sent[1:], "the consumer sees the same IDs")
        ids += sent[1:]
        queue.delete_queue()
    claim(len(set(ids)) == 4 and all(str(uuid.UUID(one, version=4)) == one for one in ids), "they are distinct UUIDs", ids)


def a_dead_letter_keeps_its_id(demo):
    dead = Queue(demo, "poison-dead")
    queue = Queue(demo, "poison", RedrivePolicy=json.dumps({"deadLetterTargetArn": dead.attributes()["QueueArn"], "maxReceiveCount": 1}))
    trace = "Root=1-5759e988-bd862e3fe1be46a994272793"
    sent = queue.send_message(MessageBody="m", MessageSystemAttributes={"AWSTraceHeader": {"DataType": "String", "StringValue": trace}})
    first = queue.take(VisibilityTimeout=0)[0]["Attributes"]
    claim(int(first["ApproximateFirstReceiveTimestamp"]) >= int(first["SentTimestamp"]) and first["SenderId"], "system attributes", first)
    claim(not queue.poll(), "it is delivered once")
    letter = dead.take()[0]
    claim((letter["MessageId"], letter["Attributes"]["AWSTraceHeader"], letter["Attributes"]["DeadLetterQueueSourceArn"]) ==
          (sent["MessageId"], trace, queue.attributes()["QueueArn"]), "it says what it was", letter)
    queue.set_queue_attributes(Attributes={"RedrivePolicy": ""})
    claim("RedrivePolicy" not in queue.attributes(), "an empty policy removes it")


def a_message_delay_replaces_the_queue_delay(demo):
    queue = Queue(demo, "slow", DelaySeconds="900")
    queue.send_message(MessageBody="usual")
    for seconds in (0, 1):
        queue.send_message(MessageBody=str(seconds), DelaySeconds=seconds)
        claim([one["Body"] for one in queue.take(MaxNumberOfMessages=10)] == [str(seconds)], "only that message is due")
    claim(queue.counts() == (0, 2, 1), "the other one is still delayed", queue.counts())
    fifo = Queue(demo, "slow.fifo", DelaySeconds="900")
    fifo.send_message(MessageBody="m", MessageGroupId="g", DelaySeconds=0)
    claim(fifo.counts() == (0, 0, 1) and not fifo.poll() and fifo.counts() == (0, 0, 1), "a FIFO queue keeps its delay", fifo.counts())


def counts_need_no_consumer(demo):
    queue = Queue(demo, "counted")
    queue.send_message_batch(Entries=[{"Id": str(i), "MessageBody": "m", "DelaySeconds": 900 if i < 3 else 0} for i in range(5)])
    claim(queue.counts() == (2, 0, 3), "delayed messages are counted before any receive", queue.counts())
    queue.take()
    claim(queue.counts() == (1, 1, 3), "and after one", queue.counts())
    queue.take(VisibilityTimeout=1)
    wait_for("an expired lock counts as available", lambda: queue.counts() == (1, 1, 3), evidence=queue.counts)
    queue.purge_queue()
    claim(queue.counts() == (0, 0, 0), "a purge removes messages in every state", queue.counts())
    queue.send_message(MessageBody="m", DelaySeconds=2)
    taken = len(queue.poll())  # none, unless the machine is slow
    wait_for("a message that became due counts as available", lambda: queue.counts() == (1 - taken, taken, 0), evidence=queue.counts)


def a_purge_spares_other_consumers(demo):
    does(demo, "stream", "create", "topic")
    for name in ("topic", "shared", "shared.fifo", "alone"):
        queue = Queue(demo, name)
        for number in range(3):
            queue.send_message(MessageBody=f"old{number}", MessageGroupId="g")
        queue.take()
        if name.startswith("shared"):
            does(demo, "queue", "receive", name, "audit")
        queue.purge_queue()
        claim(queue.counts() == (0, 0, 0), f"{name} is empty", queue.counts())
        queue.send_message(MessageBody="new", MessageGroupId="g")
        claim([one["Body"] for one in queue.take(MaxNumberOfMessages=10)] == ["new"], f"{name} delivers only later messages")
        records = does(demo, "stream", "consume", name)
        claim(records.count("old") == 3, "the records stay for the topic's consumers", name, records)


def an_http_message_id_counts_for_one_key(demo):
    queue = Queue(demo, "keyed")
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 7072, timeout=60)
    for key in "abcdefgh" * 2:
        connection.request("POST", f"/v1/queues/keyed/messages?id=1&key={key}", "m")
        claim(b"ids" in connection.getresponse().read(), "the message is accepted")
    claim(queue.counts() == (8, 0, 0), "each key's message is stored once", queue.counts())


def a_long_backlog_is_estimated(demo):
    queue = Queue(demo, "backlog")
    for delay in (0, 900):
        for _ in range(16):
            queue.send_message_batch(Entries=[{"Id": str(i), "MessageBody": "x" * 7000, "DelaySeconds": delay, "MessageGroupId": "one"}
                                              for i in range(10)])
    available, _, delayed = queue.counts()
    claim(available + delayed == 320 and 120 <= delayed <= 200, "the estimate is within one stratum", available, delayed)


def a_bad_entry_fails_alone(demo):
    queue = Queue(demo, "batches")
    sent = queue.send_message_batch(Entries=[{"Id": "a", "MessageBody": "m"}, {"Id": "b", "MessageBody": "m", "DelaySeconds": 901}])
    claim(failures(sent) == (["a"], {"b": "InvalidParameterValue"}), "in a send", sent)
    handle = queue.take()[0]["ReceiptHandle"]
    changed = queue.change_message_visibility_batch(Entries=[
        {"Id": name, "ReceiptHandle": receipt, "VisibilityTimeout": seconds}
        for name, receipt, seconds in (("a", "junk", 5), ("b", handle, 43201), ("c", handle, 3600))])
    claim(failures(changed) == (["c"], {"a": "ReceiptHandleIsInvalid", "b": "InvalidParameterValue"}), "in a change", changed)
    deleted = queue.delete_message_batch(Entries=[{"Id": "a", "ReceiptHandle": "99-0-1"}, {"Id": "b", "ReceiptHandle": handle}])
    claim(failures(deleted) == (["b"], {"a": "ReceiptHandleIsInvalid"}) and queue.counts() == (0, 0, 0), "in a deletion", deleted)
    claim(failures(queue.delete_message_batch(Entries=[{"Id": "a", "ReceiptHandle": "junk"}]))[0] == [], "also if no entry is valid")


def errors_have_their_legacy_codes(demo):
    queue = Queue(demo, "errors")
    client, entry = queue.client, {"Id": "a", "MessageBody": "m"}
    missing = refused("AWS.SimpleQueueService.NonExistentQueue", client.get_queue_url, QueueName="none")
    claim(isinstance(missing, client.exceptions.QueueDoesNotExist), "the exception keeps its class")
    claim(uuid.UUID(missing.response["ResponseMetadata"]["RequestId"]), "the response has a request ID")
    refused("QueueAlreadyExists", client.create_queue, QueueName="errors", Attributes={"DelaySeconds": "5"})
    refused("AWS.SimpleQueueService.EmptyBatchRequest", queue.send_message_batch, Entries=[])
    refused("AWS.SimpleQueueService.BatchEntryIdsNotDistinct", queue.send_message_batch, Entries=[entry] * 2)
    refused("AWS.SimpleQueueService.TooManyEntriesInBatchRequest", queue.send_message_batch, Entries=[entry] * 11)
    refused("AWS.SimpleQueueService.MessageNotInflight", queue.change_message_visibility, ReceiptHandle="0-0-1", VisibilityTimeout=1)
    refused("ReceiptHandleIsInvalid", queue.delete_message, ReceiptHandle="junk")
    refused("InvalidAttributeName", queue.attributes, names=["Colour"])


def a_receive_can_be_repeated(demo):
    queue = Queue(demo, "again.fifo")
    for body in "ab":
        queue.send_message(MessageBody=body, MessageGroupId="g")

    def attempt(name, **fields):
        return [(one["Body"], one["ReceiptHandle"], one["Attributes"]["ApproximateReceiveCount"])
                for one in queue.poll(ReceiveRequestAttemptId=name, MaxNumberOfMessages=10, **fields)]

    first = attempt("one")
    claim(len(first) == 2 and attempt("one") == first, "the same attempt gets the same messages and receipts", first)
    claim(attempt("two") == [], "another attempt gets nothing")
    claim(attempt("one", VisibilityTimeout=0) == first, "a repetition sets the visibility timeout")
    second = attempt("two")
    claim([(body, count) for body, _, count in second] == [("a", "2"), ("b", "2")] and attempt("one") == [], "they come again", second)
    queue.delete_message(ReceiptHandle=second[0][1])
    claim(attempt("two") == [], "a deletion ends the attempt")


def tags_are_kept(demo):
    queue = Queue(demo, "tagged", tags={"team": "a", "empty": ""})
    queue.tag_queue(Tags={"team": "b", 'ключ "1"': "я" * 256})
    claim(queue.list_queue_tags()["Tags"] == {"team": "b", "empty": "", 'ключ "1"': "я" * 256}, "tags are added and replaced")
    for tags in ({str(i): "" for i in range(48)}, {"k" * 129: ""}, {"k": "v" * 257}):
        refused("InvalidParameterValue", queue.tag_queue, Tags=tags)
    queue.untag_queue(TagKeys=["team", 'ключ "1"', "unknown"])
    claim(queue.list_queue_tags()["Tags"] == {"empty": ""}, "and removed")
    queue.delete_queue()
    claim("Tags" not in Queue(demo, "tagged").list_queue_tags(), "they end with their queue")


def the_size_limit_counts_bytes_and_attributes(demo):
    queue = Queue(demo, "large")
    body = "ж" * (MIB // 2)  # 3 MiB as JSON
    queue.send_message(MessageBody=body)
    claim(queue.take()[0]["Body"] == body, "1 MiB is delivered")
    refused("InvalidParameterValue", queue.send_message, MessageBody=body + "x")
    refused("InvalidParameterValue", queue.send_message, MessageBody="x" * (MIB - 7),
            MessageAttributes={"n": {"DataType": "String", "StringValue": "v"}})
    refused("AWS.SimpleQueueService.BatchRequestTooLong", queue.send_message_batch,
            Entries=[{"Id": name, "MessageBody": "x" * (MIB // 2 + 1)} for name in "ab"])


def queue_attributes_are_shown_back(demo):
    usual = Queue(demo, "usual").attributes()
    claim((usual["MessageRetentionPeriod"], usual["MaximumMessageSize"], usual["SqsManagedSseEnabled"]) == ("345600", str(MIB), "false") and
          usual["CreatedTimestamp"] == usual["LastModifiedTimestamp"] and len(usual["CreatedTimestamp"]) == 10, "the defaults", usual)

    def policy(effect):
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Principal": sns, "Action": "sqs:SendMessage"}]})

    sns = {"Service": "sns.amazonaws.com"}
    wanted = {"Policy": policy("Allow"), "KmsDataKeyReusePeriodSeconds": "600",
              "DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perQueue", "RedriveAllowPolicy": json.dumps(
                  {"redrivePermission": "byQueue", "sourceQueueArns": ["arn:aws:sqs:coterie:000000000000:friend.fifo"]})}
    queue = Queue(demo, "full.fifo", **wanted)
    claim(queue.attributes(list(wanted)) == wanted and Queue(demo, "full.fifo", **wanted).url == queue.url, "all are stored")
    refused("QueueAlreadyExists", lambda: Queue(demo, "full.fifo", KmsDataKeyReusePeriodSeconds="60"))
    for name, value in (("Policy", policy("Deny")), ("Policy", "{"), ("KmsDataKeyReusePeriodSeconds", "59"), ("RedriveAllowPolicy", "{}")):
        refused("InvalidAttributeValue", queue.set_queue_attributes, Attributes={name: value})
    queue.set_queue_attributes(Attributes={"Policy": ""})
    claim(queue.attributes(["Policy"]) == {}, "an empty value removes one")
    redrive = json.dumps({"deadLetterTargetArn": queue.attributes()["QueueArn"], "maxReceiveCount": 3})
    Queue(demo, "friend.fifo", RedrivePolicy=redrive)
    refused("InvalidParameterValue", lambda: Queue(demo, "other.fifo", RedrivePolicy=redrive))


def encryption_that_the_nodes_lack_is_refused(demo):
    queue = Queue(demo, "plain", KmsMasterKeyId="", SqsManagedSseEnabled="false")
    for attributes in ({"KmsMasterKeyId": "alias/aws/sqs"}, {"KmsMasterKeyId": "alias/own"}, {"SqsManagedSseEnabled": "true"}):
        refused("InvalidAttributeValue", queue.client.create_queue, QueueName="encrypted", Attributes=attributes)
        refused("InvalidAttributeValue", queue.set_queue_attributes, Attributes=attributes)


def flags_are_read_in_any_case(demo):
    flags = ("FifoQueue", "ContentBasedDeduplication")
    client = sqs(demo, "n1")
    url = client.create_queue(QueueName="flags.fifo", Attributes=dict.fromkeys(flags, "True"))["QueueUrl"]
    shown = client.get_queue_attributes(QueueUrl=url, AttributeNames=flags)["Attributes"]
    claim(shown == dict.fromkeys(flags, "true"), "True is true", shown)


if __name__ == "__main__":
    main(message_ids_are_unique_uuids, a_dead_letter_keeps_its_id, a_message_delay_replaces_the_queue_delay, counts_need_no_consumer,
         a_purge_spares_other_consumers, an_http_message_id_counts_for_one_key,
         a_long_backlog_is_estimated, a_bad_entry_fails_alone, errors_have_their_legacy_codes, a_receive_can_be_repeated, tags_are_kept,
         the_size_limit_counts_bytes_and_attributes, queue_attributes_are_shown_back, encryption_that_the_nodes_lack_is_refused,
         flags_are_read_in_any_case, cluster=DemoCluster(nodes=1))
