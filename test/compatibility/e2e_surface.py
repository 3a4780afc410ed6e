#!/usr/bin/env python3
"""The public surface only grows: every entry in surface/entries/ is still offered by the binary and by a running demo.

    e2e_surface.py BINARY            checks
    e2e_surface.py BINARY --update   also adds what is new to the list

docs/compatibility-tests.md describes the entries."""

import json
import re
import shlex
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from surface import scenario

ROOT = Path(__file__).resolve().parents[2]
ENTRIES, WITHDRAWN = ROOT / "test/surface/entries", ROOT / "test/surface/withdrawn.txt"
UPDATE = "--update" in sys.argv
STORED = {entry for path in ENTRIES.glob("*.txt") for entry in path.read_text().splitlines()}
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}
# Not recorded: elements and types that depend on the machine's load, and objects whose keys are prose.
OPAQUE = re.compile(r"\b(conditions|operations)\[\]|sections\[\]\.(rows|tests)")
UNTYPED = ("by", "round_trip_us", "failure", "leader", "coordinator")
NOT_APPLIED = (2, 6)  # exit codes


def fields(value, path=""):
    """Each field's path, and its path with its type unless it is null."""
    if isinstance(value, list):
        for item in value:
            yield from fields(item, f"{path}[]")
    elif isinstance(value, dict) and not OPAQUE.search(path):
        for name, item in value.items():
            yield f"{path}.{name}"
            if item is not None and name not in UNTYPED:
                yield f"{path}.{name} {TYPES[type(item)]}"
            yield from fields(item, f"{path}.{name}")


def fields_of_text(text):
    """Of one JSON document, or of one on each line."""
    try:
        return set(fields(json.loads(text)))
    except ValueError:
        return {field for line in text.splitlines() if line.startswith("{") for field in fields(json.loads(line))}


def fields_of_change(text, nested):
    """A change is observed only once, and how far its inner parts have got depends on timing."""
    return {field for field in fields_of_text(text) if nested or field.count(".") == 1}


class Surface:
    """Collects entries, "SOURCE: FACT", and runs the scenario's steps."""

    def __init__(self, demo):
        self.demo, self.found, self.last, self.timeout = demo, set(), None, 90
        self.names = {"home": demo.path, "address": demo.nodes["n1"]["address"]}

    def add(self, source, facts):
        self.found |= {f"{source}: {fact}" for fact in facts}

    def poll(self, source, observe):
        """Observes until every stored fact has shown, since a busy cluster may be slow to get there."""
        wanted = {entry.removeprefix(f"{source}: ") for entry in STORED if entry.startswith(f"{source}: ")}
        seen = wait_for(f"{source} succeeds", observe, evidence=lambda: self.last)
        deadline = time.monotonic() + self.timeout
        while not wanted <= seen and time.monotonic() < deadline:
            time.sleep(0.2)
            seen |= observe()
        if not wanted <= seen:
            self.timeout = 5  # the test has failed, and only collects what else is missing
        if UPDATE:  # what shows only for a moment is not stored
            time.sleep(0.3)
            seen &= wanted | wait_for(f"{source} succeeds", observe)
        self.add(source, seen)

    def run(self, line, stdin=""):
        words = [word.format(**self.names) if re.search(r"\{\w+\}", word) else word for word in shlex.split(line)]
        self.last = self.demo.coterie(*words, "--output", "json", stdin=stdin)
        return self.last

    def show(self, line, code=0):
        """A command that changes nothing."""
        def observe():
            done = self.run(line)
            return {f"exit {code}", *fields_of_text(done.out)} if done.code == code else set()
        self.poll(f"coterie {line}", observe)

    def change(self, line, stdin="", nested=False):
        wait_for(f"coterie {line} is served", lambda: self.run(line, stdin).code not in NOT_APPLIED, evidence=lambda: self.last)
        claim(self.last.code == 0, f"coterie {line} succeeds", self.last)
        self.add(f"coterie {line}", {"exit 0", *fields_of_change(self.last.out, nested)})

    def responses(self, request, body, status, port):
        """From each node that gives this status: some requests are answered only by a leader."""
        method, path = request.format(**self.names).split()
        data = None if method == "GET" else (body if isinstance(body, str) else json.dumps(body)).encode()
        for node in self.demo.nodes.values():
            url = f"http://{node['address']}:{port}{path}"
            try:
                response = urllib.request.urlopen(urllib.request.Request(url, data, method=method), timeout=120)
            except urllib.error.HTTPError as refusal:
                response = refusal
            with response:
                self.last = response.read().decode(errors="replace")
            if response.status == status:
                yield self.last

    def get(self, path, status=200, port=7070):
        def observe():
            texts = list(self.responses(f"GET {path}", None, status, port))
            return {f"status {status}"}.union(*map(fields_of_text, texts)) if texts else set()
        self.poll(f"GET :{port}{path}", observe)

    def send(self, request, body="", status=200, port=7070, nested=False):
        """A request that changes something, sent to one node after the other until one takes it. Returns the response's text."""
        taken = wait_for(f"{request} succeeds", lambda: next(([text] for text in self.responses(request, body, status, port)), None),
                         seconds=120, evidence=lambda: self.last)
        self.add(request.replace(" ", f" :{port}"), {f"status {status}", *fields_of_change(taken[0], nested)})
        return taken[0]


