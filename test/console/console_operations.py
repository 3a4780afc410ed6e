"""The console's pages for nodes, statements, jobs, backups, CQL, objects, users and verification. e2e_console.py runs these."""

import base64
import contextlib
import random
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import psycopg2
import redis
from selenium.webdriver import Keys
from selenium.webdriver.support.expected_conditions import alert_is_present

from console.console_support import ADMIN, HTML, PASSWORD, post
from demo_cluster import NETWORK, claim, does, wait_for
from protocols.mesh.mesh_support import at, send
from support.redis_client import plain_redis

# A file name cannot have a slash, and the object is a page that would mark the console's storage if it ran there.
PAGE_NAME = HTML + ".html"
PAGE = b"<script>localStorage.planted = 1</script>"


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def dialog(page):
    return wait_for("the page asks for confirmation", lambda: alert_is_present()(page.browser))


def confirm(page, button):
    page.click(button)
    dialog(page).accept()


@contextlib.contextmanager
def sql_session(node, user="postgres"):
    """Yields a function that starts a statement, and returns a future of its SQLSTATE, or of None if it succeeds."""
    connection = psycopg2.connect(host=f"{NETWORK}.{node}", dbname="postgres", user=user, password=PASSWORD, application_name=HTML)
    connection.autocommit = True

    def execute(statement):
        try:
            connection.cursor().execute(statement)
        except psycopg2.Error as error:
            return error.pgcode or "closed"

    with contextlib.closing(connection), ThreadPoolExecutor(1) as pool:
        try:
            yield lambda statement: pool.submit(execute, statement)
        finally:
            with contextlib.suppress(psycopg2.Error):
                connection.cancel()


def cql(page, statement):
    page.fill(statement=statement)
    page.click("Run")


def upload(page, name, content):
    file = page.path / name
    file.write_bytes(content)
    field = wait_for("files can be chosen", lambda: page.browser.find_elements("name", "files"))[0]
    field.clear()
    field.send_keys(str(file))
    page.click("Upload")


def download(page, folder):
    """Downloads the first object of the list, and returns its bytes."""
    directory = page.path / folder
    directory.mkdir()
    page.browser.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(directory)})
    page.click("Download")
    saved = wait_for("the file is saved", lambda: [*directory.glob("*.html"), *directory.glob("*.bin")], evidence=page.text)[0]
    wait_for("it is complete", lambda: not any(directory.glob("*.crdownload")))
    return saved.read_bytes()


def nodes_keep_their_history(page):
    def counted(step):
        points = send(at(3, 7070), f"/history?step_s={step}").body["points"]
        requests = [point["requests"]["redis"] for point in points if "redis" in point["requests"]]
        return sum(sum(one["durations"]) for one in requests), sum(one["errors"] for one in requests)

    def totals():
        found = send(at(3, 7070), "/status?detail=1").body["totals"]
        return found["requests"].get("redis", 0), found["errors"].get("redis", 0)

    page.browser.get("about:blank")
    client = plain_redis(f"{NETWORK}.3", db=1)
    for _ in range(50):
        client.set("word", "text")
    with contextlib.suppress(redis.ResponseError):
        client.incr("word")
    wait_for(
        "both series have every request of the metrics",
        lambda: (50, 1) <= counted(10) == counted(300) == totals(),
        evidence=lambda: (counted(10), counted(300), totals()),
    )
    for query in ("step_s=7", "last_s=soon"):
        claim(send(ADMIN, "/history?" + query).status == 400, f"{query} is refused")
    page.open("nodes")
    page.check("nodes", "n2 alive")
    page.click("n3")
    page.check("node", "Node n3", "State ready", "Request latency, p99", "redis", "Recent log")
    for link in ("1 day", "p50"):
        page.click(link)
        page.shows("Node n3")
    page.shows("Request latency, p50", "redis")
    page.open("overview?range=1+hour")
    page.check("history", "Write latency, p99", "Raft commit")


