#!/usr/bin/env python3
"""Wagtail, unmodified, indexes and searches its pages on three nodes: with ranking, phrases, autocomplete and trigrams."""

from applications.postgres_applications import SOURCES, claim_finished, new_database, python
from demo_cluster import main
from protocols.postgres.e2e_sql import SqlCluster


def wagtail_searches_pages(demo):
    claim_finished(python("wagtail", SOURCES / "wagtail/search_site.py", *new_database(demo, "wagtail")))


if __name__ == "__main__":
    main(wagtail_searches_pages, cluster=SqlCluster(stable_leaders=True))
