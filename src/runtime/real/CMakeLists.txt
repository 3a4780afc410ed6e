coterie_library(coterie_runtime_real
  SOURCES reactor.cc buffer_pool.cc direct_writer.cc offload_pool.cc socket.cc real_network.cc real_stream.cc real_disk.cc real_world.cc
          wall_clock.cc clock_bound.cc cgroup_limits.cc process_limits.cc reactor_ground.cc recent_log.cc disk_faults.cc undo_log.cc
          real_file_reader.cc
  DEPS coterie_runtime Threads::Threads)
coterie_test(runtime_real_test ALONE SOURCES buffer_pool_test.cc cgroup_limits_test.cc reactor_ground_test.cc real_world_test.cc real_bed.cc wall_clock_test.cc clock_bound_test.cc ../world_conformance_test.cc DEPS coterie_runtime_real)