def statements_can_be_cancelled(page):
    does(page, "set", "slow_operation", "200ms")
    with sql_session(2) as holder, sql_session(3) as waiter:
        for statement in (
            "CREATE EXTENSION pg_stat_statements",
            "CREATE TABLE seats AS SELECT 1 AS id",
            "BEGIN",
            "SELECT * FROM seats FOR UPDATE",
        ):
            claim(holder(statement).result() is None, statement)
        blocked = waiter(f"SELECT '{HTML}' FROM seats FOR UPDATE")

        def waiting():
            sessions = send(ADMIN, "/statements").body["sessions"]
            return [one for one in sessions if one["blocked_by"] and one["statement_ms"] > 300]

        session = wait_for("a statement of another node waits", waiting)[0]
        stale = post(f"/statements/{session['process']}/cancel", {"statement": "1"})
        claim(not stale["signalled"], "a request for an earlier statement cancels nothing")
        page.open("statements")
        page.check("statements", f"waits for row lock of {session['blocked_by'][0]}", f"SELECT '{HTML}' FROM seats", "idle in transaction")
        page.click("Cancel")
        dialog(page).dismiss()
        claim(not blocked.done(), "it still waits")
        confirm(page, "Cancel")
        claim(blocked.result() == "57014", "it is cancelled")
        wait_for("it leaves the list", lambda: "waits for" not in page.text())
        confirm(page, "End session")
        claim(waiter("SELECT * FROM seats FOR UPDATE").result() is None, "the lock is free")
        claim(holder("COMMIT").result() is not None, "the holder's session has ended")
    page.open("statements?node=n3")
    page.check(
        "slow", f"n3 postgres SELECT '{HTML}' FROM seats FOR UPDATE", "57014", "SELECT * FROM seats FOR UPDATE postgres on postgres 2"
    )
    does(page, "set", "slow_operation", "default")


def jobs_and_backups(page):
    page.open("jobs?jobs=all")
    page.check("jobs", "n1 purge", "n3 purge", "idle")
    page.open("backups")
    page.shows("No backup is scheduled")
    (page.path / "file").touch()
    for name, destination in (("nightly", page.path / HTML), ("broken", page.path / "file" / HTML)):
        post("/backup-schedules", {"name": name, "destination": str(destination), "every": "24h", "keyspaces": "main"})
    page.check("backups", "1 succeeded", "full, verified", "1 failed", HTML)
    claim(send(ADMIN, "/backup-schedules/broken", "DELETE").status == 200, "a schedule is deleted")
    wait_for("it leaves the page", lambda: "broken" not in page.text())
    page.click("Back up now")
    page.shows("2 succeeded")
    page.click("Pause")
    page.shows("paused")
    claim(send(ADMIN, "/backup-schedules/nightly").body["paused"], "the schedule is paused")


