coterie_library(coterie_runtime_sim
  SOURCES trace.cc scheduler.cc fabric.cc connection.cc sim_sockets.cc sim_inode.cc disk_image.cc
          sim_disk.cc sim_file_reader.cc sim_world.cc simulation.cc
  DEPS coterie_runtime)
coterie_test(runtime_sim_test SOURCES simulation_test.cc faults_test.cc disk_faults_test.cc sim_bed.cc ../slow_operations_test.cc
          ../cache_pool_test.cc ../jobs_test.cc ../lane_test.cc ../memory_budget_test.cc ../world_conformance_test.cc DEPS coterie_runtime_sim)

# Linked as objects, so that the traps are in the binary whether or not anything asks for them.
add_library(coterie_runtime_sim_traps OBJECT traps.cc)
target_include_directories(coterie_runtime_sim_traps PUBLIC ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(coterie_runtime_sim_traps PUBLIC coterie_runtime_sim ${CMAKE_DL_LIBS})
coterie_test(runtime_sim_traps_test ALONE SOURCES traps_test.cc
  DEPS coterie_runtime_sim coterie_runtime_sim_traps)
