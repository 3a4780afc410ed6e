"""MLflow migrates its backend store, tracks runs at all nodes, searches them and registers a model. usage: tracking.py FOLDER URL..."""

import os
import sys

from mlflow import MlflowClient

RUNS = 9
os.makedirs(sys.argv[1])
os.chdir(sys.argv[1])  # it creates folders where it runs
clients = [MlflowClient(tracking_uri=url, registry_uri=url) for url in sys.argv[2:]]
first, last = clients[0], clients[-1]

experiment = first.create_experiment("tuning", artifact_location=sys.argv[1], tags={"team": "search"})
for n in range(RUNS):
    client = clients[n % len(clients)]
    run = client.create_run(experiment, run_name=f"run {n}").info.run_id
    client.log_param(run, "optimizer", "adam" if n % 2 else "sgd")
    for step in range(3):
        client.log_metric(run, "loss", 1 / (1 + n + step), step=step)
    client.set_terminated(run)

found = last.search_runs([experiment], "params.optimizer = 'adam' and metrics.loss < 0.2", order_by=["metrics.loss ASC"])
assert [one.info.run_name for one in found] == ["run 7", "run 5", "run 3"], found
best = found[0].info.run_id
assert [metric.step for metric in first.get_metric_history(best, "loss")] == [0, 1, 2]
last.delete_run(found[1].info.run_id)
assert len(first.search_runs([experiment])) == RUNS - 1
assert [one.name for one in last.search_experiments(filter_string="tags.team = 'search'")] == ["tuning"]

first.create_registered_model("ranker")
for client in clients:
    version = client.create_model_version("ranker", f"runs:/{best}/model", best).version
first.set_registered_model_alias("ranker", "champion", version)
assert int(last.get_model_version_by_alias("ranker", "champion").version) == len(clients)
first.rename_registered_model("ranker", "ranking")
assert len(last.search_model_versions("name = 'ranking'")) == len(clients)
print("ok")