def cql_tables_open(page):
    page.open("cql")
    cql(page, "CREATE KEYSPACE \"Fleet\" WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    page.shows("Tables of Fleet")
    run = "/keyspaces/-fleet/cql"
    post(run, f'CREATE TABLE trips (car text, n int, "{HTML}" text, stops list<text>, photo blob, PRIMARY KEY (car, n))')
    post(run, "CREATE TABLE secrets (id int PRIMARY KEY)")
    rows = "".join(f"INSERT INTO trips (car, n, \"{HTML}\", stops) VALUES ('a', {n}, '{HTML}', ['x']);" for n in range(103))
    wait_for("the keyspace serves", lambda: send(ADMIN, run, "POST", f"BEGIN UNLOGGED BATCH {rows} APPLY BATCH").status == 200)
    post(run, f"UPDATE trips SET photo = 0x{'ab' * 5000} WHERE car = 'a' AND n = 0")
    photo = post(run, "SELECT photo FROM trips LIMIT 1")["rows"][0][0]
    claim(photo == "0x" + "ab" * 2047 + "…", "a long value is cut, and marked", photo)
    page.open("cql?keyspace=Fleet")
    page.click("trips")
    page.shows("Columns of trips")
    page.click("Run")
    page.shows("Rows: 100")
    page.click("Next page")
    page.check("cql", "Rows: 3", f'a 102 {HTML} null ["x"]', "stops list<text> regular", "n int clustering")
    cql(page, "SELECT nothing FROM trips")
    page.shows("Undefined column name nothing")
    for query, body in (
        ("?page=zz", "SELECT * FROM trips"),
        ("?page=00ff", "SELECT * FROM trips"),
        ("?consistency=SOME", "SELECT * FROM trips"),
        ("", "SELECT * FROM trips WHERE car = ?"),
        ("", ""),
        ("", b"\xff"),
    ):
        claim(send(ADMIN, run + query, "POST", body).status == 400, f"{query} {body} is refused")


def objects_are_uploaded_and_downloaded(page):
    does(page, "fs", "mb", "docs")
    page.open("buckets?bucket=docs&prefix=open/")
    upload(page, PAGE_NAME, b"old")
    page.shows(f"open/{PAGE_NAME} 3 B")
    upload(page, PAGE_NAME, PAGE)
    dialog(page).accept()
    page.check("objects", f"Uploaded open/{PAGE_NAME}", f"open/{PAGE_NAME} {len(PAGE)} B")
    stored = send(at(2, 9000), "/docs/open/" + quote(PAGE_NAME))
    claim((stored.body, stored.header("content-type")) == (PAGE.decode(), "text/html"), "S3 serves it with its type", stored)
    claim(download(page, "small") == PAGE, "it comes back")
    path = "/buckets/docs/object?key=" + quote("open/" + PAGE_NAME)
    page.browser.get(f"http://{ADMIN}{path}")
    page.open("buckets?bucket=docs&prefix=large/")
    claim(page.evaluate("localStorage.planted") is None, "the object's script never runs with the console's origin")
    claim("sandbox" in send(ADMIN, path).header("content-security-policy"), "nor would it if a browser rendered the response")

    content = random.Random(1).randbytes((8 << 20) + 12345)
    upload(page, "two parts.bin", content)
    page.shows("large/two parts.bin 8.0 MiB")
    with urllib.request.urlopen(f"http://{at(3, 9000)}/docs/large/two%20parts.bin") as response:
        claim(response.headers["etag"].endswith('-2"') and response.read() == content, "S3 serves both parts")
    claim(download(page, "large") == content, "the download has both parts")
    large = "/buckets/docs/object?key=large/two+parts.bin"
    for query, status in (("", 413), ("&offset=99999999", 400), ("&offset=x", 400), ("&offset=1&version=old", 412), (".gone", 404)):
        claim(send(ADMIN, large + query).status == status, f"a download with '{query}' gets {status}")
    claim(send(ADMIN, "/buckets/docs/object?key=k&type=a%0d%0ab", "POST", "").status == 400, "a type cannot add a header")
    opened = "/buckets/docs/uploads/" + post("/buckets/docs/uploads?key=k", "")["upload"]
    claim(send(ADMIN, opened + "/complete?key=k", "POST", "unknown").status == 400, "an unknown part is refused")
    claim([send(ADMIN, opened + "?key=k", "DELETE").status for _ in range(2)] == [200, 404], "an upload is aborted once")


def verify_runs_and_stops(page):
    page.open("verify")
    page.fill(workload=HTML)
    page.click("Start")
    page.check("verify-failed", "Run 1 on n1: main failed", HTML)
    page.fill(workload="redis-register", seconds="3")
    page.click("Start")
    page.check("verify", "redis-register valid linearizable", "Guarantees")
    page.fill(workload="redis-register", seconds="300")
    page.click("Start")
    page.shows("Run 3 on n1: main running", "scratch keyspace")
    claim(send(ADMIN, "/verify", "POST", {"keyspace": "main"}).status == 409, "a node has one run at a time")
    page.click("Stop")
    page.shows("Run 3 on n1: main cancelled")
    claim("verify-k" not in does(page, "keyspace", "list"), "no scratch keyspace remains")


def users_and_the_audit_log(page):
    page.log_in("root")
    page.click("Users")
    page.fill(name="bob", password=PASSWORD)
    for link in ("Add user", "bob"):
        page.click(link)
    for access, keyspace, prefix in (
        ("read", "postgres", ""),
        ("read", "-fleet", "trips"),
        ("read", "coterie-files", "docs/open/"),
        ("write", "main", HTML),
    ):
        page.shows("Grants of bob")
        page.fill(access=access, keyspace=keyspace, prefix=prefix)
        page.click("Grant")
        page.shows(f"{access} {keyspace} {prefix[:4]}")
    page.click("Create key")
    page.check("user", "id=planted>", "Copy the secret now")
    wait_for("both keys are listed", lambda: page.text().count("Remove key") == 2, evidence=page.text)
    confirm(page, "Remove key")
    wait_for("one remains", lambda: page.text().count("Remove key") == 1 and "Secret" not in page.text(), evidence=page.text)
    confirm(page, "Rotate")
    wait_for("it has a successor", lambda: page.text().count("Remove key") == 2 and "Secret" in page.text(), evidence=page.text)
    page.click("Users")
    page.fill(role="auditors")
    page.click("Add role")
    page.check("users", "read on coterie-files, keys docs/open/*", "auditors")
    page.open("users?user=alice")
    page.click("Give role")
    page.shows("auditors Take away")
    confirm(page, "Take away")
    page.shows("The user has no role")
    claim(send(at(2, 7070), "/session", headers={"Authorization": basic(HTML, "wrong")}).status == 401, "an unknown user is refused")
    wait_for("it is logged", lambda: HTML in str(send(at(2, 7070), "/audit", headers={"Authorization": basic("root", PASSWORD)}).body))
    page.click("Audit log")
    page.check("audit", f"n2 {HTML} admin", "n1 root admin POST /users")
    page.fill(text="PLANTED", outcome="failed")
    page.browser.find_element("name", "text").send_keys(Keys.ENTER)
    wait_for("the filter applies", lambda: HTML in page.text() and "POST /users" not in page.text(), evidence=page.text)


def grants_name_their_tables(page):
    page.log_in("root")
    for statement in ("CREATE ROLE clerk LOGIN", "CREATE TABLE wages (id int)", "GRANT SELECT ON wages TO clerk"):
        done = page.send("POST", "/keyspaces/postgres/sql", statement)
        claim(done.status == 200, statement, done)
    page.open("users?user=clerk")
    page.check("table-grants", "connect postgres", "read postgres public.wages Use REVOKE in SQL")
    listed = page.as_root("user", "list")
    claim("connect postgres" in listed and "read postgres table public.wages" in listed, "the command names the table too", listed)


def a_limited_user_stays_within_its_grants(page):
    page.log_in("bob")
    links = page.evaluate("[...document.querySelectorAll('nav a')].map(link => link.textContent)")
    claim(not {"Jobs", "Backups", "Verify", "Users", "Audit log"} & set(links), "administrators' pages are hidden", links)
    for request in (
        "GET /jobs",
        "GET /slow",
        "GET /log",
        "GET /backup-schedules",
        "POST /verify",
        "GET /verify/1",
        "GET /users",
        "GET /audit",
        "GET /buckets/docs/object?key=large/two+parts.bin&offset=0",
        "POST /buckets/docs/uploads?key=open/new",
    ):
        claim(page.send(*request.split()).status == 403, f"{request} is refused")
    page.open("nodes?name=n2")
    page.check("limited-node", "Node n2", "Request latency")
    claim("Recent log" not in page.text(), "the log is hidden")

    with sql_session(2, "root") as other, sql_session(3, "bob") as own:
        sleeping = other("SELECT pg_sleep(600), 'of root'"), own("SELECT pg_sleep(600), 'of bob'")
        as_root = {"Authorization": basic("root", PASSWORD)}
        theirs = wait_for(
            "both run", lambda: [s for s in send(ADMIN, "/statements", headers=as_root).body["sessions"] if s["user"] == "root"]
        )
        page.open("statements")
        page.check("limited-statements", "'of bob'")
        claim(not any(word in page.text() for word in ("of root", "seats", "Slow requests")), "others' statements are hidden", page.text())
        for verb in ("cancel", "terminate"):
            claim(page.send("POST", f"/statements/{theirs[0]['process']}/{verb}", {}).status == 403, f"it cannot {verb} them")
        confirm(page, "Cancel")
        claim(sleeping[1].result() == "57014" and not sleeping[0].done(), "it can cancel its own")

    page.open("cql?keyspace=Fleet&table=trips")
    page.click("Run")
    page.shows("Rows: 100")
    claim("secrets" not in page.text(), "other tables are hidden")
    for statement, refusal in (
        ("SELECT * FROM secrets", "no SELECT permission"),
        ("DELETE FROM trips WHERE car = 'a'", "no MODIFY permission"),
    ):
        cql(page, statement)
        page.shows(refusal)

    page.open("buckets?bucket=docs&prefix=open/")
    claim(download(page, "granted") == PAGE, "it can download what it may read")
    upload(page, "new.bin", b"refused")
    page.shows("Access is denied for PutObject")


WITHOUT_USERS = (
    nodes_keep_their_history,
    statements_can_be_cancelled,
    jobs_and_backups,
    cql_tables_open,
    objects_are_uploaded_and_downloaded,
    verify_runs_and_stops,
)
WITH_USERS = (users_and_the_audit_log, a_limited_user_stays_within_its_grants, grants_name_their_tables)
