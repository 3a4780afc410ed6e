INSERT INTO search.town (name) VALUES ('The Arènes de Nîmes 30');
SELECT * FROM search.town ORDER BY name;
SELECT name FROM search.town WHERE to_tsvector('search.towns', name) @@ to_tsquery('search.towns', 'arenes');
SELECT * FROM search.near;
SELECT obj_description('search.towns'::regconfig, 'pg_ts_config');
