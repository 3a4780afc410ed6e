# libpq takes the server from PGHOST, and the role from PGUSER.
development: &default
  adapter: postgresql
  encoding: unicode
  database: hotel_development

test:
  <<: *default
  database: hotel_test
