find_package(ZLIB REQUIRED)
coterie_library(coterie_sql_external
  SOURCES batch_inflater.cc file_scan.cc functions.cc line_hints.cc object_export.cc object_lines.cc object_rows.cc object_store.cc object_text.cc
          object_url.cc topic_records.cc topic_scan.cc
  DEPS coterie_sql_run coterie_model_streams coterie_node_files ZLIB::ZLIB icuuc)
