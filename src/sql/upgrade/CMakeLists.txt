coterie_library(coterie_sql_upgrade
  SOURCES database_migration.cc
          grants.cc grants_schemas.cc
  DEPS coterie_sql coterie_service_migration)
