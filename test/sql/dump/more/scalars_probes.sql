INSERT INTO scalars.host (address) VALUES ('10.0.0.2');
INSERT INTO scalars.bits VALUES (B'11111');
SELECT * FROM scalars.host ORDER BY address;
SELECT * FROM scalars.shown;
SELECT * FROM scalars.bits ORDER BY 1;
