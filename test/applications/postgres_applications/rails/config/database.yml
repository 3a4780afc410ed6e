# libpq takes the server from PGHOST.
development: &default
  adapter: postgresql
  encoding: unicode
  username: postgres
  database: hotel_development

test:
  <<: *default
  database: hotel_test
