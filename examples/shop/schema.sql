CREATE TABLE IF NOT EXISTS products (
    name      text PRIMARY KEY,
    price     int NOT NULL,
    purchased int NOT NULL,
    sold      int NOT NULL DEFAULT 0,
    CHECK (sold <= purchased)
);

CREATE TABLE IF NOT EXISTS orders (
    id    int PRIMARY KEY,
    items jsonb NOT NULL,  -- the quantity of each product
    total int NOT NULL,
    state text NOT NULL DEFAULT 'placed' CHECK (state IN ('placed', 'reserved', 'paid', 'canceled'))
);

INSERT INTO products (name, price, purchased)
VALUES ('tea', 4, 1000), ('mug', 9, 1000), ('kettle', 35, 1000), ('samovar', 800, 1)
ON CONFLICT DO NOTHING;
