find_package(simdjson REQUIRED)
coterie_library(coterie_mesh
  SOURCES catalog_commands.cc draft.cc expiry.cc fields.cc lock_commands.cc names.cc policy.cc queries.cc registration.cc registry.cc rules.cc splits.cc
  DEPS coterie_net coterie_node_settings coterie_proto_mesh re2 simdjson::simdjson)
coterie_test(mesh_test SOURCES registry_test.cc DEPS coterie_mesh)
