-- pg_dump reads definitions with an empty search_path, in which citext would compare as text.
CREATE SCHEMA addon;
CREATE EXTENSION citext SCHEMA addon;
CREATE EXTENSION hstore SCHEMA addon;
CREATE EXTENSION ltree SCHEMA addon;
SET search_path = addon;
CREATE DOMAIN email AS citext CHECK (VALUE ~ '^[a-z]+@' AND VALUE NOT IN ('ROOT@X', 'ADMIN@X'));
CREATE TABLE person (
  address email PRIMARY KEY,
  nick citext CHECK (nick <> 'NOBODY' AND length(nick) <> 1),
  tags hstore DEFAULT 'new=>t'::hstore || hstore('seen', NULL),
  place ltree,
  depth int GENERATED ALWAYS AS (nlevel(place)) STORED,
  places ltree[]
);
CREATE INDEX ON person USING gin (tags);
CREATE INDEX ON person USING gist (place);
CREATE INDEX ON person ((tags -> 'color')) WHERE place <@ 'eu';
CREATE INDEX ON person (nick citext_pattern_ops);
ALTER TABLE person RENAME nick TO nickname;
INSERT INTO person (address, nickname, place, places) VALUES ('Ann@x', 'Annie', 'eu.no', '{eu,us.ny}'), ('bob@x', 'bobby', 'us', NULL);
CREATE VIEW found AS
  SELECT min(nickname) AS first, min(depth) AS least, count(*) FILTER (WHERE nickname LIKE 'a' || '%') AS with_a
  FROM person WHERE address IN ('ANN@X', 'BOB@X') AND depth IN (1, 2) AND nickname IN (SELECT upper(nickname)::citext FROM person);
RESET search_path;
