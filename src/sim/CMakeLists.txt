find_package(simdjson REQUIRED)
coterie_library(coterie_sim
  SOURCES plan.cc plan_machines.cc plan_json.cc shrink.cc nemesis.cc operator.cc workload.cc redis_client.cc redis_workload.cc runner.cc
  DEPS coterie_json coterie_runtime_sim coterie_check coterie_verify)
target_link_libraries(coterie_sim PRIVATE simdjson::simdjson)

coterie_library(coterie_sim_testing SOURCES toy_cluster.cc DEPS coterie_sim coterie_check_testing)
coterie_test(sim_test SOURCES plan_test.cc runner_test.cc DEPS coterie_sim coterie_sim_testing)

coterie_library(coterie_sim_etcd
  SOURCES byzantine_scenario.cc etcd_client.cc etcd_cluster.cc http_client.cc keyspace_setup.cc ranges_scenario.cc register_client.cc
          verify_scenario.cc
  DEPS coterie_sim coterie_server coterie_net coterie_model_proven coterie_proto_etcd)
# With the traps: a clock, entropy or a thread behind the World's back aborts the run.
coterie_test(sim_cluster_test
  SOURCES byzantine_test.cc cluster_test.cc expiry_test.cc expiry_scenario.cc full_disk_test.cc full_disk_scenario.cc queue_test.cc queue_scenario.cc
          primary_test.cc primary_scenario.cc session_test.cc session_scenario.cc
          quorum_writes_test.cc quorum_writes_scenario.cc read_levels_test.cc read_levels_scenario.cc
  DEPS coterie_sim_etcd coterie_runtime_sim_traps)
coterie_test(sim_redis_model_test SOURCES redis_model_test.cc DEPS coterie_sim_etcd coterie_runtime_sim_traps LONG "RedisModelSimLong.*")
coterie_test(sim_redis_batches_test ALONE SOURCES redis_batches_test.cc redis_history.cc DEPS coterie_sim_etcd coterie_runtime_sim_traps
  LONG "RedisBatchesSimLong.*")
coterie_test(sim_ranges_test SOURCES ranges_test.cc DEPS coterie_sim_etcd coterie_runtime_sim_traps)
# In a shared binary, the unoptimized copies of templates in other tests would make it several times slower.
coterie_library(coterie_sim_scale_testing SOURCES scale_cluster.cc scale_scenario.cc scale_workload.cc DEPS coterie_sim coterie_server)
coterie_test(sim_scale_test ALONE SOURCES scale_test.cc DEPS coterie_sim_scale_testing coterie_runtime_sim_traps LONG "ScaleSimLong.*")
# Without the traps, because its PBFT keyspace creates a signing key from real entropy.
coterie_test(sim_guarantees_test ALONE SOURCES guarantees_test.cc guarantees.cc guarantees_scenario.cc DEPS coterie_sim_etcd)
coterie_test(sim_verify_test SOURCES verify_scenario_test.cc DEPS coterie_sim_etcd coterie_runtime_sim_traps)
coterie_test(sim_sql_locks_test ALONE SOURCES sql_locks_test.cc DEPS coterie_sim_etcd)
coterie_test(sim_read_levels_mutants_test SOURCES read_levels_mutants_test.cc read_levels_scenario.cc
  DEPS coterie_sim_etcd)
coterie_test(sim_session_mutants_test SOURCES session_mutants_test.cc session_scenario.cc DEPS coterie_sim_etcd)
coterie_fuzz(sim_json_fuzz SOURCES json_fuzz.cc DEPS coterie_sim)

coterie_test(sim_mutants_test
  SOURCES mutants_test.cc expiry_scenario.cc full_disk_scenario.cc queue_scenario.cc session_scenario.cc
  DEPS coterie_sim_etcd
  LONG "Rare/*")

# Fixed seeds of each simulation of whole clusters, with the instrumented libraries.
coterie_sanitized_run(sim_seeds coterie sim --first 1 --seeds 5)
coterie_sanitized_run(sim_ranges_seeds coterie sim --ranges --first 1 --seeds 5)
coterie_sanitized_run(sim_verify_seeds coterie sim --verify --first 1 --seeds 5)
coterie_sanitized_run(sim_byzantine_seeds coterie sim --byzantine --first 1 --seeds 1)
