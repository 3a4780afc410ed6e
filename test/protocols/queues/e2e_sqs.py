#!/usr/bin/env python3
"""Queues by Amazon's own client for Python, unmodified, and by plain HTTP: the same ones, also seen by Kafka's clients. A worker
that dies loses nothing, and what nobody can do ends where it was told to."""

import json
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.request

from demo_cluster import DemoCluster, claim, main, run, wait_for
from protocols.queues.sqs_client import PORT, ClientError, sqs


def http(demo, node, path, body=None, method="POST", **headers):
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:{PORT}{path}", (body or "").encode(), headers, method=method)
    with urllib.request.urlopen(request, timeout=60) as answer:
        return json.load(answer)


def groups_keep_their_order(client):
    """FIFO queues: while somebody has a message of a group, nobody else is given one."""
    for name, fifo in (("orders", "true"), ("orders.fifo", "false")):
        try:
            client.create_queue(QueueName=name, Attributes={"FifoQueue": fifo})
            claim(False, "the name says whether it is one")
        except ClientError as refusal:
            claim(refusal.response["Error"]["Code"] == "InvalidParameterValue", "the name says whether it is one", refusal)
    url = client.create_queue(QueueName="orders.fifo", Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true", "VisibilityTimeout": "60"})["QueueUrl"]

    def receive(most=10):
        got = client.receive_message(QueueUrl=url, MaxNumberOfMessages=most, AttributeNames=["All"]).get("Messages", [])
        return [one["Body"] for one in got], got

    first = client.send_message(QueueUrl=url, MessageBody="a1", MessageGroupId="a")
    again = client.send_message(QueueUrl=url, MessageBody="a1", MessageGroupId="a")
    claim(first["SequenceNumber"] == again["SequenceNumber"], "what is sent again is stored once", first, again)
    sent = client.send_message_batch(QueueUrl=url, Entries=[
        {"Id": body, "MessageBody": body, "MessageGroupId": body[0], "MessageDeduplicationId": f"id-{body}"} for body in ("b1", "a2", "b2", "a3")])
    numbers = [one["SequenceNumber"] for one in sent["Successful"]]
    claim(len(numbers) == 4 and numbers == sorted(numbers) and numbers[0] > first["SequenceNumber"], "each is behind the one before", sent)
    bodies, head = receive(1)
    claim(bodies == ["a1"], "the first comes first", bodies)
    claim(head[0]["Attributes"]["MessageGroupId"] == "a" and head[0]["Attributes"]["SequenceNumber"] == first["SequenceNumber"], "of its group", head)
    bodies, others = receive()
    claim(bodies == ["b1", "b2"], "other groups go on meanwhile", bodies)
    claim(others[0]["Attributes"]["MessageDeduplicationId"] == "id-b1", "with the names they were given", others)
    claim(receive()[0] == [], "nobody overtakes")
    client.delete_message(QueueUrl=url, ReceiptHandle=head[0]["ReceiptHandle"])
    bodies, rest = receive()
    claim(bodies == ["a2", "a3"], "the next are those behind it", bodies)
    client.change_message_visibility(QueueUrl=url, ReceiptHandle=rest[0]["ReceiptHandle"], VisibilityTimeout=0)
    claim(receive()[0] == [], "a3 is not back yet")
    client.change_message_visibility(QueueUrl=url, ReceiptHandle=rest[1]["ReceiptHandle"], VisibilityTimeout=0)
    bodies, rest = receive(1)
    claim(bodies == ["a2"] and rest[0]["Attributes"]["ApproximateReceiveCount"] == "2", "then they come again, in their order", rest)
    counts = client.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
    claim((counts["FifoQueue"], counts["DeduplicationScope"], counts["ContentBasedDeduplication"]) == ("true", "queue", "true"), "it says what it is", counts)
    claim((counts["ApproximateNumberOfMessages"], counts["ApproximateNumberOfMessagesNotVisible"]) == ("1", "3"), "what is held back waits", counts)
    for fields in ({}, {"MessageGroupId": "a", "DelaySeconds": 1}):
        try:
            client.send_message(QueueUrl=url, MessageBody="x", **fields)
            claim(False, "every message has a group, and none a delay of its own")
        except ClientError as refusal:
            claim(refusal.response["ResponseMetadata"]["HTTPStatusCode"] == 400, "it is refused", refusal)


def groups_have_their_own_names(client):
    """Where messages are named within their group, the same one may be sent to each."""
    url = client.create_queue(QueueName="groups.fifo", Attributes={
        "FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup"})["QueueUrl"]
    for group in "abcdeabcde":  # more than there are partitions, and each twice
        client.send_message(QueueUrl=url, MessageBody="same", MessageGroupId=group)
    got = client.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=5, AttributeNames=["All"])["Messages"]
    groups = sorted(one["Attributes"]["MessageGroupId"] for one in got)
    claim(groups == list("abcde"), "each group has it, once", groups)


