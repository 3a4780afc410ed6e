#!/usr/bin/env python3
"""Logins through a real OpenID Connect provider that need a browser, wait for the provider's intervals, or restart nodes."""

import collections
import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from selenium.webdriver import Keys

from console.console_support import Console
from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from security.e2e_logins import connect, query
from security.logins_support import ROOT, KafkaConnection, Provider, SingleSignOn, get
from software import fetched
from support.browser import chromium

fetched(["python"], BINARY.parent / "kafka_clients")
sys.path.insert(0, str(BINARY.parent / "kafka_clients/python/lib"))

import confluent_kafka  # noqa: E402


def the_console_logs_in_and_out():
    with SingleSignOn(nodes=1) as demo, chromium() as browser:
        page = Console()
        page.browser = browser

        def sign_in(name):
            page.click("Log in with single sign-on")
            page.shows("Test provider")
            browser.find_element("name", "login").send_keys(name, Keys.ENTER)

        page.open("keyspaces")
        page.check("login", "Log in to Coterie", "Log in with single sign-on")
        sign_in("denied")
        page.shows("The provider refused the login: <b id=planted>No</b>")
        claim(page.evaluate("!document.getElementById('planted')"), "the provider's text stays text")
        user = "<i id=planted>ann"
        demo.provider.control("groups", user=user, names=["readers"])
        sign_in(user)
        page.check("single-sign-on", f"{user} at n1", "main")
        claim(page.evaluate("location.search + location.hash") == "#keyspaces", "it returns to the page, without the code")
        claim("Audit" not in page.text(), "a reader sees no administrator's pages", page.text())
        token = page.evaluate("sessionStorage.token")
        claim(get(token).status == 200, "the tab has a token")
        page.click("Log out")
        page.check("logged-out", "Log in to Coterie")
        claim(get(token).status == 401 and "may stay valid" not in page.text(), "logging out revokes it")

        browser.get(f"http://{NETWORK}.1:7070/?code=planted&state=guessed")
        page.shows("This login did not start in this tab")
        demo.provider.control("groups", user=user, names=[])
        page.click("Log in with single sign-on")
        page.shows("is in no group that is mapped to a role")

        with Provider() as partner:
            demo.use_provider(partner, "--provider", "partner")
            demo.as_root("auth", "oidc", "map", "readers", "readers", "--provider", "partner")
            partner.control("groups", user="bob", names=["readers"])
            browser.refresh()
            page.check("login-providers", "Log in with single sign-on", "Log in with partner")
            page.click("Log in with partner")
            page.shows("Test provider")
            browser.find_element("name", "login").send_keys("bob", Keys.ENTER)
            page.shows("partner:bob at n1")


def the_command_logs_in_with_a_device_code():
    with SingleSignOn(nodes=1) as demo:
        demo.use_provider(demo.provider, "--session", "2h")
        demo.provider.control("groups", user="ann", names=["admins"])
        done = demo.coterie("keyspace", "list")
        claim(done.code == 3 and "coterie login" in done.err, "a command says how to log in", done)
        with subprocess.Popen([BINARY, "login", "--output", "json"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              env={**os.environ, **demo.environment}) as login, contextlib.ExitStack() as stack:
            stack.callback(login.kill)
            prompt = login.stderr.readline()
            claim(url := re.search(r"open (\S+) ", prompt), "it prints where to confirm", prompt)
            demo.provider.sign_in(url[1], "ann")
            out, errors = login.communicate()
        claim(login.returncode == 0 and json.loads(out)["user"] == "ann", "the command logs in", out, errors)
        claim(json.loads(out)["until_s"] > demo.provider.claims("ann")["exp"], "the session outlasts the ID token's hour", out)
        claim(re.search(r"ann +oidc +root", does(demo, "user", "list")), "later commands use the login")
        token = does(demo, "login", "--print-token").strip()
        with connect("ann", token) as sql, KafkaConnection() as kafka:
            claim(query(sql, "SELECT current_user") == [("ann",)], "SQL takes its token")
            claim(kafka.log_in(token)["error_code"] == "NONE", "Kafka takes its token")
            demo.as_root("auth", "oidc", "disable")
            wait_for("removing the provider ends the sessions", lambda: query(sql, "SELECT 1") != [(1,)] and not kafka.is_served())
        claim(get(token).status == 401, "and the login")


def librdkafka_reauthenticates():
    with SingleSignOn(nodes=1) as demo:
        demo.provider.control("groups", user="brief", names=["admins"])
        demo.as_root("stream", "create", "orders", "--partitions", "1")
        settings = {"bootstrap.servers": f"{NETWORK}.1:9092", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
                    "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": demo.provider.issuer + "/token",
                    "sasl.oauthbearer.client.id": "brief", "sasl.oauthbearer.client.secret": "secret"}
        producer = confluent_kafka.Producer({**settings, "enable.idempotence": True})
        sent = []

        def reauthenticated():
            sent.append(str(len(sent)).encode())
            producer.produce("orders", sent[-1])
            claim(producer.flush(120) == 0, "a record is delivered")
            logins = collections.Counter(entry["client"] for entry in demo.audit() if entry["door"] == "kafka" and entry["outcome"] == "ok")
            return max(logins.values(), default=0) >= 3

        wait_for("one connection logs in three times, with tokens of four seconds", reauthenticated)
        with contextlib.closing(confluent_kafka.Consumer({**settings, "group.id": "g", "auto.offset.reset": "earliest"})) as consumer:
            consumer.subscribe(["orders"])
            received = []
            wait_for("a consumer reads them", lambda: received.extend(one.value() for one in consumer.consume(100, 1) if not one.error())
                     or len(received) >= len(sent))
        claim(received == sent, "each arrives once", received)


def a_provider_needs_a_trusted_certificate():
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        providers = {}
        for name in ("trusted", "untrusted"):
            files = f"{directory}/{name}.crt", f"{directory}/{name}.key"
            done = run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                       "-addext", f"subjectAltName=IP:{NETWORK}.200", "-out", files[0], "-keyout", files[1])
            claim(done.code == 0, "a certificate is issued", done)
            providers[name] = stack.enter_context(Provider(files))
        demo = stack.enter_context(SingleSignOn(nodes=1, environment={"SSL_CERT_FILE": f"{directory}/trusted.crt"}))
        done = demo.try_as_root("auth", "oidc", "enable", "--issuer", providers["untrusted"].issuer, "--client-id", "coterie")
        claim(done.code != 0 and "certificate" in done.err, "an unknown CA is refused", done)
        demo.use_provider(providers["trusted"])
        claim(get(providers["trusted"].token("ann")).status == 200, "the CA of SSL_CERT_FILE is trusted")
        claim(get(demo.provider.token("bob")).status == 401, "the earlier provider is not")


