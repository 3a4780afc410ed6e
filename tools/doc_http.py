#!/usr/bin/env python3
"""Checks docs/reference/http-api.md against the routes in the code, and generates its table of etcd gateway paths.

The descriptions are written in the page, one table row for each route. The check fails for

- an admin route whose method, path or permission differs between the page and the route table;
- a path segment that etcd's handler compares with and no documented route has, or a documented one that no handler knows;
- a queue route, or a request recorded in test/surface/entries, without a row of the same method and path;
- a row without a description.
"""

import argparse
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = ROOT / "docs/reference/http-api.md"
DOORS = ROOT / "src/door"
ROUTE_TABLE, ETCD_HANDLER = DOORS / "admin/routes.cc", DOORS / "etcd/http.cc"
# The column "Needs" for each permission of the route table. For kPerObject the page names what the handler checks.
NEEDS = {"Public": "nothing", "Monitoring": "nothing", "AnyUser": "user", "Cluster": "cluster", "ReadWrite": "read, write"}
COMPARISON = re.compile(r'\b(?:path|what|rest|part|verb)(?: [=!]= |\.(?:starts|ends)_with\(|, )"([\w/-]+)"')
ROW = re.compile(r"^\| `(GET|POST|PUT|DELETE) (/[^`]*)` \|(.*)\|$", re.M)
GENERATED = re.compile(r"(<!-- gateway: begin[^\n]*-->\n).*?(<!-- gateway: end -->)", re.S)


def gateway_table() -> str:
    paths = re.findall(r'^COT_ETCD_PATH\("([^"]+)", "\w+\.(\w+)", "(\w+)"\)', (DOORS / "etcd/gateway_paths.inc").read_text(), re.M)
    return "| Path | gRPC method |\n|---|---|\n" + "".join(f"| `{path}` | {service}.{method} |\n" for path, service, method in paths)


def known_requests() -> set[tuple[str, str]]:
    """The method and path of each queue route, and of each request in the public surface."""
    verbs = re.findall(r'Verb\{"(\w*)", "([A-Z]+)"', (DOORS / "queues/plain.cc").read_text())
    requests = {(method, f"/v1/queues/jobs/{verb}".rstrip("/")) for verb, method in verbs}
    for entries in (ROOT / "test/surface/entries").glob("http-*.txt"):
        requests.update(re.findall(r"^([A-Z]+) :\d+(/[^?:\s]*)", entries.read_text(), re.M))
    return requests


def admin_problems(page: str) -> list[str]:
    section = page.partition("## Admin port")[2].partition("## Queue port")[0]
    documented = {f"{method} {path}": rest.partition("|")[0].strip() for method, path, rest in ROW.findall(section)}
    # A route with a condition comes before the general one, which therefore replaces it here.
    table = re.findall(r'^ +\{"([A-Z]+)", "([^"[+*]+)[^"]*", k(\w+),', ROUTE_TABLE.read_text(), re.M)
    served = {f"{method} {path}": permission for method, path, permission in table}
    found = [f"{route} is not in the route table" for route in sorted(documented.keys() - served.keys())]
    for route, permission in served.items():
        needs = NEEDS.get(permission, permission.removeprefix("Stream").removeprefix("Group").lower())
        if route not in documented:
            found.append(f"{route} is served, but the page has no row for it")
        elif permission != "PerObject" and documented[route] != needs:
            found.append(f"{route} needs {needs}, but the page says {documented[route]}")
    return found


def problems(page: str) -> list[str]:
    rows = ROW.findall(page)
    found = [f"{method} {path} has no description" for method, path, rest in rows if not rest.rpartition("|")[2].strip()]
    segments = {segment for _, path, _ in rows for segment in path.split("/") if segment and not segment.isupper()}
    for literal in sorted(set(COMPARISON.findall(ETCD_HANDLER.read_text()))):
        if not set(literal.strip("/").split("/")) <= segments | {""}:
            found.append(f'{ETCD_HANDLER.relative_to(ROOT)} serves "{literal}", which the page does not describe')
    for handler in (DOORS / "admin/users.cc", DOORS / "admin/sagas.cc"):  # they dispatch on the member "do" of a request's body
        actions = sorted(set(COMPARISON.findall(handler.read_text())))
        found += [f'{handler.relative_to(ROOT)} serves "{one}", which the page lacks' for one in actions if f"`{one}`" not in page]
    code = "".join(path.read_text() for path in [ROUTE_TABLE, ETCD_HANDLER, DOORS / "queues/plain.cc"])
    found += [f'no handler knows "{segment}"' for segment in sorted(segments) if not re.search(rf'["/]{segment}["/[]', code)]
    patterns = [(method, re.sub(r"[A-Z]+", "[^/]+", path)) for method, path, _ in rows]
    for method, path in sorted(known_requests()):
        if not any(method == documented and re.fullmatch(pattern, path) for documented, pattern in patterns):
            found.append(f"{method} {path} is served, but the page has no row for it")
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", help="ignored: the routes are read from the sources")
    parser.add_argument("--write", action="store_true", help="update the generated table")
    options = parser.parse_args()
    page = PAGE.read_text()
    wanted, tables = GENERATED.subn(lambda match: match[1] + gateway_table() + match[2], page)
    found = problems(wanted) + admin_problems(wanted)
    if tables != 1:
        found.append("the markers of the gateway table are missing")
    elif options.write:
        PAGE.write_text(wanted)
    elif wanted != page:
        found.append("the gateway table is out of date; run tools/doc_http.py --write")
    for problem in found:
        print(f"{PAGE.relative_to(ROOT)}: {problem}", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
