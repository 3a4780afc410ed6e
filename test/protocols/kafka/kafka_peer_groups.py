"""The part of kafka_peer.py that draws the requests of consumer groups, their offsets and their administration.

A group has at most one member, so that no request waits for a rebalance."""

import time

from claims import wait_for

TOPIC, KEPT, PARTITIONS, GROUPS, STEPS = "consumed", 2, 3, 60, 25
# A member must not expire during the test, however slow the machine is.
SESSION_MS = 1_800_000


def partition_errors(response):
    return sorted((topic["name"], one["partition_index"], one["error_code"]) for topic in response["topics"] for one in topic["partitions"])


class Group:
    """Each request returns whether both brokers gave the same response, without which they may differ from then on."""

    def __init__(self, peers, name):
        self.peers, self.draw, self.name = peers, peers.draw, name
        self.members, self.generations, self.history = {}, {}, []

    def same(self, kind, request, ask):
        self.history.append((kind, request))
        response = self.peers.same(kind, f"{self.name}: ... {self.history[-4:]}", ask)
        self.history[-1] += (response and response[0],)
        return response

    def identity(self):
        """A description of who sends a request, and the member ID and generation that it has at a broker."""
        who = self.draw.choice(["member"] * 6 + ["stale", "stranger", "nobody", "nobody"])

        def at(broker):
            member, generation = self.members.get(broker, ""), self.generations.get(broker, -1)
            others = {"stale": (member, generation + 5), "stranger": ("stranger", generation), "nobody": ("", -1)}
            return others.get(who, (member, generation))

        return who, at

    def begin(self):
        """Gives the group an offset that stays. Without one, Coterie forgets it with its last member, and Kafka some minutes later."""
        topics = [{"name": TOPIC, "partitions": [{"partition_index": KEPT, "committed_offset": 1}]}]
        return self.same(
            "OffsetCommit", "kept", lambda broker: partition_errors(broker.ask("OffsetCommit", group_id=self.name, topics=topics))
        )

    def join(self):
        choices = [None] * 8 + ["session", "stranger", "no protocols", "no type"] + ["other type"] * bool(self.members)
        fault = self.draw.choice(choices)
        version = self.draw.randint(2, 9)

        def joined(broker):
            request = {
                "group_id": self.name,
                "session_timeout_ms": 1 if fault == "session" else SESSION_MS,
                "rebalance_timeout_ms": SESSION_MS,
                "member_id": "stranger" if fault == "stranger" else self.members.get(broker, ""),
                "protocol_type": {"no type": "", "other type": "other"}.get(fault, "test"),
                "protocols": [] if fault == "no protocols" else [{"name": "range", "metadata": b"wishes"}],
            }
            response = broker.ask("JoinGroup", version, **request)
            first = response["error_code"]
            if first == "MEMBER_ID_REQUIRED":
                response = broker.ask("JoinGroup", version, **request | {"member_id": response["member_id"]})
            if response["error_code"] != "NONE":
                return response["error_code"], first
            self.members[broker], self.generations[broker] = response["member_id"], response["generation_id"]
            leads = response["leader"] == response["member_id"]
            return "NONE", first, leads, response["protocol_name"], [one["metadata"] for one in response["members"]]

        return self.same("JoinGroup", (fault, version), joined)

    def sync(self):
        (who, at), version = self.identity(), self.draw.randint(0, 5)

        def synced(broker):
            member, generation = at(broker)
            plan = {"assignments": [{"member_id": member, "assignment": b"plan"}], "protocol_type": "test", "protocol_name": "range"}
            response = broker.ask("SyncGroup", version, group_id=self.name, member_id=member, generation_id=generation, **plan)
            return response["error_code"], response["assignment"]

        return self.same("SyncGroup", (who, version), synced)

    def heartbeat(self):
        who, at = self.identity()

        def beaten(broker):
            member, generation = at(broker)
            return [broker.ask("Heartbeat", group_id=self.name, member_id=member, generation_id=generation)["error_code"]]

        return self.same("Heartbeat", who, beaten)

    def leave(self):
        (who, at), version = self.identity(), self.draw.randint(0, 5)

        def left(broker):
            member = at(broker)[0]
            response = broker.ask("LeaveGroup", version, group_id=self.name, member_id=member, members=[{"member_id": member}])
            if member == self.members.get(broker):
                del self.members[broker], self.generations[broker]
            return response["error_code"], [one["error_code"] for one in response.get("members", [])]

        return self.same("LeaveGroup", (who, version), left)

    def place(self):
        return self.draw.choice([TOPIC] * 8 + ["absent"]), self.draw.choice([0, 1] * 4 + [PARTITIONS])

    def commit(self):
        (who, at), (topic, number), version = self.identity(), self.place(), self.draw.randint(2, 9)
        metadata, offset = self.draw.choice([None, "", "note", "m" * 4096, "m" * 4097]), self.draw.choice([0, 7, 1 << 40, -1])
        if offset < 0:
            metadata = None  # Coterie removes the offset, and its metadata with it
        partition = {"partition_index": number, "committed_offset": offset, "committed_metadata": metadata}

        def committed(broker):
            member, generation = at(broker)
            topics = [{"name": topic, "partitions": [partition]}]
            response = broker.ask(
                "OffsetCommit", version, group_id=self.name, member_id=member, generation_id_or_member_epoch=generation, topics=topics
            )
            error = partition_errors(response)[0][2]
            # Without members, Coterie cannot tell a group that has only offsets from none. Both errors make a client join again.
            return ["UNKNOWN_MEMBER_ID" if error == "ILLEGAL_GENERATION" and not self.members else error]

        return self.same("OffsetCommit", (who, topic, number, metadata and len(metadata), version), committed)

    def fetch_offsets(self):
        topic, number = self.place()
        topics, version = self.draw.choice([None, [{"name": topic, "partition_indexes": [number]}]]), self.draw.randint(2, 9)

        def fetched(broker):
            response = broker.ask(
                "OffsetFetch", version, group_id=self.name, topics=topics, groups=[{"group_id": self.name, "topics": topics}]
            )
            response = response["groups"][0] if version >= 8 else response
            fields = ("partition_index", "committed_offset", "metadata", "error_code")
            found = [(each["name"], *(one[field] for field in fields)) for each in response["topics"] for one in each["partitions"]]
            return response["error_code"], sorted((one for one in found if topics or one[2] >= 0), key=str)

        return self.same("OffsetFetch", (topics, version), fetched)

    def delete_offset(self):
        topic, number = self.place()

        def deleted(broker):
            response = broker.ask("OffsetDelete", group_id=self.name, topics=[{"name": topic, "partitions": [{"partition_index": number}]}])
            return response["error_code"], partition_errors(response)

        return self.same("OffsetDelete", (topic, number), deleted)

    def describe(self):
        version = self.draw.randint(0, 6)

        def described(broker):
            group = broker.ask("DescribeGroups", version, groups=[self.name])["groups"][0]
            members = [(one["client_id"], one["member_metadata"], one["member_assignment"]) for one in group["members"]]
            return group["error_code"], group["group_state"], group["protocol_type"], group["protocol_data"], members

        return self.same("DescribeGroups", version, described)

    def list_groups(self):
        states = self.draw.sample(["Empty", "Stable", "CompletingRebalance", "stable", "Other"], self.draw.randint(0, 2))

        def listed(broker):
            response = broker.ask("ListGroups", states_filter=states)
            return response["error_code"], [one for one in response["groups"] if one["group_id"] == self.name]

        # Kafka lists a change only once it is committed. If they go on differing, the comparison reports it.
        until = time.monotonic() + 10
        while listed(self.peers.brokers[0]) != listed(self.peers.brokers[1]) and time.monotonic() < until:
            time.sleep(0.02)
        return self.same("ListGroups", states, listed)

    def delete(self):
        return self.same(
            "DeleteGroups", "", lambda broker: [broker.ask("DeleteGroups", groups_names=[self.name])["results"][0]["error_code"]]
        )


def groups_are_the_same(peers):
    for broker in peers.brokers:
        broker.create(TOPIC, partitions=PARTITIONS)
        broker.leader(TOPIC)

        def coordinates(broker=broker):
            broker.ask("FindCoordinator", coordinator_keys=["any"])  # Kafka creates its topic at this request
            return broker.ask("OffsetFetch", 7, group_id="any")["error_code"] == "NONE"

        wait_for("the broker coordinates groups", coordinates)
    for number in range(GROUPS):
        group = Group(peers, f"group-{number}")
        steps = [group.join, group.sync, group.commit, group.fetch_offsets] * 3 + [group.describe, group.list_groups] * 2
        steps += [group.heartbeat, group.leave, group.delete_offset]
        # Kafka also keeps a group that only refused requests have named, so none of those comes before the first offset.
        absent = [group.describe, group.heartbeat, group.sync, group.leave, group.fetch_offsets, group.delete_offset, group.delete]
        drawn = [peers.draw.choice(absent), group.begin, *peers.draw.choices(steps, k=STEPS)]
        all(step() for step in (*drawn, group.delete, group.describe))
    peers.verdict()
