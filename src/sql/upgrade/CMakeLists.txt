coterie_library(coterie_sql_upgrade
  SOURCES database_migration.cc definition_indexes.cc definition_names.cc definitions.cc grants.cc grants_schemas.cc
  DEPS coterie_sql coterie_service_migration)
