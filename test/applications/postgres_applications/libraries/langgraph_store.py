"""LangGraph's store and checkpointer write at one node and read at the others. usage: langgraph_store.py URL..."""

import sys

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.postgres import PostgresSaver
from langgraph.store.postgres import PostgresStore

TTL = {"default_ttl": 60, "refresh_on_read": True}
EXPIRY = "SELECT expires_at FROM store WHERE prefix = 'users.ann' AND key = 'note 3'"


def use_store(urls):
    with PostgresStore.from_conn_string(urls[0], ttl=TTL) as store:
        store.setup()
        store.setup()
        for user in ("ann", "bob"):
            for n in range(10):
                store.put(("users", user), f"note {n}", {"n": n, "even": n % 2 == 0})
        store.put(("users", "ann"), "note 3", {"n": 33, "even": False})
        store.put(("cache",), "expired", {}, ttl=-1)
        store.delete(("users", "bob"), "note 0")
        assert store.sweep_ttl() == 1
    for url in urls[1:]:
        with PostgresStore.from_conn_string(url, ttl=TTL) as store:
            before = store.conn.execute(EXPIRY).fetchone()["expires_at"]
            assert store.get(("users", "ann"), "note 3").value["n"] == 33
            assert store.conn.execute(EXPIRY).fetchone()["expires_at"] > before, "a read refreshes the TTL"
            assert store.get(("users", "bob"), "note 0") is None
            assert len(store.search(("users",), filter={"even": True}, limit=50)) == 9
            assert len(store.search(("users", "bob"), limit=4, offset=7)) == 2
            assert store.list_namespaces(prefix=("users",)) == [("users", "ann"), ("users", "bob")]
            assert store.list_namespaces(max_depth=1) == [("users",)]
            assert store.list_namespaces(suffix=("bob",)) == [("users", "bob")]


def use_checkpoints(urls):
    thread = {"configurable": {"thread_id": "1", "checkpoint_ns": ""}}
    with PostgresSaver.from_conn_string(urls[0]) as saver:
        saver.setup()
        checkpoint = {**empty_checkpoint(), "channel_values": {"messages": ["hello"]}, "channel_versions": {"messages": "1"}}
        saved = saver.put(thread, checkpoint, {"step": 1}, {"messages": "1"})
        saver.put_writes(saved, [("messages", "again")], "task")
    with PostgresSaver.from_conn_string(urls[-1]) as saver:
        found = saver.get_tuple(thread)
        assert found.checkpoint["channel_values"] == {"messages": ["hello"]}, found
        assert found.pending_writes == [("task", "messages", "again")], found


use_store(sys.argv[1:])
use_checkpoints(sys.argv[1:])
print("ok")