def add_command_line(surface):
    for command, words in re.findall(r"^    '([^']*)'\) words='([^']*)'", run(BINARY, "completion", "bash").out, re.M):
        surface.add(f"command coterie {command}".strip(), set(words.split()) - {"--help"})
    for error in run(BINARY, "errors", "--output", "json").json():
        surface.add("error", [f"{error['code']} {error['name']} exit {error['exit_code']}"])
    shown = run(BINARY, "start", "--data-dir", "unused", "--show-config", "--output", "json").json()
    surface.add("setting", [setting["name"] for setting in shown])
    live = wait_for("the settings are listed", lambda: next(surface.responses("GET /settings", None, 200, 7070), None))
    surface.add("live setting", [setting["name"] for setting in json.loads(live)["settings"]])


def add_metrics(surface):
    """A demo serves only the families that it has a value for; the table from which all of them are served has the rest."""
    table = (ROOT / "src/base/metric_table.inc").read_text()
    for kind, name, labels in re.findall(r'^COT_METRIC\(\s*\w+,\s+k(\w+),\s+"(\w+)",\s+"([\w,]*)"', table, re.M):
        surface.add(f"metric {name}", [kind.lower(), *(f"label {label}" for label in labels.split(",") if label)])
    served = next(surface.responses("GET /metrics", None, 200, 7070))
    families = {f"metric {name}: {kind}" for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", served, re.M)}
    claim(families and families <= surface.found, "the tables have every metric that is served", families - surface.found)


def nothing_is_missing():
    with DemoCluster(nodes=3, environment={"COTERIE_REQUEST_TIMEOUT": "60s"}) as demo:
        surface = Surface(demo)
        add_command_line(surface)
        scenario.play(surface)
        add_metrics(surface)
    missing = sorted(STORED - surface.found)
    claim(not missing, f"{len(missing)} entries of the public surface are gone", *missing)
    # A field with a type needs no second entry without one.
    implied = {entry.rpartition(" ")[0] for entry in surface.found | STORED if entry.rpartition(" ")[2] in TYPES.values()}
    new = surface.found - STORED - implied - withdrawn()
    if UPDATE:
        store(STORED | new)
    if new:
        print(f"{len(new)} new entries" + (" were added" if UPDATE else f"; add them with: test/run e2e_surface {sys.argv[1]} --update"))


def file_of(entry):
    if command := re.match(r"(?:command )?coterie( [\w-]+)?", entry):
        return command[0].removeprefix("command ").replace(" ", "-")
    if route := re.match(r"[A-Z]+ :\d+/(\w+)", entry):
        return f"http-{route[1]}"
    return re.match(r"(?:live )?(\w+)", entry)[1] + "s"


def store(entries):
    for name in set(map(file_of, entries)):
        (ENTRIES / f"{name}.txt").write_text("".join(f"{entry}\n" for entry in sorted(entries) if file_of(entry) == name))


def withdrawn():
    """Entries with a reason, as "ENTRY  # REASON"."""
    return set(re.findall(r"^([^#\n].*?)  # \S.*$", WITHDRAWN.read_text(), re.M))


def the_list_only_grows():
    history = run("git", "-c", "safe.directory=*", "-C", ROOT, "log", "--patch", "--no-color", "--no-renames", "--format=", "--", ENTRIES)
    claim(history.code == 0, "git shows the list's history", history)
    dropped = sorted(set(re.findall(r"^\+(?!\+\+ )(.+)$", history.out, re.M)) - STORED - withdrawn())
    claim(not dropped, f"entries left the list without a reason in {WITHDRAWN.name}", *dropped)


if __name__ == "__main__":
    if UPDATE:
        sys.argv.remove("--update")
    main(the_list_only_grows, nothing_is_missing)
