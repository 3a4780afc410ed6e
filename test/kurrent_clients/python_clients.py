"""KurrentDB's Python client at work. usage: python_clients.py HOST... SECTION...

Each section works until standard input ends, prints "ready SECTION" once all is under way, then "ok SECTION what" or "FAILED SECTION why"."""

import json
import sys
import threading
import time
import traceback

from kurrentdbclient import KurrentDBClient, NewEvent, StreamState
from kurrentdbclient.exceptions import AlreadyExistsError, KurrentDBClientError, NotFoundError, StreamIsDeletedError, WrongCurrentVersionError

NAMES = ("appends", "shared", "pinned")
HOSTS, SECTIONS = [word for word in sys.argv[1:] if word not in NAMES], [word for word in sys.argv[1:] if word in NAMES]
URI = f"kurrentdb://{','.join(f'{host}:2113' for host in HOSTS)}?tls=false&maxDiscoverAttempts=50&gossipTimeout=3"
PATIENCE = 300
stopped = threading.Event()


def say(*words):
    """A whole line at once: other sections speak at the same time."""
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def firmly(call):
    """What it answers; again as long as a node or a leader is missing: what was appended before is known by its id."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return call()
        except AlreadyExistsError:  # a subscription, made by a call whose answer was lost
            return None
        except (WrongCurrentVersionError, NotFoundError, StreamIsDeletedError):
            raise
        except KurrentDBClientError as failure:
            print(f"again after {type(failure).__name__}: {failure}", file=sys.stderr, flush=True)
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def refuses(kind, call):
    try:
        call()
    except kind:
        return
    raise AssertionError(f"no {kind.__name__}")


def wait_for(what, condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.05)


def event(kind, number):
    return NewEvent(type=kind, data=json.dumps({"number": number}).encode(), metadata=b'{"$correlationId": "%d"}' % (number % 3))


def semantics(client, name):
    """What an application may rely on, in short."""
    stream, first, second = f"{name}x-1", event("Made", 1), event("Made", 2)
    refuses(NotFoundError, lambda: client.get_stream(stream))
    position = client.append_to_stream(stream, current_version=StreamState.NO_STREAM, events=first)
    assert client.append_to_stream(stream, current_version=StreamState.NO_STREAM, events=first) == position, "sent again it is the same"
    refuses(WrongCurrentVersionError, lambda: client.append_to_stream(stream, current_version=5, events=[second]))
    client.append_to_stream(stream, current_version=0, events=[second])
    assert [one.id for one in client.get_stream(stream, backwards=True)] == [second.id, first.id]
    linked = client.get_stream(f"$ce-{name}x", resolve_links=True)
    assert [(one.id, one.link.stream_position) for one in linked] == [(first.id, 0), (second.id, 1)], linked
    client.set_stream_metadata(stream, metadata={"$maxCount": 1})
    assert [one.id for one in client.get_stream(stream)] == [second.id], "one is kept"
    client.delete_stream(stream, current_version=1)
    refuses(NotFoundError, lambda: client.get_stream(stream))
    client.append_to_stream(stream, current_version=StreamState.NO_STREAM, events=event("Made", 3))
    assert client.get_current_version(stream) == 2, "revisions go on"
    client.tombstone_stream(stream, current_version=StreamState.ANY)
    refuses(StreamIsDeletedError, lambda: client.append_to_stream(stream, current_version=StreamState.ANY, events=[event("Made", 4)]))


def appends(name):
    """Three aggregates grow, each change resting on the one before; a subscription hears of each change once, in order."""
    client = KurrentDBClient(URI)
    firmly(lambda: client.append_to_stream(f"{name}0-0", current_version=StreamState.ANY, events=[event("Begun", 0)]))
    semantics(client, name)
    streams, heard, done = {f"{name}-{i}": [] for i in range(3)}, [], threading.Event()

    def follow():
        position = None
        while not done.is_set():
            try:
                own = KurrentDBClient(URI)  # ends its subscriptions when nobody holds it
                subscription = own.subscribe_to_all(commit_position=position, filter_include=[f"{name}-.*"], filter_by_stream_name=True, timeout=20)
                for one in subscription:
                    heard.append(one.id)
                    position = one.commit_position
                    if done.is_set():
                        return
            except KurrentDBClientError as failure:
                print(f"follows again after {type(failure).__name__}", file=sys.stderr, flush=True)
                time.sleep(0.1)

    follower = threading.Thread(target=follow, daemon=True)
    follower.start()
    for number in range(10**9):
        stream = f"{name}-{number % 3}"
        change, known = event("Changed", number), streams[stream]
        firmly(lambda: client.append_to_stream(stream, current_version=len(known) - 1 if known else StreamState.NO_STREAM, events=change))
        known.append(change.id)
        if number == 100:
            say("ready", name)
        if number >= 100 and stopped.is_set():
            break
        time.sleep(0.01)
    for stream, known in streams.items():
        found = [one.id for one in firmly(lambda: client.get_stream(stream))]
        assert found == known, f"{stream} has {len(found)} events, not {len(known)}"
    all_ids = sum(map(len, streams.values()))
    wait_for(f"heard {len(heard)} of {all_ids}", lambda: len(heard) >= all_ids)
    done.set()
    assert len(heard) == len(set(heard)) == all_ids, "each is heard of once"
    for known in streams.values():
        assert [one for one in heard if one in set(known)] == known, "in order"
    say(f"ok {name} {all_ids} events")


def shared(name):
    """Two consumers share a stream; some events are tried again, some are parked and replayed. In the end each was done."""
    client, done, parked, lock = KurrentDBClient(URI), set(), set(), threading.Lock()
    firmly(lambda: client.create_subscription_to_stream(name, f"{name}-0", message_timeout=3, max_retry_count=50, consumer_strategy="RoundRobin"))

    def consume():
        while not over.is_set():
            try:
                own = KurrentDBClient(URI)
                with own.read_subscription_to_stream(name, f"{name}-0", timeout=20) as subscription:
                    for one in subscription:
                        number = json.loads(one.data)["number"]
                        with lock:
                            parks = number % 20 == 7 and number not in parked
                            retries = number % 10 == 3 and one.retry_count == 0
                            if parks:
                                parked.add(number)
                        if parks:
                            subscription.nack(one, "park")
                        elif retries:
                            subscription.nack(one, "retry")
                        else:
                            subscription.ack(one)
                            done.add(number)
                        if over.is_set():
                            break
            except KurrentDBClientError as failure:
                print(f"consumes again after {type(failure).__name__}", file=sys.stderr, flush=True)
                time.sleep(0.1)

    over = threading.Event()
    consumers = [threading.Thread(target=consume, daemon=True) for _ in range(2)]
    for consumer in consumers:
        consumer.start()
    for number in range(10**9):
        firmly(lambda: client.append_to_stream(f"{name}-0", current_version=StreamState.ANY, events=[event("Task", number)]))
        if number == 60:
            say("ready", name)
        if number >= 60 and stopped.is_set():
            break
        time.sleep(0.02)
    expected = set(range(number + 1))
    wait_for(f"{len(expected - done - parked)} are not done", lambda: expected <= done | parked)
    deadline = time.monotonic() + PATIENCE
    while not expected <= done:
        assert time.monotonic() < deadline, f"parked for ever: {sorted(expected - done)[:10]}"
        firmly(lambda: client.replay_parked_events(name, f"{name}-0"))
        time.sleep(0.5)
    over.set()
    assert parked, "some were parked"
    say(f"ok {name} {len(expected)} events, {len(parked)} of them parked")


def pinned(name):
    """Three consumers share a category: none is given an event before those that precede it in its stream are done."""
    client, done, early, over = KurrentDBClient(URI), {}, [], threading.Event()
    firmly(lambda: client.create_subscription_to_stream(name, f"$ce-{name}", message_timeout=5, max_retry_count=50, resolve_links=True,
                                                        consumer_strategy="Pinned"))

    def consume():
        while not over.is_set():
            try:
                own = KurrentDBClient(URI)
                with own.read_subscription_to_stream(name, f"$ce-{name}", timeout=20, event_buffer_size=3) as subscription:
                    for one in subscription:
                        time.sleep(0.005 * (one.stream_position % 3))
                        if one.stream_position > done.get(one.stream_name, 0):
                            early.append((one.stream_name, one.stream_position))
                        done[one.stream_name] = max(done.get(one.stream_name, 0), one.stream_position + 1)
                        subscription.ack(one)
            except KurrentDBClientError:
                time.sleep(0.1)

    for _ in range(3):
        threading.Thread(target=consume, daemon=True).start()
    for number in range(10**9):
        events = [event("Step", number) for _ in range(4)]
        firmly(lambda: client.append_to_stream(f"{name}-{number % 5}", current_version=StreamState.ANY, events=events))
        if number == 20:
            say("ready", name)
        if number >= 20 and stopped.is_set():
            break
        time.sleep(0.1)
    wait_for("some are not done", lambda: sum(list(done.values())) == 4 * (number + 1))
    over.set()
    assert not early, early[:10]
    say(f"ok {name} {4 * (number + 1)} events in their order")


def run(name):
    try:
        {"appends": appends, "shared": shared, "pinned": pinned}[name](name)
    except BaseException as failure:
        traceback.print_exc()
        say(f"FAILED {name} {type(failure).__name__}: {failure}")


threads = [threading.Thread(target=run, args=(name,)) for name in SECTIONS]
for thread in threads:
    thread.start()
sys.stdin.read()
stopped.set()
for thread in threads:
    thread.join()
sys.stdout.flush()
__import__("os")._exit(0)  # subscriptions that wait are nobody's by now
