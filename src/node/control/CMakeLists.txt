coterie_library(coterie_node_control
  SOURCES alter_keyspace.cc apply.cc apply_alter.cc apply_policy.cc apply_ranges.cc apply_schema.cc codec.cc default_replicas.cc expected.cc needed_keyspace.cc state.cc users_codec.cc
  DEPS coterie_access coterie_placement coterie_keyspace coterie_storage coterie_runtime coterie_proto_coterie)
