coterie_library(coterie_sql_system
  SOURCES catalog_functions.cc describe_object.cc information_functions.cc privilege_functions.cc sequence_functions.cc system_acls.cc
          system_built_ins.cc system_collations.cc system_dependencies.cc system_descriptions.cc system_extended_statistics.cc system_extensions.cc system_functions.cc
          system_indexes.cc system_partitions.cc system_policies.cc system_prepared.cc system_publications.cc system_ranges.cc system_relations.cc system_roles.cc
          system_scan.cc system_settings.cc system_statistics.cc system_tables.cc system_text_search.cc system_time_zones.cc
          system_triggers.cc system_types.cc view_definitions.cc
  DEPS coterie_sql_print coterie_sql_run)
