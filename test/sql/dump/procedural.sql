-- Routines, triggers, users' types, policies and partitions. Where the order matters, each name sorts
-- before those that its object needs.
CREATE SCHEMA app;
CREATE FUNCTION app.z_valid(n integer) RETURNS boolean LANGUAGE plpgsql IMMUTABLE
    AS 'BEGIN RETURN n < 1000; END';
CREATE DOMAIN app.y_amount AS integer NOT NULL DEFAULT 1 CONSTRAINT positive CHECK (VALUE > 0)
    CONSTRAINT valid CHECK (app.z_valid(VALUE));
CREATE DOMAIN app.code AS varchar(8);
CREATE TYPE app.x_line AS (amount app.y_amount, obsolete integer, note text);
ALTER TYPE app.x_line DROP ATTRIBUTE obsolete;
CREATE TYPE app.w_basket AS (lines app.x_line[], code app.code);
COMMENT ON DOMAIN app.y_amount IS 'a count';
COMMENT ON CONSTRAINT positive ON DOMAIN app.y_amount IS 'above zero';
COMMENT ON TYPE app.x_line IS 'a line';
COMMENT ON COLUMN app.x_line.note IS 'free text';

CREATE FUNCTION app.z_label(prefix text DEFAULT 'no. ', VARIADIC parts integer[] DEFAULT '{7}')
    RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path = app, pg_temp COST 5
    AS $$BEGIN RETURN prefix || array_to_string(parts, '-'); END$$;
CREATE TABLE app.purchase (
    id integer PRIMARY KEY,
    amount app.y_amount,
    code app.code,
    basket app.w_basket,
    label text DEFAULT app.z_label(),
    place integer UNIQUE DEFERRABLE INITIALLY DEFERRED,
    buyer name DEFAULT 'clerk',
    UNIQUE NULLS NOT DISTINCT (code, label)
);
CREATE UNLOGGED TABLE app.audit (operation text, id integer) WITH (fillfactor = 80);
CREATE FUNCTION app.record() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO app.audit VALUES (TG_OP || ' ' || TG_ARGV[0], NEW.id);
    RETURN NEW;
END $$;
CREATE FUNCTION app.count_rows() RETURNS trigger LANGUAGE plpgsql
    AS $$BEGIN INSERT INTO app.audit SELECT 'rows', count(*) FROM added; RETURN NULL; END$$;
CREATE TRIGGER changed AFTER INSERT OR UPDATE OF amount ON app.purchase FOR EACH ROW
    WHEN (NEW.amount > 1) EXECUTE FUNCTION app.record('it''s');
CREATE TRIGGER counted AFTER INSERT ON app.purchase REFERENCING NEW TABLE AS added
    FOR EACH STATEMENT EXECUTE FUNCTION app.count_rows();
CREATE CONSTRAINT TRIGGER late AFTER UPDATE ON app.purchase DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION app.record('late');
CREATE TRIGGER off BEFORE INSERT ON app.purchase FOR EACH ROW EXECUTE FUNCTION app.record('off');
ALTER TABLE app.purchase DISABLE TRIGGER off;
COMMENT ON TRIGGER changed ON app.purchase IS 'audits';
INSERT INTO app.purchase (id, amount, code, basket, place) VALUES
    (1, 5, 'a', ROW(ARRAY[ROW(2, 'two, "quoted"')::app.x_line], 'b'), 1), (2, 1, NULL, NULL, 2);

CREATE VIEW app.large AS SELECT id, amount, code FROM app.purchase WHERE amount > 2 WITH CHECK OPTION;
CREATE VIEW app.ids AS SELECT DISTINCT id FROM app.purchase;
CREATE TRIGGER instead INSTEAD OF INSERT ON app.ids FOR EACH ROW EXECUTE FUNCTION app.record('view');

CREATE PROCEDURE app.raise_amount(IN which integer, INOUT result integer DEFAULT NULL)
    LANGUAGE plpgsql AS $$
BEGIN
    UPDATE app.purchase SET amount = amount + 1 WHERE id = which RETURNING amount INTO result;
    COMMIT;
END $$;
COMMENT ON PROCEDURE app.raise_amount IS 'adds one';
CREATE FUNCTION app.z_times(a bigint, b integer) RETURNS bigint LANGUAGE sql STRICT RETURN a * b;
CREATE AGGREGATE app.product(integer) (SFUNC = app.z_times, STYPE = bigint, INITCOND = '1');
CREATE FUNCTION app.first_of(anyarray) RETURNS anyelement LANGUAGE sql AS 'SELECT $1[1]';
CREATE FUNCTION app.a_total() RETURNS bigint LANGUAGE sql
    BEGIN ATOMIC SELECT sum(amount) FROM app.purchase; END;
CREATE OPERATOR public.*** (LEFTARG = bigint, RIGHTARG = integer, FUNCTION = app.z_times);
CREATE VIEW app.a_operated AS SELECT id::bigint *** 3 AS tripled FROM app.purchase;

CREATE TABLE app.reading (id integer, day date, region text, purchase integer REFERENCES app.purchase,
    CHECK (id > 0), PRIMARY KEY (id, day, region)) PARTITION BY RANGE (day);
CREATE TABLE app.a_2020 PARTITION OF app.reading FOR VALUES FROM (MINVALUE) TO ('2021-01-01')
    PARTITION BY LIST (region);
CREATE TABLE app.a_2020_north PARTITION OF app.a_2020 FOR VALUES IN ('north', 'it''s');
CREATE TABLE app.a_2020_rest PARTITION OF app.a_2020 DEFAULT;
CREATE TABLE app.a_2021 (region text NOT NULL, purchase integer, day date NOT NULL, id integer NOT NULL,
    CONSTRAINT reading_id_check CHECK (id > 0));
ALTER TABLE app.reading ATTACH PARTITION app.a_2021 FOR VALUES FROM ('2021-01-01') TO ('2022-01-01');
CREATE INDEX reading_purchase ON app.reading (purchase);
CREATE TABLE app.spread (id integer) PARTITION BY HASH (id);
CREATE TABLE app.spread_0 PARTITION OF app.spread FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE app.spread_1 PARTITION OF app.spread FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO app.reading VALUES (1, '2020-05-05', 'north', 1), (2, '2020-06-06', 'south', NULL),
    (3, '2021-07-07', 'north', 2);
INSERT INTO app.spread SELECT generate_series(1, 8);
CREATE TRIGGER seen AFTER INSERT ON app.reading FOR EACH ROW EXECUTE FUNCTION app.record('reading');

-- The test creates the roles clerk and keeper.
ALTER TABLE app.purchase ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON app.purchase TO clerk USING (buyer = current_user) WITH CHECK (amount < 100);
CREATE POLICY known ON app.purchase AS RESTRICTIVE FOR SELECT USING (id IN (SELECT id FROM app.audit));
COMMENT ON POLICY own ON app.purchase IS 'only their own';
GRANT USAGE ON SCHEMA app TO clerk, keeper;
GRANT SELECT (id, amount), UPDATE (code) ON app.purchase TO clerk;
GRANT SELECT ON app.audit TO clerk WITH GRANT OPTION;
REVOKE EXECUTE ON FUNCTION app.a_total() FROM PUBLIC;
ALTER TABLE app.spread_0 OWNER TO keeper;
ALTER DOMAIN app.code OWNER TO keeper;
ALTER FUNCTION app.first_of OWNER TO keeper;
ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO clerk;
