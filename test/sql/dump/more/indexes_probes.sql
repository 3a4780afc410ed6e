SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'indexes.doc'::regclass AND indexprs IS NULL ORDER BY 1;
SELECT amname FROM pg_class JOIN pg_am ON pg_am.oid = relam WHERE relname = 'doc_hash';
SET enable_seqscan = off;
SELECT id FROM indexes.doc WHERE id > 0 AND tags @> '{b}' AND body @> '{"n": 2}';
SELECT id FROM indexes.doc WHERE words @@ 'cat' OR lower(note) = 'none';
RESET enable_seqscan;
