coterie_library(coterie_node_saga
  SOURCES grpc_method.cc rows.cc saga_calls.cc saga_coordinator.cc saga_definitions.cc saga_store.cc sagas.cc tasks.cc together.cc watch.cc
  DEPS coterie_json coterie_txn_saga coterie_net coterie_node_commit coterie_node_host coterie_node_route coterie_model_streams coterie_clock coterie_keyspace
       coterie_proto_coterie fmt::fmt)
