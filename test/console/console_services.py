"""The console's pages for Consul's keys, mesh policies and proxies, and consumer groups. e2e_console.py runs these."""

import base64
import json
from urllib.parse import quote

from console.console_support import ADMIN, HTML, PASSWORD, post
from demo_cluster import NETWORK, claim, wait_for
from protocols.kafka.kafka_wire import Broker
from protocols.mesh.mesh_support import at, consul, proxy, register, send

ODD_KEY = f"app/{HTML} 100%+?#"


def confirm(page, button):
    page.click(button)
    page.browser.switch_to.alert.accept()


def refused(page, *requests):
    for request in requests:
        response = page.send(*request.split())
        claim(response.status == 403, f"{request} is refused", response)


def stored(key):
    response = consul(f"kv/{quote(key)}")
    return response.status == 200 and (base64.b64decode(response.body[0]["Value"]).decode(), response.body[0]["Flags"])


def consul_keys_are_listed_in_pages(_):
    names = [f"many/{i:04}" + "/inner" * (i % 2) for i in range(1100)] + ["many/0001/other", "manz", "secret/key"]
    for first in range(0, len(names), 128):
        operations = [{"KV": {"Verb": "set", "Key": name, "Value": "eA=="}} for name in names[first : first + 128]]
        claim(consul("txn", "PUT", operations).status == 200, "keys are written")
    listed, start, pages = [], "", 0
    while start is not None:
        page = send(ADMIN, f"/mesh/keys?prefix=many/&from={start}").body
        listed, start, pages = listed + page["folders"] + [one["key"] for one in page["keys"]], page["next"], pages + 1
    claim(sorted(listed) == [f"many/{i:04}" + "/" * (i % 2) for i in range(1100)] and pages == 6, "each name is listed once", pages)
    for path, body, status in (("k", "", 400), ("k?cas=0&flags=x", "", 400), ("k?cas=0", "x" * ((512 << 10) + 1), 413)):
        response = send(ADMIN, f"/mesh/keys/{path}", "POST", body)
        claim(response.status == status and not stored("k"), f"{path} is refused", response)


def consul_keys_are_edited(page):
    consul(f"kv/{quote(ODD_KEY)}?flags={2**63 + 1}", "PUT", HTML)
    consul("kv/app/binary", "PUT", b"\xff\x00")
    session = consul("session/create", "PUT", {}).body["ID"]
    consul(f"kv/app/leader?acquire={session}", "PUT", HTML)
    page.open("consul")
    for link in ("app/", "binary"):
        page.click(link)
    page.shows("/wA=", "leader 27 B locked")
    page.click(ODD_KEY.removeprefix("app/"))
    page.check("consul", ODD_KEY, str(2**63 + 1))
    claim(page.evaluate("document.querySelector('textarea').value") == HTML, "the value is in the editor")
    page.fill(value="é\nsecond line")
    page.click("Save")
    wait_for("the value is saved with its flags", lambda: stored(ODD_KEY) == ("é\nsecond line", 2**63 + 1))
    page.shows("14 B", "Modify index")
    consul(f"kv/{quote(ODD_KEY)}", "PUT", "concurrent")
    page.click("Save")
    page.shows("another client has changed the key")
    claim(stored(ODD_KEY) == ("concurrent", 0), "a concurrent write is not overwritten")
    page.browser.refresh()
    confirm(page, "Delete")
    page.shows("New key")
    claim(not stored(ODD_KEY), "the key is deleted")
    page.fill(key="app/leader", value="new")
    page.click("Create")
    page.shows("The key exists.")
    page.fill(key="app/new")
    page.click("Create")
    page.shows("new 3 B")


def policies_and_proxies(page):
    register("billing", 13)
    register("payroll", 14)
    first = {"service": "billing", "routes": [{"match": {"headers": {"x-note": HTML}}, "timeout": "1s"}]}
    post("/mesh/policies", first)
    envoy = proxy(page, "till", "--upstream", f"billing={at(21, 9001)}")
    try:
        page.open("policies")
        page.check("policies", "billing version 1", "payroll default")
        page.click("billing")
        page.shows("Policy of billing, version 1", "till current billing version 1")
        for policy, expected in (
            ({"service": "payroll"}, '"service" must be "billing"'),
            ({"service": "billing", "timeuot": "2s"}, "timeuot"),
            ({"service": "billing", "split": [{"tag": "v2"}]}, "has no healthy instance"),
        ):
            page.fill(policy=json.dumps(policy))
            page.click("Apply")
            page.shows(expected)
        confirm(page, "Restore")
        page.shows("Policy of billing, version 3")
        page.browser.find_element("tag name", "summary").click()
        page.check("policy", HTML, "till current billing version 3")
        claim(send(ADMIN, "/mesh/policies/billing").body["versions"][-1]["policy"] == first, "the first version is restored")
        confirm(page, "Delete")
        page.shows("billing has no policy", "deleted")
        page.open("proxies")
        page.check("proxies", "till current", "envoy")
        page.open("proxies?service=" + quote(HTML))
        page.check("proxies-none", f"Proxies that use {HTML}", "No proxy is connected.")
    finally:
        envoy.kill()


