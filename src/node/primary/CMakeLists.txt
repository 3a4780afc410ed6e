coterie_library(coterie_node_primary
  SOURCES lease_uplink.cc lost_writes.cc primary_keyspaces.cc primary_replicas.cc rulings.cc
  DEPS coterie_replication_primary coterie_node_host coterie_node_control coterie_model_kv coterie_placement
       coterie_storage coterie_runtime coterie_proto_coterie)

coterie_test(node_primary_test SOURCES lost_writes_test.cc DEPS coterie_node_primary)
