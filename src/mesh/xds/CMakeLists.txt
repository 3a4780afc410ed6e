coterie_library(coterie_mesh_xds
  SOURCES clusters.cc identity.cc listeners.cc resource.cc resource_cache.cc routes.cc subscriber.cc
  DEPS coterie_mesh)
coterie_fuzz(mesh_policy_fuzz SOURCES policy_fuzz.cc DEPS coterie_mesh_xds)
