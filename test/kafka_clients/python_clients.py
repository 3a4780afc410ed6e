"""Kafka's Python clients at work. usage: python_clients.py ADDRESSES SECTION...

Each section writes numbers to a topic until standard input ends, while two consumers of a group read them; the second joins later.
Then the group must have seen all, and the topic must hold each once, in its order. It prints "ready SECTION" once all is under way, then
"ok SECTION" or "FAILED SECTION why"."""

import faulthandler
import sys
import threading
import time
import traceback

ADDRESSES, SECTIONS = sys.argv[1], sys.argv[2:]
PARTITIONS, PAUSE, PATIENCE = 3, 0.05, 300
stopped = threading.Event()


def say(line):
    """Whole, although other sections speak at the same time."""
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def judge(name, sent, seen, stored):
    """`sent` and `stored`: by partition, in order; `seen`: a function, what the group has read so far."""
    wanted, deadline = {value for values in sent for value in values}, time.monotonic() + PATIENCE
    while not wanted <= seen():
        if time.monotonic() > deadline:
            raise AssertionError(f"the group has not seen {sorted(wanted - seen())[:10]} of {len(wanted)}")
        time.sleep(PAUSE)
    for partition, values in enumerate(sent):
        found = stored(partition, len(values))
        if found != values:
            wrong = next(i for i in range(len(values) + 1) if found[i:i + 1] != values[i:i + 1])
            raise AssertionError(f"partition {partition} differs from record {wrong} on: {found[wrong:wrong + 5]}, not {values[wrong:wrong + 5]}")
    say(f"ok {name} {len(wanted)} records")


def confluent(name, protocol="classic"):
    """librdkafka, the newest; with the protocol "consumer" the group's coordinator shares the work out."""
    from confluent_kafka import Consumer, Producer, TopicPartition
    from confluent_kafka.admin import AdminClient, NewTopic

    common = {"bootstrap.servers": ADDRESSES}
    admin = AdminClient(common)
    admin.create_topics([NewTopic(name, PARTITIONS)])[name].result(PATIENCE)
    sent, seen = [[] for _ in range(PARTITIONS)], set()
    producer = Producer({**common, "enable.idempotence": True, "compression.type": "zstd", "linger.ms": 5})

    def consume():
        settings = {"session.timeout.ms": 10000} if protocol == "classic" else {"group.protocol": protocol}
        consumer = Consumer({**common, "group.id": name, "auto.offset.reset": "earliest", **settings})
        consumer.subscribe([name])
        while not done.is_set():
            message = consumer.poll(0.2)
            if message is not None and message.error() is None:
                seen.add(int(message.value()))
        consumer.close()

    def stored(partition, count):
        reader = Consumer({**common, "group.id": f"{name}-judge", "enable.auto.commit": False, "isolation.level": "read_committed"})
        reader.assign([TopicPartition(name, partition, 0)])
        found, deadline = [], time.monotonic() + PATIENCE
        _, end = reader.get_watermark_offsets(TopicPartition(name, partition), timeout=PATIENCE)
        while len(found) < max(count, end) and time.monotonic() < deadline:
            message = reader.poll(1)
            if message is not None and message.error() is None:
                found.append(int(message.value()))
        reader.close()
        return found

    done, failed = threading.Event(), []
    consumers = [threading.Thread(target=consume) for _ in range(2)]
    consumers[0].start()
    for value in range(10**9):
        producer.produce(name, str(value), partition=value % PARTITIONS, on_delivery=lambda error, _: error and failed.append(error))
        sent[value % PARTITIONS].append(value)
        producer.poll(0)
        if value % 20 == 0:
            time.sleep(PAUSE)
        if value == 200:
            consumers[1].start()
        if value == 400:
            say(f"ready {name}")
        if value >= 400 and stopped.is_set():
            break
    left = producer.flush(PATIENCE)
    try:
        assert not left and not failed, f"{left} records are left, {len(failed)} failed: {failed[:3]}"
        judge(name, sent, lambda: set(seen), stored)
    finally:
        done.set()
        for consumer in consumers:
            consumer.join()


