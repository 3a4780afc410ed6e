coterie_library(coterie_node_mesh
  SOURCES caller.cc checker.cc control_plane.cc mirror.cc old_routes.cc prober.cc proxies.cc subscriptions.cc workload_ca.cc writer.cc
  DEPS coterie_mesh_xds coterie_model_kv coterie_node_access coterie_node_control coterie_node_feeds coterie_node_host coterie_node_route coterie_security)
coterie_test(mesh_subscriptions_test SOURCES old_routes_test.cc subscriptions_test.cc DEPS coterie_node_mesh)
