coterie_library(coterie_door_postgres
  SOURCES client_style.cc connection.cc copy_reader.cc copy_writer.cc errors.cc extended_query.cc
          log_in.cc new_door.cc opening_stream.cc parameters.cc postgres_door.cc query.cc recoding.cc records.cc replication.cc replication_sender.cc results.cc rows.cc
          session_style.cc start_up.cc statements.cc wire.cc
  DEPS coterie_door_common coterie_node_access coterie_security coterie_node_backup coterie_sql)
target_link_libraries(coterie_door_postgres PRIVATE coterie_runtime_sim)

coterie_test_program(door_postgres_single_node SOURCES testing/single_node.cc ../../sql/testing/memory_ranges.cc
  DEPS coterie_door_postgres coterie_runtime_real)
coterie_test(door_postgres_test
  SOURCES copy_test.cc dialogue_test.cc door_test.cc testing/dialogue.cc testing/scripted_session.cc
  DEPS coterie_door_postgres coterie_net coterie_sql_testing)
# Compared with Debian's PostgreSQL.
coterie_test(door_postgres_peer_test SOURCES dialogue_peer_test.cc testing/dialogue.cc DEPS coterie_base)
coterie_fuzz(door_postgres_message_fuzz SOURCES message_fuzz.cc DEPS coterie_door_postgres)
