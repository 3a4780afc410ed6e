"""Single Redis commands to the keyspaces of a demo, each on a connection of its own."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "judge"))

from clients import NotApplied, Redis, Unknown
from demo_cluster import claim, wait_for

CART, MAIN, LOCK, LWW = 0, 1, 2, 5
NAMES = ("n1", "n2", "n3")


def attempt(demo, name, database, *words):
    """(reply, None), or (None, the error)."""
    connection = Redis(demo.nodes[name]["address"], database)
    try:
        return connection.call(*words), None
    except (NotApplied, Unknown) as error:
        return None, error
    finally:
        connection.close()


def done(demo, name, database, *words):
    """The reply, once there is one that is no error."""
    answers = []

    def answered():
        answers.append(attempt(demo, name, database, *words))
        return answers[-1][1] is None

    wait_for(f"{' '.join(map(str, words[:2]))} at {name}", answered, evidence=lambda: answers[-1])
    return answers[-1][0]


def serves(demo, databases=(CART, MAIN, LOCK)):
    for name in demo.nodes:
        for database in databases:
            done(demo, name, database, "SET", f"up/{name}", 1)


def pid(demo, name):
    return next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == name)


def all_live(demo, after):
    dead = [name for name in demo.nodes if demo.process_gone(name)]
    claim(not dead, f"every node lives after {after}", dead)
