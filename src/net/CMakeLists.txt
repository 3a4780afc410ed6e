coterie_library(coterie_net
  SOURCES frame.cc grpc.cc grpc_trailers.cc grpc_wire.cc http2_session.cc transport.cc http2_server.cc server_call.cc
          http1.cc http1_server.cc http_server.cc grpc_client.cc http_call.cc http_exchange.cc timed_stream.cc
          http_url.cc outgoing.cc request_record.cc resolver.cc service_client.cc http_relay.cc server_memory.cc server_call_admission.cc
  DEPS coterie_runtime coterie_security coterie_resilience nghttp2)
coterie_test(net_test SOURCES frame_test.cc grpc_wire_test.cc http1_test.cc http2_server_test.cc grpc_test.cc
  DEPS coterie_door_common)

# Not a test: `net_echo` under h2load tells the CPU cost of a call (see README.md).
add_executable(net_echo EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/net_echo.cc)
target_link_libraries(net_echo PRIVATE coterie_door_common coterie_runtime_real)

foreach(what frame grpc_wire http1 http2)
  coterie_fuzz(net_${what}_fuzz SOURCES ${what}_fuzz.cc DEPS coterie_net)
endforeach()

coterie_test(net_interop_test OTHER_FLAGS SOURCES grpc_interop_test.cc
  DEPS coterie_door_common coterie_runtime_real gRPC::grpc++)
coterie_test(net_sim_test SOURCES outgoing_test.cc stuck_peer_test.cc server_memory_test.cc DEPS coterie_door_common coterie_runtime_sim)
