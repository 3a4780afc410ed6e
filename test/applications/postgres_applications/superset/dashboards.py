"""Through Superset's REST API: connects a database, builds a chart and a dashboard, and runs a query. usage: dashboards.py URL"""

import json
import sys

import psycopg2
from superset.app import create_app

url = sys.argv[1]
with psycopg2.connect(url) as connection:
    connection.cursor().execute("CREATE TABLE sale (id serial PRIMARY KEY, shop text, amount numeric, at timestamp DEFAULT now());"
                                "INSERT INTO sale (shop, amount) SELECT 'shop ' || n % 3, n FROM generate_series(1, 30) n")
client = create_app().test_client()
headers = {}


def call(method, path, **body):
    response = client.open(f"/api/v1/{path}", method=method, json=body or None, headers=headers)
    assert response.status_code in (200, 201), (path, response.status_code, response.text[:2000])
    return response.json


token = call("POST", "security/login", username="admin", password="admin", provider="db")["access_token"]
headers["Authorization"] = f"Bearer {token}"
database = call("POST", "database/", database_name="shop", sqlalchemy_uri=url)["id"]
dataset = call("POST", "dataset/", database=database, schema="public", table_name="sale")["id"]
columns = call("GET", f"dataset/{dataset}")["result"]["columns"]
assert sorted(column["column_name"] for column in columns) == ["amount", "at", "id", "shop"], columns

dashboard = call("POST", "dashboard/", dashboard_title="Sales")["id"]
call("POST", "chart/", slice_name="By shop", viz_type="table", datasource_id=dataset, datasource_type="table", dashboards=[dashboard],
     params=json.dumps({"groupby": ["shop"]}))
assert [chart["slice_name"] for chart in call("GET", f"dashboard/{dashboard}/charts")["result"]] == ["By shop"]
total = {"expressionType": "SIMPLE", "aggregate": "SUM", "column": {"column_name": "amount"}, "label": "total"}
data = call("POST", "chart/data", datasource={"id": dataset, "type": "table"},
            queries=[{"columns": ["shop"], "metrics": [total], "orderby": [[total, False]]}])["result"][0]["data"]
assert [(row["shop"], row["total"]) for row in data] == [("shop 0", 165), ("shop 2", 155), ("shop 1", 145)], data

result = call("POST", "sqllab/execute/", database_id=database, schema="public", sql="SELECT count(*) AS n FROM sale")
assert result["data"] == [{"n": 30}], result
call("DELETE", f"dashboard/{dashboard}")
assert call("GET", "dashboard/")["count"] == 0
print("ok")
