SELECT collname, collprovider, collisdeterministic, collcollate, colliculocale, obj_description(oid, 'pg_collation')
FROM pg_collation WHERE collnamespace = 'sorting'::regnamespace ORDER BY collname;
SELECT attname, attcollation::regcollation FROM pg_attribute
WHERE attrelid IN ('sorting.person'::regclass, 'sorting.label'::regclass) AND attnum > 0 ORDER BY attname;
SELECT pg_get_indexdef('sorting.person_room'::regclass), pg_get_partkeydef('sorting.word'::regclass);
SELECT name FROM sorting.person WHERE email IN ('ZOE@example.com', 'OE@example.com') ORDER BY name;
SELECT room FROM sorting.rooms ORDER BY room;
TABLE sorting.word_yes;
