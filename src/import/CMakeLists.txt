find_package(PostgreSQL REQUIRED)
coterie_library(coterie_import
  SOURCES bolt_reader.cc etcd_snapshot.cc rdb_file.cc redis_changes.cc redis_follow.cc redis_import.cc redis_source.cc
          redis_stream_commands.cc redis_target.cc
          postgres/connection.cc postgres/database.cc postgres/follower.cc postgres/import_state.cc postgres/postgres_import.cc postgres/schema.cc postgres/table_changes.cc
          postgres/table_rows.cc
  DEPS PostgreSQL::PostgreSQL xxhash coterie_client coterie_storage coterie_security coterie_runtime coterie_model_redis_rdb coterie_door_redis_wire coterie_model_kv coterie_proto_etcd)
coterie_fuzz(import_bolt_fuzz SOURCES bolt_fuzz.cc DEPS coterie_import)
coterie_fuzz(import_rdb_file_fuzz SOURCES rdb_file_fuzz.cc DEPS coterie_import)
