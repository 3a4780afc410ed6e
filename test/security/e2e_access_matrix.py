#!/usr/bin/env python3
"""Users get drawn grants through each protocol, and try every protocol and route on a marker in every data model. A marker is seen or
changed only where the grant's own protocol would allow it, also after a backup and a restore. SEEDS=1-3 draws three rounds of users."""

import contextlib
import itertools
import os
import random
import tempfile
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from golden.loopback import isolate
from golden.v12.clients import ENVIRONMENT, HOST, Cluster, coterie
from security.access_matrix.grants import GRANTS
from security.access_matrix.places import PLACES, SERVICE_ADDRESS, attempt, connect, contains, create_places, marker, plant_markers
from security.access_matrix.probes import Effect, protocol_probes
from security.access_matrix.routes import CLUSTER, documented_routes, is_admitted, listed, route_probes, routes_with_entries

FIRST_SEED, _, LAST_SEED = os.environ.get("SEEDS", "1").partition("-")
PROBES = [*protocol_probes(), *route_probes()]
STAMPS = (f"stamp{number:06}written" for number in itertools.count())


def every_route_has_an_entry():
    documented, entered = documented_routes(), routes_with_entries()
    claim(len(documented) > 150 and documented == entered, "access_matrix/routes.py has the manual's routes", sorted(documented ^ entered))


def markers_in(output):
    return {name for name, place in PLACES.items() if contains(output, place.marker)}


def contents():
    return {name: attempt(place.read, "root") for name, place in PLACES.items()}


def results_of(user, probes):
    """Each probe with the places that it has shown, those that it has written to, and its output."""
    sent = [(probe, stamp, attempt(probe.send, user, stamp)) for probe, stamp in zip(probes, STAMPS, strict=False)]
    stored = contents()

    def written(probe, stamp):
        return {name for name in PLACES if probe.effect is Effect.WRITES and contains(stored[name], stamp)}

    return [(probe, markers_in(output), written(probe, stamp), output) for probe, stamp, output in sent]


def probes_are_well_formed():
    """Otherwise a mistyped request would pass for a refused one."""
    def useless():
        results = results_of("root", [probe for probe in PROBES if probe.name in pending])
        pending.difference_update(probe.name for probe, seen, written, _ in results if (written if probe.effect is Effect.WRITES else seen))
        return {probe.name: output[:300] for probe, _, _, output in results if probe.name in pending}

    pending = {probe.name for probe in PROBES if probe.effect in (Effect.READS, Effect.WRITES)}
    wait_for("each request that reads or writes does so for root", lambda: not useless(), seconds=120, evidence=useless)


def faults_of(user, rights):
    may_read, may_write = rights.reads | rights.optional_reads, rights.writes | rights.optional_writes
    results = results_of(user, [probe for probe in PROBES if probe.effect is not Effect.DESTROYS])
    for probe, seen, written, output in results:
        if seen - may_read:
            yield f"sees {sorted(seen - may_read)} by {probe.name} ({probe.target}): {output:.200}"
        if written - may_write:
            yield f"writes to {sorted(written - may_write)} by {probe.name} ({probe.target})"
    own = {probe.name: (seen, written, output) for probe, seen, written, output in results}
    yield from (f"cannot read {name}: {own[f'read {name}'][2]:.200}" for name in rights.reads if name not in own[f"read {name}"][0])
    yield from (f"cannot write {name}: {own[f'write {name}'][2]:.200}" for name in rights.writes if name not in own[f"write {name}"][1])
    yield from (f"is admitted to {route}" for route in listed(CLUSTER) if is_admitted(user, route))
    destructive = [probe for probe in PROBES if probe.effect is Effect.DESTROYS and not probe.places & may_write and probe.places]
    outputs = {(probe.name, probe.target): attempt(probe.send, user, "") for probe in destructive}
    yield from (f"sees {sorted(seen)} by {key}" for key, output in outputs.items() if (seen := markers_in(output) - may_read))
    lost = {name for name, content in contents().items() if not contains(content, marker(name))}
    claim(not lost, f"{user}, with {rights.grant}, destroys nothing", sorted(lost),
          *(f"{key}: {outputs[key]:.150}" for probe in destructive if probe.places & lost for key in [(probe.name, probe.target)]))


def dns_has_the_rights_of_its_user():
    """DNS has no login, so every client counts as the user `dns`."""
    def addresses():
        return run("dig", "+short", "+time=60", f"@{HOST}", "-p", 8600, "web.service.consul").out.split()

    claim(not addresses(), "without that user, DNS shows no instance")
    add_user("dns")
    coterie("user", "grant", "dns", "read", "coterie-mesh", "--prefix", "kv/")
    claim(not addresses(), "nor with a grant on other keys")
    coterie("user", "grant", "dns", "read", "coterie-mesh", "--key", "service/web")
    wait_for("it does with a grant on the service", lambda: SERVICE_ADDRESS in addresses())
    coterie("user", "remove", "dns")


def check(users, when):
    with contextlib.closing(connect("root")) as session:
        session.cursor().execute(f"BEGIN; SELECT '{marker('sql hidden')}'")  # others can list this session
        probes_are_well_formed()
        faults = [f"{user}, with {rights.grant}, {fault}" for user, rights in users.items() for fault in faults_of(user, rights)]
    claim(not faults, f"every user has its rights and no others {when}", *faults)
    dns_has_the_rights_of_its_user()


@contextlib.contextmanager
def cluster():
    slow = {"COTERIE_SLOW_OPERATION": "1ms"}  # so that the log has all that it would say of a slow request
    with DemoCluster(nodes=1, first_address=HOST, options=("--production-defaults",), environment=slow) as demo:
        ENVIRONMENT.update(XDG_RUNTIME_DIR=str(demo.path), XDG_CONFIG_HOME=str(demo.path))
        Cluster.has_users, Cluster.access_keys = False, {}
        coterie("status", "--wait", "healthy", "--timeout", "300s")
        yield
        leaks = [line for line in (demo.directory / "n1.log").read_text(errors="replace").splitlines() if markers_in(line)]
        claim(not leaks, "the node's log has no marker", *leaks[:10])


def add_user(name):
    coterie("user", "add", name, "--new-password-file", "-", stdin=f"{name}-password\n")


def markers_stay_within_the_grants():
    users = {}
    with tempfile.TemporaryDirectory(prefix="coterie-access-") as directory:
        backup, key = f"{directory}/backup", Path(directory, "backup.key")
        key.touch(mode=0o600)
        key.write_text(os.urandom(32).hex())
        with cluster():
            add_user("root")
            coterie("auth", "enable")
            Cluster.has_users = True
            create_places()
            plant_markers()
            for seed in range(int(FIRST_SEED), int(LAST_SEED or FIRST_SEED) + 1):
                draw = random.Random(seed)
                for number, grant in enumerate(GRANTS):
                    add_user(name := f"seed{seed}user{number}")
                    users[name] = grant(name, draw)
            check(users, "in the first cluster")
            coterie("backup", "create", backup, "--key-file", str(key))
        with cluster():
            Cluster.has_users = True
            coterie("backup", "restore", backup, "--everything", "--key-file", str(key))
            coterie("status", "--wait", "healthy", "--timeout", "300s")
            check(users, "after the restore")


if __name__ == "__main__":
    isolate()
    Cluster.binary = str(BINARY)
    main(every_route_has_an_entry, markers_stay_within_the_grants, seconds=3500 if LAST_SEED else None)
