find_package(simdjson REQUIRED)
coterie_library(coterie_client
  SOURCES admin_client.cc admin_session.cc cluster_nodes.cc contexts.cc demo_state.cc json.cc keyspace_view.cc replace_keyspace.cc process.cc process_restart.cc process_capture.cc process_files.cc process_notify.cc
          pending_request.cc placement_view.cc process_terminal.cc process_worker.cc resp_connection.cc s3_protocol.cc saved_logins.cc
  DEPS coterie_keyspace coterie_net coterie_release coterie_security coterie_runtime_real fmt::fmt pugixml simdjson::simdjson)