def logins_survive_a_restart_and_a_restore():
    with Provider() as provider, tempfile.TemporaryDirectory() as directory:
        with SingleSignOn(nodes=3) as demo:
            demo.use_provider(provider)
            demo.use_provider(demo.provider, "--provider", "partner")
            demo.await_nodes()
            kept, revoked = provider.token("ann"), provider.token("ann")
            claim(get(revoked, "/logout", method="POST", body={}).status == 200, "a token logs out")
            for number in range(500):  # more than one request of the usual size holds
                claim(get(provider.token(f"user-{number}@a-rather-long-domain.example")).status == 200, "a user is created")
            demo.as_root("fault", "kill", "n2")
            demo.as_root("fault", "restart", "n2")
            wait_for("a restarted node accepts a token", lambda: get(kept, node=2).status == 200)
            claim(get(revoked, node=2).status == 401, "and remembers the logout")
            Path(f"{directory}/key").write_text("5e" * 32)
            demo.as_root("backup", "create", f"{directory}/backup", "--key-file", f"{directory}/key")

            with Provider() as gone:
                demo.use_provider(gone)
                token = gone.token("bob")
                wait_for("another provider's token logs in", lambda: get(token).status == 200)
            claim(get(token).status == 200, "cached keys serve while the provider is down")
            demo.as_root("fault", "kill", "n2")
            demo.as_root("fault", "restart", "n2")
            wait_for("a node without keys says so", lambda: "n2: warning oidc_provider" in demo.try_as_root("status").out)
            claim(get(token, node=2).status == 503, "and its clients get a retryable error")
            with KafkaConnection(2) as kafka:
                claim(kafka.log_in(token) is None, "Kafka closes the connection, which clients retry")

        with DemoCluster(nodes=1) as restored:
            done = restored.coterie("backup", "restore", f"{directory}/backup", "--everything", "--key-file", f"{directory}/key")
            claim(done.code == 0, "the backup is restored", done)
            claim([get(token).status for token in (kept, revoked)] == [401, 401], "tokens from before the restore are refused")
            session = get(provider.token("ann"))
            claim(session.body.get("user") == "ann", "the provider and its groups are back", session)
            users = run(BINARY, "user", "list", "--output", "json", environment={**restored.environment, **ROOT}).json()["users"]
            claim(sum(user["external"] is not None for user in users) == 501, "and so are its users")
            shown = run(BINARY, "auth", "oidc", "show", "--output", "json", environment={**restored.environment, **ROOT}).json()
            claim([one["name"] for one in shown["named_providers"]] == ["partner"], "and the second provider", shown)


def a_removal_survives_a_restart_and_admits_the_next_token():
    with SingleSignOn(nodes=1) as demo:
        tokens = []
        for _ in range(3):
            tokens.append(demo.provider.token("ann"))
            session = get(tokens[-1])
            claim(session.status == 200, "a new token logs in, also right after a removal", session)
            demo.as_root("user", "remove", "ann")
        for fault in ("kill", "restart"):
            demo.as_root("fault", fault, "n1")
        wait_for("the node serves logins", lambda: get(demo.provider.token("bob")).status == 200)
        for response in map(get, tokens):
            claim(response.status == 401 and "was removed" in response.body["message"], "the earlier tokens stay refused", response)


if __name__ == "__main__":
    main(the_console_logs_in_and_out, the_command_logs_in_with_a_device_code, librdkafka_reauthenticates,
         a_provider_needs_a_trusted_certificate, logins_survive_a_restart_and_a_restore,
         a_removal_survives_a_restart_and_admits_the_next_token)
