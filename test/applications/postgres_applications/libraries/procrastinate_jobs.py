"""Procrastinate installs its schema, and workers on all nodes run each job once. usage: procrastinate_jobs.py URL..."""

import asyncio
import collections
import sys

import procrastinate

JOBS, LOCKED = 60, 8
runs = collections.Counter()
in_order = []
blueprint = procrastinate.Blueprint()


@blueprint.task(name="count")
async def count(n):
    runs[n] += 1


@blueprint.task(name="flaky", retry=3)
async def flaky():
    runs["flaky"] += 1
    if runs["flaky"] < 3:
        raise RuntimeError("not yet")


@blueprint.task(name="ordered", lock="one at a time")
async def ordered(n):
    in_order.append(n)


async def defer(app):
    """Returns the number of jobs that are to succeed."""
    await app.tasks["test:count"].batch_defer_async(*({"n": n} for n in range(JOBS)))
    await app.tasks["test:flaky"].defer_async()
    for n in range(LOCKED):
        await app.tasks["test:ordered"].defer_async(n=n)
    once = app.tasks["test:count"].configure(queueing_lock="once", schedule_in={"days": 1})
    later = await once.defer_async(n="later")
    try:
        await once.defer_async(n="later")
        raise AssertionError("a queueing lock lets a second job in")
    except procrastinate.exceptions.AlreadyEnqueued:
        pass
    assert await app.job_manager.cancel_job_by_id_async(later)
    return JOBS + 1 + LOCKED


async def main(urls):
    first = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=urls[0]))
    first.add_tasks_from(blueprint, namespace="test")
    apps = [first]
    for url in urls[1:]:
        apps.append(procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=url)))
        apps[-1].tasks = first.tasks
    for app in apps:
        await app.open_async()
    await first.schema_manager.apply_schema_async()
    workers = [asyncio.create_task(app.run_worker_async(concurrency=2, install_signal_handlers=False, fetch_job_polling_interval=1))
               for app in apps]
    wanted = await defer(first)
    while len(list(await first.job_manager.list_jobs_async(status="succeeded"))) < wanted:
        for worker in workers:
            assert not worker.done(), f"a worker has ended: {worker.exception()!r}"
        await asyncio.sleep(0.3)
    for worker in workers:
        worker.cancel()
    await asyncio.gather(*workers, return_exceptions=True)
    assert runs == {**dict.fromkeys(range(JOBS), 1), "flaky": 3}, runs
    assert in_order == list(range(LOCKED)), in_order
    [queue] = await first.job_manager.list_queues_async()
    assert (queue["succeeded"], queue["cancelled"]) == (wanted, 1), queue
    events = await first.connector.execute_query_all_async("SELECT type::text, count(*) FROM procrastinate_events GROUP BY 1")
    events = {row["type"]: row["count"] for row in events}
    assert (events["deferred"], events["started"], events["succeeded"]) == (wanted + 1, wanted + 2, wanted), events
    await first.job_manager.delete_old_jobs(nb_hours=0)
    assert [job.status for job in await first.job_manager.list_jobs_async()] == ["cancelled"]
    for app in apps:
        await app.close_async()


asyncio.run(main(sys.argv[1:]))
print("ok")
