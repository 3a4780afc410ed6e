find_package(simdjson REQUIRED)
coterie_library(coterie_door_queues
  SOURCES events.cc http_reply.cc messages.cc plain.cc queues_door.cc receive_attempts.cc resource_policy.cc sqs.cc sqs_messages.cc sqs_metadata.cc
          sqs_queues.cc sqs_request.cc sns.cc sns_filter.cc sns_publish.cc sns_publisher.cc sns_store.cc sns_topics.cc
  DEPS coterie_access coterie_clock coterie_door_common coterie_json coterie_keyspace coterie_model_files coterie_model_streams coterie_net coterie_node_access
       coterie_node_route coterie_node_streams coterie_security fmt::fmt icuuc)
target_link_libraries(coterie_door_queues PRIVATE simdjson::simdjson)
coterie_test(door_queues_test SOURCES resource_policy_test.cc sns_filter_test.cc sqs_request_test.cc DEPS coterie_door_queues)
coterie_fuzz(door_queues_fuzz SOURCES sqs_request_fuzz.cc DEPS coterie_door_queues)
