find_package(OpenSSL REQUIRED)
coterie_library(coterie_door_etcd
  SOURCES etcd_door.cc service.cc errors.cc range.cc read_level.cc kv.cc watch.cc lease.cc cluster.cc
          maintenance.cc auth.cc health_service.cc http.cc contender.cc lock.cc election.cc json.cc
          gateway.cc metrics.cc bolt_file.cc snapshot.cc guard.cc touched.cc answer_memory.cc forwarded_calls.cc forwarder.cc
  DEPS coterie_json coterie_access coterie_node_access coterie_node_route coterie_session coterie_door_common coterie_net coterie_model_kv coterie_runtime coterie_proto_coterie OpenSSL::Crypto)
# Its objects are compiled as if it were not there.
target_link_libraries(coterie_door_etcd INTERFACE $<LINK_ONLY:coterie_node>)
coterie_test(door_etcd_test
  SOURCES errors_test.cc kv_test.cc range_test.cc read_level_test.cc watch_test.cc lease_test.cc maintenance_test.cc
          lock_test.cc gateway_test.cc auth_test.cc memory_test.cc
  DEPS coterie_door_etcd coterie_storage)
coterie_test(door_etcd_mutants_test SOURCES mutants_test.cc touched_test.cc
  DEPS coterie_door_etcd coterie_storage)

coterie_test_program(door_etcd_single_node SOURCES single_node.cc
  DEPS coterie_door_etcd coterie_storage coterie_runtime_real)
coterie_test(door_etcd_etcdctl_test SOURCES etcdctl_test.cc DEPS coterie_base PROGRAMS door_etcd_single_node)
coterie_fuzz(door_etcd_gateway_fuzz SOURCES gateway_fuzz.cc DEPS coterie_door_etcd coterie_storage GTest::gtest)
coterie_fuzz(door_etcd_requests_fuzz SOURCES requests_fuzz.cc DEPS coterie_door_etcd coterie_storage GTest::gtest)
