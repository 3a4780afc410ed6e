#!/usr/bin/env python3
"""Statements of several sessions in given orders: they see, wait for and leave behind what they do on Debian's PostgreSQL."""

from pathlib import Path

from demo_cluster import claim, main
from protocols.postgres.interleaving.servers import Servers, start_postgres
from protocols.postgres.interleaving.specs import Spec
from protocols.postgres.interleaving.verdicts import ABORTS, PERMITTED, UNSUPPORTED, WRONG, Verdict, summary

SQL = Path(__file__).resolve().parents[2] / "sql"


def strict_verdict(comparison):
    """Only the victim of a conflict and the order of serializable transactions may differ."""
    verdict = comparison.verdict()
    outcomes = [*comparison.seen.outcomes.values(), *comparison.expected.outcomes.values()]
    levels = {transaction.level for step, transaction in comparison.owner.items() if not step.closing}
    may_differ = levels == {"serializable"} or any(outcome.error in ABORTS for outcome in outcomes)
    return Verdict(WRONG, verdict.reason) if verdict.kind == UNSUPPORTED or verdict.kind == PERMITTED and not may_differ else verdict


def sessions_see_what_they_would_see_in_postgresql():
    specs = map(Spec, sorted(SQL.glob("interleaved/*.spec")))
    with Servers(nodes=1) as servers:
        verdicts = sum(servers.map(lambda spec: spec.judge(servers, strict_verdict), specs), [])
    claim(verdicts and not any(map(Verdict.fails, verdicts)), "nothing differs that may not", summary(verdicts))


if __name__ == "__main__":
    start_postgres()
    main(sessions_see_what_they_would_see_in_postgresql)
