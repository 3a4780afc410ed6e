coterie_library(coterie_mesh_xds
  SOURCES clusters.cc delta.cc identity.cc listeners.cc resource.cc resource_cache.cc routes.cc subscriber.cc
  DEPS coterie_mesh xxhash)
coterie_fuzz(mesh_policy_fuzz SOURCES policy_fuzz.cc DEPS coterie_mesh_xds)
