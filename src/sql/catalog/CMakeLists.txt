coterie_library(coterie_sql_catalog
  SOURCES acl.cc bindings.cc building.cc catalog.cc catalog_keys.cc collations.cc column_set.cc definitions.cc
          dependencies.cc extension_members.cc function_definitions.cc index_classes.cc inferred_bindings.cc inheritance.cc
          insert_log.cc inverted_layout.cc large_row.cc layout.cc listed_functions.cc names.cc object_descriptions.cc object_names.cc objects.cc old_definitions.cc
          partition_hash.cc partition_map.cc partition_text.cc privileges.cc publications.cc resolver.cc routines.cc row_types.cc search_objects.cc secured.cc
          session_function.cc set_functions.cc system_tables.cc tablespaces.cc type_nesting.cc vector_layout.cc view_options.cc
  DEPS coterie_sql_parse coterie_access coterie_keyspace)
