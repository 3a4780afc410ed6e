coterie_library(coterie_door_kafka
  SOURCES acl.cc acl_requests.cc user_requests.cc answer.cc batch_validation.cc call.cc changes.cc cluster.cc configs.cc connection.cc consumer_groups.cc coordinator.cc elections.cc fetch.cc fetch_session.cc fetch_sessions.cc
          forwarder.cc group_settings.cc groups.cc incremental_fetch.cc kafka_door.cc leaders.cc metadata.cc offset_expiry.cc
          permissions.cc positions.cc produce.cc quota_requests.cc quotas.cc reassignments.cc refused_batches.cc sasl.cc share_fetch.cc share_groups.cc share_offsets.cc share_requests.cc share_session.cc time_search.cc topics.cc
          transaction.cc transaction_admin.cc transaction_requests.cc transactions.cc watched_extents.cc
  DEPS coterie_node_streams coterie_door_common coterie_door_kafka_groups coterie_model_streams coterie_node_route coterie_keyspace
       coterie_access coterie_model_kv coterie_node_access coterie_node_feeds coterie_node_files coterie_node_settings coterie_security coterie_sql_follow re2)
coterie_test(door_kafka_test
  SOURCES compressed_test.cc door_test.cc fetch_session_test.cc group_door_test.cc leaders_test.cc outcomes_test.cc sasl_test.cc share_door_test.cc transactions_test.cc
  DEPS coterie_door_kafka coterie_door_kafka_asking coterie_net)
coterie_fuzz(door_kafka_requests_fuzz SOURCES requests_fuzz.cc DEPS coterie_door_kafka coterie_door_kafka_asking coterie_net GTest::gtest)

add_executable(kafka_load EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/kafka_load.cc)
target_link_libraries(kafka_load PRIVATE fmt::fmt rdkafka)
