#!/usr/bin/env python3
"""pgvector's types give the results and errors of the original, and its Python client and LangChain's stores work."""

import contextlib
import math
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile

from demo_cluster import BINARY, DemoCluster, claim, main, wait_for
from protocols.postgres.replication_support import connect, rows, state_of, url
from software import fetched

PACKAGES = BINARY.parent / "pgvector_peer"


@contextlib.contextmanager
def original(*options):
    """Gives the connection string of a new PostgreSQL server that has pgvector."""
    programs = PACKAGES / "conda/env/bin"
    with tempfile.TemporaryDirectory() as home:
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(home, user)
        subprocess.run([programs / "initdb", "-D", f"{home}/data", "-U", "postgres", "-A", "trust", "--no-sync", "--locale=C", "-E",
                        "UTF8"],
                       user=user, cwd=home, check=True, capture_output=True)
        with subprocess.Popen([programs / "postgres", "-D", f"{home}/data", "-k", home, "-h", "", *options], user=user, cwd=home,
                              stderr=subprocess.DEVNULL) as server:
            try:
                yield f"host={home} user=postgres"
            finally:
                server.send_signal(3)  # SIGQUIT: an immediate shutdown


def install(connection):
    wait_for("the cluster is upgraded", lambda: state_of(connection, "CREATE EXTENSION IF NOT EXISTS vector") != "0A000")
    return connection


def drawn_expression(draw):
    def number():
        if draw.random() < 0.9:
            return str(draw.choice([0, 1, -1, 2, draw.randint(-9, 9) / 4, round(draw.uniform(-300, 300), 3)]))
        return draw.choice(["-0", "1e-46", "1e-8", "65504", "65520", "3e38", "4e38", "NaN", "-inf", "+.5", "0x1p2", " 1 ", "", "1e", "x"])

    def literal(kind, size):
        if kind == "sparsevec":
            text = "{" + ",".join(f"{draw.randint(draw.random() < 0.97, size)}:{number()}"
                                  for _ in range(draw.randint(0, 2))) + f"}}/{size}"
        else:
            text = "[" + ",".join(number() for _ in range(size)) + "]"
        if draw.random() < 0.1:
            at = draw.randrange(len(text))
            text = text[:at] + draw.choice(["", " ", ",", "]", "}", "/", "-"]) + text[at + draw.randrange(2):]
        return f"'{text}'::{kind}"

    kinds = ["vector", "halfvec", "sparsevec"]
    kind, size = draw.choice(kinds), draw.choice([1, 2, 3, 3, 3])
    a, b = literal(kind, size), literal(kind if draw.random() < 0.9 else draw.choice(kinds), size + (draw.random() < 0.05))
    order = ["<", "=", ">=", "<>"] if a[-12:] == b[-12:] or kind != "sparsevec" else ["="]
    return draw.choice([
        a, f"{a} {draw.choice(['<->', '<#>', '<=>', '<+>', '+', '-', '*', '||', *order])} {b}", f"inner_product({a}, {b})",
        f"{draw.choice(['vector_dims', 'vector_norm', 'l2_norm', 'l2_normalize', 'binary_quantize', kind + '_send'])}({a})",
        f"subvector({a}, {draw.randint(-1, 4)}, {draw.randint(0, 4)})", f"{a}::{draw.choice([*kinds, 'real[]'])}",
        f"{a}::{kind}({draw.randint(0, 3)})", f"(SELECT {draw.choice(['avg', 'sum'])}(v) FROM (VALUES ({a}), (NULL), ({b})) t (v))",
        f"'{{{number()},{draw.choice([number(), 'NULL'])}}}'::{draw.choice(['int', 'real', 'float8', 'numeric'])}[]::{kind}"
        .replace("0x1p2", "4"),
        f"B'{draw.getrandbits(5):05b}' {draw.choice(['<~>', '<%>'])} B'{draw.getrandbits(draw.choice([5, 5, 6])):05b}'"])


DEFINITIONS = [
    "CREATE TABLE t (v vector(3), h halfvec(2001), s sparsevec(9), b bit(4), free vector, wide vector(2001))",
    "INSERT INTO t (v) VALUES ('[1,2]')", "INSERT INTO t (v) VALUES (ARRAY[1,2,3]), ('[-0,0,0]'), ('[0,0,0]')",
    "SELECT count(DISTINCT v) FROM t",
    "SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 ORDER BY attnum",
    *(f"CREATE INDEX ON t USING {rest}" for rest in [
        "btree (v)", "hnsw (v)", "ivfflat (v)", "hnsw (free vector_l2_ops)", "hnsw (wide vector_l2_ops)", "hnsw (h halfvec_ip_ops)",
        "hnsw (v halfvec_l2_ops)", "ivfflat (v vector_l1_ops)", "hnsw (s sparsevec_cosine_ops)", "hnsw (b bit_jaccard_ops)",
        "hnsw (v vector_l2_ops) WITH (m = 1)", "hnsw (v vector_l2_ops) WITH (m = 40)",
        "hnsw (v vector_l2_ops) WITH (m = 8, ef_construction = 16)",
        "ivfflat (v) WITH (lists = 0)", "ivfflat (v) WITH (m = 2)", "hnsw (v vector_l2_ops, v vector_ip_ops)",
        "hnsw (v vector_l2_ops DESC)",
        "hnsw ((free::halfvec(3)) halfvec_l2_ops) WHERE v IS NULL", "hnsw ((binary_quantize(v)::bit(3)) bit_hamming_ops)"]),
    "CREATE UNIQUE INDEX ON t USING hnsw (v vector_l2_ops)", "SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY 1",
    "SHOW hnsw.ef_search", "SET hnsw.ef_search = 0", "SET ivfflat.probes = 10", "SET hnsw.iterative_scan = fast", "DROP EXTENSION vector",
    "DROP TABLE t"]


