#!/usr/bin/env python3
"""What users write arrives unchanged: numbers and YAML in sagas, external transactions and events; non-ASCII and invalid text in names and
errors of the admin API, across a restart; and a script's text in the log."""

import http.client
import http.server
import json
import random
import threading
import urllib.parse

from demo_cluster import NETWORK, DemoCluster, claim, main, run, wait_for

SERVICE = f"{NETWORK}.98"
URL = f"http://{SERVICE}:8000"
NUMBERS = "[1.000000000000000001,25000000000000000000,-1E+400,1.10]"


class Service(http.server.BaseHTTPRequestHandler):
    """Records each request. It fails on the paths in `failures`, with that body; elsewhere it plays a step or a participant."""
    bodies, failures = {}, {}

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        self.bodies.setdefault(self.path, []).append(body)
        state = "prepared" if '"do":"prepare"' in body else "aborted" if '"do":"abort"' in body else "committed"
        failure = self.failures.get(self.path)
        answer = failure or f'{{"state":"{state}","numbers":{NUMBERS}}}'.encode()
        self.send_response(503 if failure else 200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):
        pass


def serve(port):
    server = http.server.ThreadingHTTPServer((SERVICE, port), Service)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://{SERVICE}:{port}"


def admin(demo, method, path, body=None):
    """The status and the text of the answer, which must be valid UTF-8 and JSON if it says that it is JSON."""
    if isinstance(body, dict):
        body = json.dumps(body, ensure_ascii=False).encode(errors="surrogateescape")
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 7070, timeout=60)
    connection.request(method, path, body)
    answer = connection.getresponse()
    data = answer.read()
    connection.close()
    if "json" in answer.getheader("content-type", ""):
        json.loads(data.decode())
    return answer.status, data.decode(errors="replace")


def define(demo, name, *steps):
    definition = {"saga": name, "steps": steps}
    wait_for(f"{name} is defined", lambda: admin(demo, "POST", "/keyspaces/sagas/saga-definitions", definition)[0] == 200)


def numbers_keep_their_digits(demo):
    define(demo, "exact", {"id": "a", "http": {"url": f"{URL}/input", "body": "${input}"}},
           {"id": "b", "http": {"url": f"{URL}/output/${{a.numbers.1}}", "body": "${a.numbers}"}})
    done = demo.coterie("saga", "start", "exact", "--input", NUMBERS, "--wait", "60", "--output", "json")
    claim(done.code == 0 and f'"input":{NUMBERS}' in done.out, "the saga completes and shows its input", done)
    claim(Service.bodies["/input"][0] == Service.bodies["/output/25000000000000000000"][0] == NUMBERS,
          "steps get every digit", Service.bodies)

    request = f'{{"participants":[{{"url":"{URL}/pay","payload":{NUMBERS}}}]}}'
    status, text = admin(demo, "POST", "/keyspaces/sagas/transactions/exact", request)
    claim(status == 200 and f'"payload":{NUMBERS}' in Service.bodies["/pay"][0], "a participant gets every digit", text, Service.bodies)

    wait_for("a keyspace of events is created",
             lambda: demo.coterie("keyspace", "create", "ledger", "--model", "events", "--replicas", "1").code == 0, 60)
    wait_for("an event is appended", lambda: demo.coterie("events", "append", "ledger", "s", "Paid", f'{{"n":{NUMBERS}}}').code == 0)
    read = demo.coterie("events", "read", "ledger", "s", "--output", "json")
    claim(NUMBERS in read.out, "an event keeps every digit", read)


def a_value_cannot_change_a_path(demo):
    define(demo, "cart", {"id": "a", "http": {"url": f"{URL}/cart/${{input}}"}})
    done = demo.coterie("saga", "start", "cart", "--input", '".."', "--wait", "60")
    claim("compensated" in done.out and "would change the URL's path" in done.out, "the step is refused", done)
    claim(not any(path.startswith("/cart") for path in Service.bodies), "no request is sent", Service.bodies)