def commit(group, topic, offsets):
    def committed():
        broker = Broker(f"{NETWORK}.1")
        found = broker.ask("FindCoordinator", 2, key=group)
        partitions = [{"partition_index": number, "committed_offset": offset} for number, offset in enumerate(offsets)]
        request = {"group_id": group, "generation_id_or_member_epoch": -1, "topics": [{"name": topic, "partitions": partitions}]}
        if found["error_code"] != "NONE":
            return False
        answers = Broker(found["host"]).ask("OffsetCommit", 7, **request)["topics"][0]["partitions"]
        return all(one["error_code"] == "NONE" for one in answers)

    wait_for(f"{group} commits", committed)


def consumer_groups_with_their_lag(page):
    post("/streams", {"name": "orders", "partitions": "3"})
    for partition in range(3):
        post(f"/streams/orders/records?partition={partition}", {"records": [{"value": f"order-{i}"} for i in range(10)]})
    commit(f"shop{HTML}", "orders", [10, 7, 1])
    for i in range(26):
        commit(f"batch-{i:02}", "orders", [4])
    page.open("groups?search=batch")
    page.shows("batch-24 orders 6", "1 to 25 of 26")
    page.click("Next page")
    page.shows("batch-25 orders 6")
    page.open("groups?search=shop")
    page.check("groups", f"shop{HTML} orders 12")
    page.click(f"shop{HTML}")
    page.check("group", "The lag is 12 records", "orders 0 10 10 0", "orders 1 7 10 3", "orders 2 1 10 9")
    page.click("7")
    page.shows("Records of partition 1", "order-7")


def a_limited_user_sees_only_granted_services(page):
    mesh = [("read", "coterie-mesh", "--prefix", prefix) for prefix in ("kv/app/", "kv/many/1099/", "service/billing")]
    streams = [("read", "streams", "--key", name) for name in ("orders", "batch-03")]
    page.add_user("carol", *mesh, *streams)
    page.log_in("carol")

    def hides(*texts):
        claim(not any(text in page.text() for text in texts), f"{texts} are hidden", page.text())

    page.click("Consul keys")
    page.shows("app/", "many/")
    hides("secret/", "manz")
    listed = page.send("GET", "/mesh/keys?prefix=many/").body
    claim(listed == {"keys": [], "folders": ["many/1099/"], "next": None}, "a list names no other key", listed)
    page.open("consul?prefix=app/&key=app/leader")
    page.check("consul-limited", HTML, "Locked by session")
    hides("Save", "Delete")
    refused(page, "GET /mesh/keys/secret/key", "POST /mesh/keys/app/other?cas=0", "DELETE /mesh/keys/app/new?cas=1")

    page.click("Policies")
    page.shows("billing")
    hides("payroll")
    page.open("policies?name=billing")
    page.click("Apply")
    page.shows("lacks write permission")
    refused(page, "GET /mesh/policies/payroll")

    page.click("Consumer groups")
    page.check("groups-limited", "batch-03 orders 6")
    hides("batch-04", "shop")
    refused(page, "GET /groups/batch-04")


def a_limited_user_sees_only_granted_proxies(page):
    root = {"COTERIE_USER": "root", "COTERIE_PASSWORD": PASSWORD}
    services = ("billing", "payroll")
    envoys = [proxy(page, name, "--upstream", f"billing={at(22 + i, 9001)}", environment=root) for i, name in enumerate(services)]
    try:
        page.log_in("root")
        page.click("Proxies")
        page.shows("billing current", "payroll current")
        page.log_in("carol")
        page.click("Proxies")
        page.check("proxies-limited", "billing current")
        claim("payroll" not in page.text(), "another service's proxy is hidden", page.text())
    finally:
        for envoy in envoys:
            envoy.kill()


WITHOUT_USERS = (consul_keys_are_listed_in_pages, consul_keys_are_edited, policies_and_proxies, consumer_groups_with_their_lag)
WITH_USERS = (a_limited_user_sees_only_granted_services, a_limited_user_sees_only_granted_proxies)