def who_goes_is_given_nothing(demo):
    http(demo, "n1", "/v1/queues/calls", method="PUT")
    gone = socket.create_connection((demo.nodes["n1"]["address"], PORT), 10)
    gone.sendall(b"POST /v1/queues/calls/receive?wait_ms=20000&lock_ms=600000 HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n")
    time.sleep(1)
    gone.close()
    time.sleep(0.2)
    http(demo, "n1", "/v1/queues/calls/messages", "hello")
    got = http(demo, "n1", "/v1/queues/calls/receive?wait_ms=10000")["messages"]
    claim([(one["body"], one["deliveries"]) for one in got] == [("hello", 1)], "who still waits has it", got)


def urgent_messages_come_first(demo):
    http(demo, "n1", "/v1/queues/tickets?priorities=3", method="PUT")
    for priority, bodies in ((0, range(40)), (2, range(100, 105))):
        for body in bodies:
            http(demo, "n1", f"/v1/queues/tickets/messages?priority={priority}&id=once-{body}", str(body))
    http(demo, "n1", "/v1/queues/tickets/messages?priority=2&id=once-104", "104")
    got = [int(http(demo, "n1", "/v1/queues/tickets/receive")["messages"][0]["body"]) for _ in range(15)]
    claim(sorted(one for one in got if one >= 100) == list(range(100, 105)), "each once, before those that came earlier", got)
    claim(min(got) < 100, "and then the others", got)


def boto3_works_unchanged():
    with DemoCluster(nodes=1) as demo:
        client = sqs(demo, "n1")
        wait_for("a queue is made", lambda: client.create_queue(QueueName="dead"))
        policy = {"deadLetterTargetArn": "arn:aws:sqs:coterie:000000000000:dead", "maxReceiveCount": 2}
        url = client.create_queue(QueueName="jobs", Attributes={"VisibilityTimeout": "60", "RedrivePolicy": json.dumps(policy)})["QueueUrl"]
        claim(client.get_queue_url(QueueName="jobs")["QueueUrl"] == url, "it has an address")
        claim(len(client.list_queues()["QueueUrls"]) == 2, "and is listed")
        try:
            client.get_queue_url(QueueName="none")
            claim(False, "there is none")
        except client.exceptions.QueueDoesNotExist:
            pass

        attributes = {"n": {"DataType": "Number", "StringValue": "7"}, "b": {"DataType": "Binary", "BinaryValue": b"\0\1"}}
        sent = client.send_message(QueueUrl=url, MessageBody="first, \u00e9", MessageAttributes=attributes)
        wanted = {"QueueUrl": url, "AttributeNames": ["All"], "MessageAttributeNames": ["All"], "WaitTimeSeconds": 20}
        got = client.receive_message(**wanted)["Messages"][0]
        claim((got["MessageId"], got["Body"], got["MD5OfBody"]) == (sent["MessageId"], "first, \u00e9", sent["MD5OfMessageBody"]), "it comes", got)
        claim(got["MessageAttributes"] == attributes and got["MD5OfMessageAttributes"] == sent["MD5OfMessageAttributes"], "whole", got)
        claim(got["Attributes"]["ApproximateReceiveCount"] == "1", "for the first time", got)
        claim("Messages" not in client.receive_message(QueueUrl=url), "nobody else gets it")
        client.change_message_visibility(QueueUrl=url, ReceiptHandle=got["ReceiptHandle"], VisibilityTimeout=0)
        again = client.receive_message(**wanted)["Messages"][0]
        claim(again["Attributes"]["ApproximateReceiveCount"] == "2", "but when it is let go", again)
        client.delete_message(QueueUrl=url, ReceiptHandle=again["ReceiptHandle"])

        done = client.send_message_batch(QueueUrl=url, Entries=[{"Id": str(i), "MessageBody": f"m{i}"} for i in range(10)])
        claim(len(done["Successful"]) == 10, "ten at once", done)
        counts = client.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
        claim(counts["ApproximateNumberOfMessages"] == "10" and counts["VisibilityTimeout"] == "60", "they are counted", counts)
        claim(json.loads(counts["RedrivePolicy"]) == policy, "and so is the policy", counts)
        bodies = []
        while len(bodies) < 10:
            some = client.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=5).get("Messages", [])
            claim(some, "all come", bodies)
            bodies += [one["Body"] for one in some]
            client.delete_message_batch(QueueUrl=url, Entries=[{"Id": str(i), "ReceiptHandle": one["ReceiptHandle"]} for i, one in enumerate(some)])
        claim(sorted(bodies) == sorted(f"m{i}" for i in range(10)), "each once", bodies)

        client.send_message(QueueUrl=url, MessageBody="later", DelaySeconds=5)
        claim("Messages" not in client.receive_message(QueueUrl=url), "not yet")
        late = client.receive_message(**wanted)["Messages"][0]
        claim(late["Body"] == "later" and late["Attributes"]["ApproximateReceiveCount"] == "1", "but then", late)
        # Two deliveries without success, and the third finds it dead.
        for _ in range(2):
            client.change_message_visibility(QueueUrl=url, ReceiptHandle=late["ReceiptHandle"], VisibilityTimeout=0)
            late = client.receive_message(QueueUrl=url).get("Messages", [late])[0]
        dead = wait_for("it is a dead letter", lambda: client.receive_message(
            QueueUrl=url.replace("jobs", "dead"), WaitTimeSeconds=5, MessageAttributeNames=["All"]).get("Messages"))
        claim([one["Body"] for one in dead] == ["later"], "which is there alone", dead)
        groups_keep_their_order(client)
        groups_have_their_own_names(client)
        who_goes_is_given_nothing(demo)
        urgent_messages_come_first(demo)
        client.purge_queue(QueueUrl=url)
        client.delete_queue(QueueUrl=url)