YAML_MEANS = {
    "[~, null, Null, NULL, nULL, {a: }]": '[null,null,null,null,"nULL",{"a":null}]',
    "[true, True, FALSE, yes, no, on, tRUE]": '[true,true,false,"yes","no","on","tRUE"]',
    "[010, +7, -0012, 0o17, 0xfF, 0x, 0o8, -0x1, 1_000, 1:30, 0b1]": '[10,7,-12,15,255,"0x","0o8","-0x1","1_000","1:30","0b1"]',
    "[.5, -1., +1.50e+3, 1e3, 1234567.891, ., 1e, 1.2.3]": '[0.5,-1.0,1.50e+3,1e3,1234567.891,".","1e","1.2.3"]',
    NUMBERS: NUMBERS,
    "['1', \"true\", !!str 1, ! 1, !!int '0x10', !!float 1, !!null '', !!seq []]": '["1","true","1","1",16,1,null,[]]',
    "[&a {200: x, true: y}, *a, &a [&a 1], *a]": '[{"200":"x","true":"y"},{"200":"x","true":"y"},[1],1]',
}
YAML_REFUSED = {
    "{a: 1, 'a': 2}": "duplicate key", "{<<: {a: 1}}": "merge keys", "-.inf": "JSON number", ".NaN": "JSON number",
    "0x10000000000000000": "JSON number", "!!int 1.5": "!!int", "!!binary aGk=": "!!binary", "!!set {a}": "!!set", "!mine 1": "!mine",
    "{0x10: a}": "key must be a string", "{[a]: b}": "key must be a string", "*nothing": "no anchor", "[?x]": "a space must follow",
    "a\u2028b": "U+2028", "1\n---\n2": "more than one document", "[" * 70 + "]" * 70: "64 levels",
    "[&a0 x, " + ", ".join(f"&a{i + 1} [*a{i}, *a{i}]" for i in range(30)) + "]": "100,000 values",
}


def yaml_follows_the_core_schema(demo):
    def apply(value, head=""):
        text = f"{head}saga: yaml\nsteps:\n- id: a\n  http:\n    url: {URL}/yaml\n    body: {value}\n"
        return demo.coterie("saga", "apply", "-", stdin=text)

    everything = f"[{', '.join(YAML_MEANS)}]"
    wait_for("the definition is accepted", lambda: apply(everything, "%YAML 1.2\n---\n").code == 0, 60, lambda: apply(everything))
    claim((done := demo.coterie("saga", "start", "yaml", "--wait", "60")).code == 0, "the saga completes", done)
    claim(Service.bodies["/yaml"][0] == f"[{','.join(YAML_MEANS.values())}]", "each value means what YAML says", Service.bodies["/yaml"])
    for value, why in YAML_REFUSED.items():
        claim((refused := apply(value)).code != 0 and why in refused.err, f"refused: {value}", refused)
    claim("only YAML 1.2" in apply("yes", "%YAML 1.1\n---\n").err, "YAML 1.1 is refused")


def a_script_cannot_forge_a_log_line(demo):
    script = r"redis.log(redis.LOG_WARNING, 'first\r\nforged \27[2J')"
    log = demo.directory / "n1.log"
    evaluate = "redis-cli", "-h", demo.nodes["n1"]["address"], "-n", 1, "EVAL", script + " return 'done'", 0
    wait_for("the script runs", lambda: run(*evaluate).out == "done\n", 60)
    claim(rb"first\r\nforged \x1b[2J" in log.read_bytes(), "control characters are escaped", log.read_bytes()[-500:])


def drawn_texts():
    """Long texts of each character width, shifted so that any cut falls inside a character of some; then texts that are not UTF-8."""
    draw = random.Random(7)
    valid = ["x" * shift + character * size for character in "ü€😀" for shift in (0, 1, 2) for size in (9, 400)]
    invalid = [bytes(draw.choice(b'a"\\\x80\xbf\xc3\xed\xf4\xff') for _ in range(size)) + b"\xff" for size in (5, 60, 900)]
    return valid, [text.decode(errors="surrogateescape") for text in invalid]


