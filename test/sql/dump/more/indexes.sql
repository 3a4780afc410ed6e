-- Access methods, operator classes and their options.
CREATE SCHEMA indexes;
CREATE EXTENSION btree_gin SCHEMA indexes;
CREATE TABLE indexes.doc (id int PRIMARY KEY, tags text[], body jsonb, words tsvector, note text, at date);
INSERT INTO indexes.doc VALUES (1, '{a,b}', '{"n": 1}', 'cat dog', 'first', '2020-01-01'), (2, '{b}', '{"n": 2}', 'dog', NULL, NULL);
CREATE INDEX doc_gin ON indexes.doc USING gin (tags, at, body jsonb_path_ops) WITH (fastupdate = off) WHERE id > 0;
CREATE INDEX doc_gist ON indexes.doc USING gist (words tsvector_ops (siglen = 64));
CREATE INDEX doc_hash ON indexes.doc USING hash (lower(note));
CREATE INDEX doc_brin ON indexes.doc USING brin (at date_minmax_multi_ops) WITH (pages_per_range = 16);
CREATE INDEX doc_order ON indexes.doc (at DESC NULLS LAST, note text_pattern_ops NULLS FIRST);