def is_close(ours, theirs):
    """Sums of floats depend on their order."""
    if ours == theirs:
        return True
    numbers = [re.fullmatch(r"\[\('(-?[\d.e+-]+)',\)\]", str(one)) for one in (ours, theirs)]
    return all(numbers) and math.isclose(*(float(one.group(1)) for one in numbers), rel_tol=1e-5, abs_tol=1e-6)


def results_and_errors_are_pgvectors(demo):
    draw = random.Random(int(os.environ.get("SEED", "1")))
    with original() as theirs:
        servers, differences = [install(connect(url(demo))), install(connect(theirs))], []
        for text in [*DEFINITIONS, *(f"SELECT ({drawn_expression(draw)})::text" for _ in range(6000))]:
            answers = [(state_of(one, text) or rows(one, text)) if text.startswith(("SELECT", "SHOW")) else state_of(one, text)
                       for one in servers]
            if not is_close(*answers):
                differences.append(f"{text}\n    Coterie:  {answers[0]}\n    pgvector: {answers[1]}")
    claim(not differences, f"{len(differences)} statements differ", *differences[:25])


def the_python_client_works(demo):
    import numpy
    import psycopg
    from pgvector.psycopg import Bit, HalfVector, SparseVector, register_vector

    install(connect(url(demo)))
    with psycopg.connect(url(demo), autocommit=True) as connection:
        register_vector(connection)
        connection.execute("CREATE TABLE item (id int PRIMARY KEY, v vector(3), h halfvec(3), s sparsevec(3), b bit(3))")
        with connection.cursor().copy("COPY item FROM STDIN (FORMAT binary)") as copy:
            copy.set_types(["int4", "vector", "halfvec", "sparsevec", "bit"])
            for n in range(5):
                copy.write_row([n, numpy.array([n, 1, 2]), HalfVector([n, 0.5, 2]), SparseVector([n, 0, 2]), Bit("101")])
        connection.execute("CREATE INDEX ON item USING hnsw (v vector_l2_ops); SET enable_seqscan = off")
        for binary in (False, True):
            row = connection.execute("SELECT id, h, s FROM item ORDER BY v <-> %b LIMIT 1", [numpy.array([3.2, 1, 2])],
                                     binary=binary).fetchone()
            claim((row[0], row[1].to_list(), row[2].to_list()) == (3, [3, 0.5, 2], [3, 0, 2]), "the nearest row comes back", row)


def langchain_stores_work(demo):
    from langchain_core.documents import Document
    from langchain_core.embeddings import DeterministicFakeEmbedding
    from langchain_postgres import PGEngine, PGVector, PGVectorStore
    from langchain_postgres.v2.indexes import HNSWIndex

    install(connect(url(demo)))
    address = f"postgresql+psycopg://postgres@{demo.nodes['n1']['address']}/postgres"
    embeddings = DeterministicFakeEmbedding(size=64)
    ids = [f"00000000-0000-0000-0000-{n:012}" for n in range(300)]
    documents = [Document(page_content=f"text {n}", metadata={"n": n, "kind": "odd" if n % 2 else "even"}) for n in range(300)]
    classic = PGVector(embeddings=embeddings, collection_name="docs", connection=address, embedding_length=64, use_jsonb=True)
    engine = PGEngine.from_connection_string(address)
    engine.init_vectorstore_table("store", vector_size=64)
    newer = PGVectorStore.create_sync(engine, embeddings, "store")
    newer.apply_vector_index(HNSWIndex())
    for store in (classic, newer):
        for _ in range(2):
            store.add_documents(documents, ids=ids)
        best, score = store.similarity_search_with_score("text 7", k=3)[0]
        claim(best.page_content == "text 7" and abs(score) < 1e-6, "a document is nearest to itself", best, score)
        claim(len(store.max_marginal_relevance_search("text 7", k=4)) == 4, "a diverse search has its rows")
        store.delete([ids[7]])
        claim(store.similarity_search("text 7", k=1)[0].page_content != "text 7", "a deleted document is gone")
    found = classic.similarity_search("text 9", k=10, filter={"$and": [{"kind": {"$in": ["even"]}}, {"n": {"$lt": 8}}]})
    claim(sorted(one.metadata["n"] for one in found) == [0, 2, 4, 6], "a filter on metadata holds", found)
    classic.drop_tables()


if __name__ == "__main__":
    fetched(["conda", "python"], PACKAGES)
    sys.path.insert(0, str(PACKAGES / "python/lib"))
    main(results_and_errors_are_pgvectors, the_python_client_works, langchain_stores_work, cluster=DemoCluster(nodes=1))