def plain_http_will_do():
    with DemoCluster(stable_leaders=True) as demo:
        wait_for("a queue is made", lambda: http(demo, "n1", "/v1/queues/jobs", method="PUT"))
        wait_for("all nodes know it", lambda: all(http(demo, node, "/v1/queues/jobs", method="PUT") for node in demo.nodes))
        events = subprocess.Popen(["curl", "-sN", f"http://{demo.nodes['n3']['address']}:{PORT}/v1/streams/jobs?from=start"],
                                  stdout=subprocess.PIPE, text=True)
        try:
            sent = http(demo, "n1", "/v1/queues/jobs/messages?lines=1", "".join(f"job {i}\n" for i in range(300)))["ids"]
            claim(len(sent) == 300, "each line is a message")
            done, lock, until = [], threading.Lock(), time.monotonic() + 300

            def work(node):
                forgets = node == "n2"
                while time.monotonic() < until:
                    try:
                        got = http(demo, node, "/v1/queues/jobs/receive?max=20&wait_ms=2000&lock_ms=8000")["messages"]
                        if not got and len(set(done)) == 300:
                            return
                        # This one forgets every other time what it was doing, but nothing twice: what is given five times in vain is dead.
                        if forgets and got and all(one["deliveries"] == 1 for one in got):
                            forgets = False
                            continue
                        forgets = node == "n2"
                        if got:
                            http(demo, node, "/v1/queues/jobs/ack?receipt=" + ",".join(one["receipt"] for one in got))
                        with lock:
                            done.extend(one["body"] for one in got)
                    except (urllib.error.HTTPError, OSError):
                        time.sleep(0.1)

            workers = [threading.Thread(target=work, args=(node,)) for node in demo.nodes]
            for worker in workers:
                worker.start()
            for worker in workers:
                worker.join()
            claim(set(done) == {f"job {i}" for i in range(300)}, "all is done", len(set(done)), http(demo, "n2", "/v1/queues/jobs", method="GET"))
            seen = []
            while len(seen) < 300:
                line = events.stdout.readline()
                claim(line, "events go on", len(seen))
                if line.startswith("data:"):
                    seen.append(json.loads(line[5:])["value"])
            claim(set(seen) == set(done), "and was seen as events")
        finally:
            events.kill()
            events.wait()
        state = http(demo, "n2", "/v1/queues/jobs", method="GET")
        claim((state["waiting"], state["given"], state["dead"]) == (0, 0, 0), "nothing is left", state)
        read = run("kcat", "-b", f"{demo.nodes['n1']['address']}:9092", "-C", "-t", "jobs", "-o", "beginning", "-e", "-q")
        claim(len(read.out.splitlines()) == 300, "Kafka's clients see the same", read.err)


def users_sign_with_a_token():
    with DemoCluster(nodes=1) as demo:
        wait_for("a queue is made", lambda: http(demo, "n1", "/v1/queues/jobs", method="PUT"))
        password = ("--new-password-file", "-")
        wait_for("users are known", lambda: demo.coterie("user", "add", "root", *password, stdin="r00t\n").code == 0)
        for words, stdin in ((("user", "add", "alice", *password), "pass\n"), (("user", "grant", "alice", "read,write", "streams"), ""),
                             (("auth", "enable"), "")):
            done = demo.coterie(*words, stdin=stdin)
            claim(done.code == 0, " ".join(words), done)
        token = demo.coterie("user", "token", "--user", "alice", "--password-file", "-", stdin="pass\n")
        claim(token.code == 0, "alice has a token", token)
        token = token.out.strip()
        alice = sqs(demo, "n1", aws_access_key_id="alice", aws_secret_access_key=token, aws_session_token=token)
        url = alice.get_queue_url(QueueName="jobs")["QueueUrl"]
        alice.send_message(QueueUrl=url, MessageBody="hers")
        claim(alice.receive_message(QueueUrl=url, WaitTimeSeconds=5)["Messages"][0]["Body"] == "hers", "she sends and receives")
        stranger = sqs(demo, "n1", aws_access_key_id="alice", aws_secret_access_key="guess", aws_session_token=token)
        for who, does in ((alice, lambda client: client.create_queue(QueueName="more")),
                          (stranger, lambda client: client.send_message(QueueUrl=url, MessageBody="no"))):
            try:
                does(who)
                claim(False, "more is refused")
            except ClientError as refusal:
                claim(refusal.response["ResponseMetadata"]["HTTPStatusCode"] == 403, "more is refused", refusal)


if __name__ == "__main__":
    main(boto3_works_unchanged, plain_http_will_do, users_sign_with_a_token)
