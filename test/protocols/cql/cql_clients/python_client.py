"""Usage: python_client.py HOST SECTION. Counts with lightweight transactions until its standard input ends."""

import sys
import threading
import time

from cassandra import ConsistencyLevel, DriverException, OperationTimedOut
from cassandra.cluster import Cluster, NoHostAvailable
from cassandra.connection import ConnectionException
from cassandra.policies import FallthroughRetryPolicy
from cassandra.protocol import ErrorMessage
from cassandra.query import SimpleStatement

host, section = sys.argv[1:]
with Cluster([host], connect_timeout=60, control_connection_timeout=60) as cluster:
    session = cluster.connect("drivers")
    session.default_timeout = 60
    session.execute("CREATE TABLE python (k int PRIMARY KEY, n int)")
    session.execute("INSERT INTO python (k, n) VALUES (0, 0) IF NOT EXISTS")
    step = session.prepare("UPDATE python SET n = ? WHERE k = 0 IF n = ?")
    # By default the driver repeats a request whose connection broke, and hides that its outcome was unknown.
    step.retry_policy = FallthroughRetryPolicy()
    waiting = threading.Thread(target=sys.stdin.read)
    waiting.start()
    n, unknown, lost = 0, False, 0
    while waiting.is_alive() or unknown:
        try:
            row = session.execute(step, (n + 1, n)).one()
            lost += not (row.applied or (unknown and row.n == n + 1))
            n, unknown = n + 1, False
            if n == 20:
                print("ready", section, flush=True)
        except (ConnectionException, DriverException, ErrorMessage, OperationTimedOut, NoHostAvailable) as error:
            print(error, file=sys.stderr)
            unknown = True
        time.sleep(0.01)
    last = session.execute(SimpleStatement("SELECT n FROM python WHERE k = 0", consistency_level=ConsistencyLevel.SERIAL)).one().n
    print("ok" if (last, lost) == (n, 0) else "FAILED", section, f"counted to {last} of {n}; {lost} steps were lost")
