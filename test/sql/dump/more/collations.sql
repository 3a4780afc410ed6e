-- Collations, and what names them.
CREATE SCHEMA sorting;
CREATE COLLATION sorting.ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE COLLATION sorting.numbers (provider = icu, locale = 'en-u-kn-true');
CREATE COLLATION sorting.bytes (locale = 'C');
COMMENT ON COLLATION sorting.ci IS 'Ignores case';
CREATE DOMAIN sorting.email AS text COLLATE sorting.ci;
CREATE TYPE sorting.label AS (text text COLLATE "sv-x-icu");
CREATE TABLE sorting.person (
    email sorting.email PRIMARY KEY,
    name text COLLATE "de-x-icu",
    room text,
    tags text[] COLLATE sorting.bytes
);
CREATE INDEX person_room ON sorting.person (room COLLATE sorting.numbers DESC, name);
INSERT INTO sorting.person VALUES ('Zoe@example.com', 'Zoe', 'r10'), ('oe@example.com', 'Öz', 'r9');
CREATE TABLE sorting.word (w text) PARTITION BY LIST (w COLLATE sorting.ci);
CREATE TABLE sorting.word_yes PARTITION OF sorting.word FOR VALUES IN ('yes');
INSERT INTO sorting.word VALUES ('YES');
SET search_path = sorting;
CREATE VIEW rooms AS SELECT room COLLATE numbers AS room FROM person;
RESET search_path;
