"""Prefect runs flows with tasks against a server of its own, and reads the runs back. The environment names the database."""

import time

from prefect import flow, get_client, task
from prefect.client.schemas.filters import FlowFilter, FlowRunFilter, TaskRunFilter

attempts = []


@task
def square(number):
    return number * number


@task(retries=1)
def total(numbers):
    attempts.append(numbers)
    if len(attempts) == 1:
        raise RuntimeError("the first attempt fails")
    return sum(numbers)


@flow(flow_run_name="squares up to {count}")
def squares(count):
    return total([square(number) for number in range(1, count + 1)])


@flow
def broken():
    raise RuntimeError("this flow fails")


assert squares(4) == 30
assert broken(return_state=True).is_failed()

with get_client(sync_client=True) as client:
    runs = client.read_flow_runs()
    assert sorted(run.state_name for run in runs) == ["Completed", "Failed"], runs
    # A search by name uses the trigram index.
    [found] = client.read_flow_runs(flow_run_filter=FlowRunFilter(name={"like_": "UP TO"}))
    assert (found.name, found.parameters) == ("squares up to 4", {"count": 4}), found
    assert [state.name for state in client.read_flow_run_states(found.id)] == ["Pending", "Running", "Completed"]
    assert [one.name for one in client.read_flows(flow_filter=FlowFilter(name={"like_": "roke"}))] == ["broken"]
    # The server records task runs from their events, in the background.
    completed = TaskRunFilter(state={"type": {"any_": ["COMPLETED"]}})
    deadline = time.monotonic() + 300
    while len(tasks := client.read_task_runs(task_run_filter=completed)) < 5:
        assert time.monotonic() < deadline, tasks
        time.sleep(0.5)
    assert sorted(one.run_count for one in tasks) == [1, 1, 1, 1, 2], tasks
    assert {one.flow_run_id for one in tasks} == {found.id}, tasks
    client.delete_flow_run(found.id)
    assert len(client.read_flow_runs()) == 1
print("ok")