def requests_that_name(text):
    quoted = urllib.parse.quote(text, errors="surrogateescape")
    for path in ("keyspaces/{}", "keyspaces/{}/feed?from=now", "keyspaces/main/feed?from={}", "views/{}", "keyspaces/sagas/sagas/{}",
                 "keyspaces/sagas/transactions/{}"):
        yield "GET", "/" + path.format(quoted), None
    yield "POST", f"/nodes/{quoted}/drain", None
    yield "POST", "/keyspaces/main/lead", {"node": text}
    for body in ({"name": text}, {text: "x"}, {"name": "k", "read_level": text}):
        yield "POST", "/keyspaces", body
    yield "POST", "/views", {"name": text, "from": [text], "select": text}
    yield "POST", "/users", {"do": "add_user", "name": text, "password": "a long password"}
    yield "POST", "/users", {"do": "add_role", "role": text}
    yield "POST", "/users", {"do": "grant", "role": text, "access": "read", "keyspace": text}
    yield "POST", "/keyspaces/sagas/saga-definitions", {"saga": text, "steps": [{"id": text, text: 1}]}
    yield "POST", "/keyspaces/sagas/sagas", {"saga": text, "id": text}


def any_text_survives_a_restart(demo):
    valid, invalid = drawn_texts()
    texts = valid + invalid

    def ask(text, method, path, body=None):
        status, answer = admin(demo, method, path, body)
        claim(text in invalid or "\\\\x" not in answer, "valid text is not cut inside a character", path, answer)
        return status, answer

    retry = {"maxAttempts": 1000, "initialBackoff": "2s", "backoffMultiplier": 1}
    for number, text in enumerate(texts):
        url = serve(8001 + number)  # one service for all would open its circuit breaker
        define(demo, f"failing{number}", {"id": "a", "http": {"url": f"{url}/fail/s{number}"}, "retry": retry})
        for request in requests_that_name(text):
            ask(text, *request)
        Service.failures[f"/fail/s{number}"] = Service.failures[f"/fail/t{number}"] = text.encode(errors="surrogateescape")
        saga = {"saga": f"failing{number}", "id": f"s{number}", "input": "" if text in invalid else text}
        begun = ask(text, "POST", "/keyspaces/sagas/sagas", saga)
        claim(begun[0] == 200, "a saga begins", begun)
        participants = [{"url": f"{url}/fail/t{number}"}]
        begun = ask(text, "POST", f"/keyspaces/sagas/transactions/t{number}", {"participants": participants, "vote_within_ms": 100})
        claim(begun[0] == 200, "a transaction begins", begun)
    for number, text in enumerate(texts):
        wait_for("the service's error is stored", lambda n=number, t=text: "HTTP 503" in ask(t, "GET", f"/keyspaces/sagas/sagas/s{n}")[1])
    users = admin(demo, "GET", "/users")

    claim(demo.coterie("fault", "kill", "n1").code == 0, "the node is killed")
    Service.failures.clear()
    claim(demo.coterie("fault", "restart", "n1").code == 0, "the node restarts")
    wait_for("the node answers", lambda: demo.ready("n1"))
    for number, text in enumerate(texts):
        for path, end in ((f"sagas/s{number}", '"state":"completed"'), (f"transactions/t{number}", '"ended":true')):
            wait_for(f"{path} ends", lambda t=text, p=path, e=end: e in ask(t, "GET", f"/keyspaces/sagas/{p}")[1])
    for text in valid:
        saga = json.loads(admin(demo, "GET", f"/keyspaces/sagas/sagas/s{texts.index(text)}")[1])
        claim(saga["input"] == text, "the input is unchanged", saga)
    claim(admin(demo, "GET", "/users") == users, "users and roles are unchanged", users)
    for path in ("status", "keyspaces", "nodes", "views", "audit?lines=1000", "slow", "keyspaces/sagas/sagas",
                 "keyspaces/sagas/transactions?ended=1"):
        claim((listed := admin(demo, "GET", "/" + path))[0] == 200, f"{path} is readable", listed)


if __name__ == "__main__":
    serve(8000)
    main(numbers_keep_their_digits, a_value_cannot_change_a_path, yaml_follows_the_core_schema, a_script_cannot_forge_a_log_line,
         any_text_survives_a_restart, cluster=DemoCluster(nodes=1))
