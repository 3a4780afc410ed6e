CREATE SCHEMA scalars;
CREATE DOMAIN scalars.private AS inet CHECK (VALUE <<= '10/8');
CREATE TABLE scalars.host (address scalars.private PRIMARY KEY, nets cidr[], card macaddr, wide macaddr8, flags bit(4) DEFAULT B'0101',
    tags bit varying(9) DEFAULT X'f', rent money DEFAULT '$1.50', seen pg_lsn, rule jsonpath DEFAULT 'strict $.a ? (@ > 1)');
INSERT INTO scalars.host (address, nets, card, wide, seen) VALUES ('10.0.0.1/8', '{10.1,::/0}', '3c22fb0a91e7', '3c22fb0a91e7', '1/A');
CREATE INDEX ON scalars.host (rent, (network(address)));
CREATE TABLE scalars.bits AS SELECT B'101' AS any_length;
CREATE VIEW scalars.shown AS SELECT flags::bit(2) AS high, tags || B'1' AS longer, '{"a": 2}' @? rule AS holds FROM scalars.host;
