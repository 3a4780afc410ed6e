coterie_library(coterie_runtime
  SOURCES timer_queue.cc scope.cc disk.cc network.cc connections.cc lane.cc moving_stream.cc slow_operations.cc
          jobs.cc memory_budget.cc memory_pool.cc span.cc trace_parent.cc tracer.cc world.cc
          cache_policy.cc cache_pool.cc fan_out_window.cc send_queue.cc shared_message.cc
  DEPS coterie_base coterie_clock coterie_resilience)
coterie_library(coterie_runtime_fiber SOURCES fiber.cc DEPS coterie_base)
coterie_test(runtime_test SOURCES runtime_test.cc DEPS coterie_runtime)
foreach(world real sim)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${world}/CMakeLists.txt)
    add_subdirectory(${world})
  endif()
endforeach()
