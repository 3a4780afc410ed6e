-- Range types and EXCLUDE constraints.
CREATE SCHEMA spans;
CREATE SCHEMA span_sets;
CREATE TYPE spans.grade AS ENUM ('low', 'high');
CREATE FUNCTION spans.hours(time, time) RETURNS float8 IMMUTABLE LANGUAGE sql AS 'SELECT extract(epoch FROM $1 - $2)::float8 / 3600';
CREATE TYPE spans.timerange AS RANGE (subtype = time, subtype_diff = spans.hours);
CREATE TYPE spans.a_band AS RANGE (subtype = spans.grade, multirange_type_name = span_sets.bands);
CREATE TYPE spans.words AS RANGE (subtype = text, collation = "C");
COMMENT ON TYPE spans.timerange IS 'within a day';
CREATE TABLE spans.visit (
    day date, hours spans.timerange DEFAULT spans.timerange('09:00', '10:00'), bands span_sets.bands, words spans.words[], free int4multirange,
    CONSTRAINT one_visitor EXCLUDE USING gist (daterange(day, NULL::date) WITH =, hours WITH &&) WHERE (words IS NOT NULL) DEFERRABLE,
    EXCLUDE (free WITH =) INCLUDE (day) WITH (fillfactor = 70));
INSERT INTO spans.visit VALUES ('2024-01-01', DEFAULT, '{[low,high)}', ARRAY[spans.words('a b', NULL)], '{[1,2],[5,9)}');
