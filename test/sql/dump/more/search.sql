CREATE SCHEMA search;
CREATE EXTENSION IF NOT EXISTS unaccent SCHEMA search;
CREATE EXTENSION IF NOT EXISTS pg_trgm SCHEMA search;
CREATE TEXT SEARCH DICTIONARY search.stems (TEMPLATE = snowball, LANGUAGE = french, STOPWORDS = english);
CREATE TEXT SEARCH CONFIGURATION search.towns (COPY = french);
ALTER TEXT SEARCH CONFIGURATION search.towns ALTER MAPPING FOR word, asciiword WITH search.unaccent, search.stems;
ALTER TEXT SEARCH CONFIGURATION search.towns DROP MAPPING FOR uint;
COMMENT ON TEXT SEARCH CONFIGURATION search.towns IS 'without accents';
SET search_path = search;
CREATE TABLE town (name text, language regconfig DEFAULT 'towns', wanted tsquery, kept tsvector,
    words tsvector GENERATED ALWAYS AS (to_tsvector('towns', name)) STORED);
CREATE INDEX town_words ON town USING gin (to_tsvector('towns', name));
CREATE INDEX town_name ON town USING gist (name gist_trgm_ops);
CREATE TRIGGER keep BEFORE INSERT ON town FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(kept, 'search.towns', name);
CREATE VIEW near AS SELECT name, unaccent(name) AS plain FROM town WHERE similarity(name, 'Orleans') > 0.3;
INSERT INTO town (name, wanted) VALUES ('Orléans 45', 'a:* <2> !b');
RESET search_path;