def kafka_python(name):
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
    from kafka.admin import NewTopic

    common = {"bootstrap_servers": ADDRESSES.split(","), "bootstrap_timeout_ms": PATIENCE * 1000}
    admin = KafkaAdminClient(**common)
    admin.create_topics([NewTopic(name, num_partitions=PARTITIONS, replication_factor=3)])
    admin.close()
    sent, seen = [[] for _ in range(PARTITIONS)], set()
    producer = KafkaProducer(**common, acks="all", enable_idempotence=True, compression_type="gzip", delivery_timeout_ms=PATIENCE * 1000)

    def consume():
        consumer = KafkaConsumer(name, **common, group_id=name, auto_offset_reset="earliest", session_timeout_ms=10000)
        while not done.is_set():
            for messages in consumer.poll(timeout_ms=200).values():
                seen.update(int(message.value) for message in messages)
        consumer.close()

    def stored(partition, count):
        reader, place = KafkaConsumer(**common, enable_auto_commit=False), TopicPartition(name, partition)
        reader.assign([place])
        reader.seek(place, 0)
        found, end, deadline = [], reader.end_offsets([place])[place], time.monotonic() + PATIENCE
        while len(found) < max(count, end) and time.monotonic() < deadline:
            for messages in reader.poll(timeout_ms=500).values():
                found += [int(message.value) for message in messages]
        reader.close()
        return found

    done, answers = threading.Event(), []
    consumers = [threading.Thread(target=consume) for _ in range(2)]
    consumers[0].start()
    for value in range(10**9):
        answers.append(producer.send(name, str(value).encode(), partition=value % PARTITIONS))
        sent[value % PARTITIONS].append(value)
        if value % 10 == 0:
            time.sleep(PAUSE)
        if value == 100:
            consumers[1].start()
        if value == 200:
            say(f"ready {name}")
        if value >= 200 and stopped.is_set():
            break
    try:
        producer.flush(PATIENCE)
        for answer in answers:
            answer.get(PATIENCE)
        judge(name, sent, lambda: set(seen), stored)
    finally:
        done.set()
        for consumer in consumers:
            consumer.join()


def transactions(name):
    """Numbers are moved from one topic to another in transactions, every third of which is given up at first: each arrives once."""
    from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
    from confluent_kafka.admin import AdminClient, NewTopic

    common, source, target = {"bootstrap.servers": ADDRESSES}, f"{name}-from", f"{name}-to"
    admin = AdminClient(common)
    for created in admin.create_topics([NewTopic(source, 1), NewTopic(target, 1)]).values():
        created.result(PATIENCE)
    count, first = 300, Producer({**common, "enable.idempotence": True})
    for value in range(count):
        first.produce(source, str(value), partition=0)
    assert first.flush(PATIENCE) == 0

    def mover():
        producer = Producer({**common, "transactional.id": name, "transaction.timeout.ms": 30000})
        producer.init_transactions(PATIENCE)
        consumer = Consumer({**common, "group.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                             "isolation.level": "read_committed"})
        consumer.assign([TopicPartition(source, 0)])
        positions = consumer.committed([TopicPartition(source, 0)], timeout=PATIENCE)
        consumer.assign([TopicPartition(source, 0, max(positions[0].offset, 0))])
        return producer, consumer, max(positions[0].offset, 0)

    producer, consumer, at = mover()
    rounds, deadline = 0, time.monotonic() + PATIENCE
    while at < count or not stopped.is_set():
        if at >= count:
            time.sleep(PAUSE)
            continue
        assert time.monotonic() < deadline, f"moved no more than {at}"
        if rounds == 3:
            say(f"ready {name}")
        rounds += 1
        try:
            messages = [message for message in consumer.consume(20, timeout=1) if message.error() is None]
            if not messages:
                continue
            producer.begin_transaction()
            for message in messages:
                producer.produce(target, message.value(), partition=0)
            producer.send_offsets_to_transaction([TopicPartition(source, 0, messages[-1].offset() + 1)], consumer.consumer_group_metadata())
            if rounds % 3 == 0:
                producer.abort_transaction(PATIENCE)
                consumer.seek(TopicPartition(source, 0, at))
                continue
            producer.commit_transaction(PATIENCE)
            at = messages[-1].offset() + 1
            deadline = time.monotonic() + PATIENCE
            time.sleep(PAUSE)
        except KafkaException as failure:
            print(f"{name}: {failure}", file=sys.stderr, flush=True)
            consumer.close()
            producer, consumer, at = mover()  # as after a crash: what was committed says where to go on
    consumer.close()
    reader = Consumer({**common, "group.id": f"{name}-judge", "isolation.level": "read_committed", "enable.partition.eof": True})
    reader.assign([TopicPartition(target, 0, 0)])
    found = []
    while True:
        message = reader.poll(PATIENCE)
        assert message is not None, "the topic does not end"
        if message.error() is not None:
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            break
        found.append(int(message.value()))
    reader.close()
    assert found == list(range(count)), f"{len(found)} arrived; missing: {sorted(set(range(count)) - set(found))}"
    say(f"ok {name} {count} records")


def run(name):
    try:
        {"confluent": confluent, "kafka_python": kafka_python, "transactions": transactions,
         "consumer_protocol": lambda name: confluent(name, "consumer")}[name.partition("-")[0]](name)
    except BaseException as failure:
        traceback.print_exc()
        say(f"FAILED {name} {type(failure).__name__}: {failure}")


threads = [threading.Thread(target=run, args=(name,)) for name in SECTIONS]
for thread in threads:
    thread.start()
sys.stdin.read()
stopped.set()
faulthandler.dump_traceback_later(PATIENCE)  # a call that hangs in librdkafka raises nothing
for thread in threads:
    thread.join()
