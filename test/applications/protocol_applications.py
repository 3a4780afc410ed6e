#!/usr/bin/env python3
"""Unmodified programs on CQL, S3 and Kafka: Zipkin, CassIO, Flink, django-storages, and Chromium with an upload form."""

import html
import json
import sys
import time
import urllib.request

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from protocols.kafka.e2e_kafka import kcat
from protocols.mesh.mesh_support import at, send, start
from software import fetched
from support.browser import chromium

fetched(["python"], BINARY.parent / "web_libraries")
sys.path.insert(0, str(BINARY.parent / "web_libraries/python/lib"))

from cassandra.cluster import Cluster  # noqa: E402
from cassio.table import MetadataVectorCassandraTable  # noqa: E402
from django.conf import settings  # noqa: E402
from django.core.files.base import ContentFile  # noqa: E402
from storages.backends.s3 import S3Storage  # noqa: E402


def java(name):
    home = BINARY.parent / name
    fetched(["java"], home)
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{home}/java/lib/*:{home}/java/classes", "Software"]


def zipkin_searches_traces(demo):
    address, now_us = at(10, 9411), int(time.time() * 1e6)
    storage = {"STORAGE_TYPE": "cassandra3", "CASSANDRA_CONTACT_POINTS": at(1, 9042)}
    port = [f"--armeria.ports[0].{option}" for option in (f"address={NETWORK}.10", "port=9411", "protocols[0]=http")]
    server = start(demo, *java("zipkin"), *port, environment=storage)
    try:
        wait_for("Zipkin has created its schema", lambda: run("curl", "-sf", "--noproxy", "*", f"http://{address}/health").code == 0)
        spans = [
            {
                "traceId": f"{number:016x}",
                "id": f"{number:016x}",
                "name": "get",
                "timestamp": now_us,
                "duration": number * 10_000,
                "localEndpoint": {"serviceName": "shop"},
                "tags": {"path": f"/{number}"},
            }
            for number in range(1, 21)
        ]
        claim(send(address, "/api/v2/spans", "POST", spans, {"content-type": "application/json"}).status == 202, "it takes spans")

        def search(query):
            return sorted(int(trace[0]["traceId"], 16) for trace in send(address, f"/api/v2/traces?limit=99&serviceName=shop&{query}").body)

        wait_for("it finds them by the service", lambda: len(search("spanName=get")) == 20)
        claim(search("annotationQuery=path%3D/1") == [1], "by a tag")
        claim(search("minDuration=190000") == [19, 20], "and by the duration")
    finally:
        server.kill()


def cassio_finds_the_nearest_documents(_demo):
    session = Cluster([f"{NETWORK}.1"]).connect()
    session.execute("CREATE KEYSPACE ai WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    table = MetadataVectorCassandraTable(session=session, keyspace="ai", table="documents", vector_dimension=1536, primary_key_type="TEXT")
    for number in range(20):
        table.put(row_id=str(number), body_blob="text", vector=[1, number / 10, *[0] * 1534], metadata={"odd": number % 2 == 1})
    wanted = [1, *[0] * 1535]
    claim([row["row_id"] for row in table.ann_search(wanted, n=3)] == ["0", "1", "2"], "in all documents")
    claim([row["row_id"] for row in table.ann_search(wanted, n=2, metadata={"odd": True})] == ["1", "3"], "and by their metadata")


def flink_copies_a_topic_exactly_once(_demo):
    lines = "".join(f"{number}\n" for number in range(10_000))
    kcat(at(1, 9092), "-P", "-t", "input", stdin=lines)
    done = run(*java("flink"), at(1, 9092), timeout=600)
    claim(done.code == 0, "the job ends", done.err[-4000:])
    claim(kcat(at(1, 9092), "-C", "-t", "output", "-e", "-q") == lines, "each record is committed once")


def django_and_a_browser_upload_files(demo):
    does(demo, "fs", "mb", "media")
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
    key, secret = json.loads(does(demo, "fs", "access-key", "--output", "json")).values()
    settings.configure()
    storage = S3Storage(bucket_name="media", endpoint_url=f"http://{at(1, 9000)}", access_key=key, secret_key=secret, proxies={})
    download = urllib.request.build_opener(urllib.request.ProxyHandler({})).open
    url = storage.url(storage.save("notes/é (1).txt", ContentFile(b"saved")))
    claim("AWSAccessKeyId=" in url and download(url).read() == b"saved", "django-storages' default URL works", url)

    post = storage.connection.meta.client.generate_presigned_post("media", "up/${filename}")
    inputs = "".join(f'<input name="{name}" value="{html.escape(value)}">' for name, value in post["fields"].items())
    page, photo = demo.path / "form.html", demo.path / "mon été.jpg"
    page.write_text(
        f'<meta charset="utf-8"><form method="post" enctype="multipart/form-data" action="{post["url"]}">{inputs}'
        '<input type="file" name="file"><input type="submit" name="send"></form>'
    )
    photo.write_bytes(bytes(range(256)) * 100_000)
    with chromium() as browser:
        browser.get(page.as_uri())
        browser.find_element("name", "file").send_keys(str(photo))
        browser.find_element("name", "send").click()
        wait_for("the browser's upload appears", lambda: storage.listdir("up")[1] == [photo.name], evidence=lambda: browser.page_source)
    claim(download(storage.url(f"up/{photo.name}")).read() == photo.read_bytes(), "with the file's bytes")


if __name__ == "__main__":
    main(
        zipkin_searches_traces,
        cassio_finds_the_nearest_documents,
        flink_copies_a_topic_exactly_once,
        django_and_a_browser_upload_files,
        cluster=DemoCluster(stable_leaders=True),
    )
