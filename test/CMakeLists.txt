# Tests of whole clusters: real processes and unmodified clients. Each has loopback addresses of its own (demo_cluster.py), and none
# asserts on time, so they run side by side. TIMEOUT only ends a hang; claims.py has a lower limit that also says where it was.

# A script's area is the name of its folder. This table has the areas of the scripts that are not in an area's folder.
set(COTERIE_SCRIPT_AREAS
    "backup=e2e_backup.*"
    "deployment=package"
    "etcd=e2e_(etcdctl|from_etcd|check_perf)"
    "events=e2e_events"
    "http=e2e_(feed|gateway|outbox|ranges|sagas|txn|views)"
    "kafka=e2e_(kafka|streams)|franz_go_tests|kafka_kills"
    "operations=e2e_(help|malformed|mended|operate|process|refusals|shards|status|upgrade)"
    "postgres=e2e_(isolation|postgres_software|prepared|sql)|tpcc"
    "queues=e2e_(queue|sqs)"
    "redis=e2e_(redis.*|scripts)"
    "replication=e2e_(bft|convergent|faults|primary|read_levels|sites)|failover|judge/.*"
    "resources=e2e_lanes"
    "security=e2e_(secure_clients|tls|users)")

function(coterie_script_area script out)
  cmake_path(GET script PARENT_PATH folder)
  cmake_path(GET folder FILENAME area)
  foreach(entry ${COTERIE_SCRIPT_AREAS})
    string(REPLACE "=" ";" pair ${entry})
    list(GET pair 1 pattern)
    if(script MATCHES "^(${pattern})\\.py$")
      list(GET pair 0 area)
    endif()
  endforeach()
  if(NOT area)
    message(FATAL_ERROR "test/${script} has no area. Move it into the folder of its area.")
  endif()
  set(${out} ${area} PARENT_SCOPE)
endfunction()

# coterie_script_test(NAME SCRIPT LABELS ... [ARGS ...] [ENVIRONMENT ...] [PACKAGES ...] [TIMEOUT SECONDS] [PYTHON PATH])
function(coterie_script_test name script)
  cmake_parse_arguments(ARG "" "TIMEOUT;PYTHON" "LABELS;ARGS;ENVIRONMENT;PACKAGES" TIMEOUT 1200 PYTHON ${COTERIE_TEST_PYTHON} ${ARGN})
  add_test(NAME ${name} COMMAND ${ARG_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARG_ARGS})
  # Python compiles each module once for all tests, and writes the bytecode outside the source tree.
  set(environment PYTHONDONTWRITEBYTECODE= PYTHONPYCACHEPREFIX=${CMAKE_BINARY_DIR}/pycache PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}
                  ${ARG_ENVIRONMENT})
  set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT ${ARG_TIMEOUT} ENVIRONMENT "${environment}")
  set_property(TEST ${name} APPEND PROPERTY FIXTURES_REQUIRED ${ARG_PACKAGES})
endfunction()

# coterie_cluster_test(NAME SCRIPT ...): a script whose first argument is the binary. Its labels are its area, and `long` or `peers` if
# the name ends so, or else `e2e`.
function(coterie_cluster_test name script)
  coterie_script_area(${script} area)
  set(suite e2e)
  if(name MATCHES "_(long|peers)$")
    set(suite ${CMAKE_MATCH_1})
  endif()
  coterie_script_test(${name} ${script} LABELS ${suite} ${area} ARGS $<TARGET_FILE:coterie> ${ARGN})
  set_tests_properties(${name} PROPERTIES RESOURCE_LOCK ${script})  # two runs of one script would have the same addresses
endfunction()

# coterie_sanitized_cluster_test(SCRIPT CASES...): those cases, or all, against the binary with ASan and UBSan (cmake/sanitized.cmake).
function(coterie_sanitized_cluster_test script)
  if(COTERIE_SANITIZED_COPIES)
    cmake_path(GET script STEM name)
    coterie_script_area(${script} area)
    coterie_script_test(${name}_sanitized ${script} LABELS long sanitized ${area} ARGS $<TARGET_FILE:coterie_sanitized> ${ARGN}
                        ENVIRONMENT UBSAN_OPTIONS=print_stacktrace=1)
    set_tests_properties(${name}_sanitized PROPERTIES RESOURCE_LOCK ${script} PROCESSORS 3)
    coterie_test_needs(${name}_sanitized libraries_sanitized coterie_sanitized)
  endif()
endfunction()

# coterie_packages(FOLDER [NAME TEST] [INTO DIRECTORY] [USERS PATTERN] [PYTHON PATH]): a fixture that installs the third-party packages
# which FOLDER describes, into a directory of the same name beside the binary. A test asks for it with PACKAGES, or its name matches USERS.
function(coterie_packages folder)
  cmake_path(GET folder FILENAME fixture)
  cmake_parse_arguments(ARG "" "NAME;INTO;USERS" "" NAME ${fixture}_packages INTO ${fixture} USERS "^$" ${ARGN})
  coterie_script_test(${ARG_NAME} redis_software/packages.py ${ARG_UNPARSED_ARGUMENTS} LABELS packages
                      ARGS ${CMAKE_BINARY_DIR}/${ARG_INTO} ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
  set_tests_properties(${ARG_NAME} PROPERTIES FIXTURES_SETUP ${fixture})
  get_directory_property(users TESTS)
  list(FILTER users INCLUDE REGEX ${ARG_USERS})
  set_property(TEST ${users} APPEND PROPERTY FIXTURES_REQUIRED ${fixture})
endfunction()

coterie_script_test(claims claims_test.py LABELS tidy)
coterie_script_test(skips support/skips_test.py LABELS tidy)

file(GLOB_RECURSE scripts RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS e2e_*.py)
# These are declared one by one below.
list(FILTER scripts EXCLUDE REGEX "e2e_(rollback|upgrade)\\.py")
list(FILTER scripts EXCLUDE REGEX "e2e_(mesh_peer|cql_jaeger|cql_peer|encryption|leaderless_splits|regions|sql_leases|sql_runs)\\.py")
foreach(script ${scripts} failover.py package.py tpcc.py)
  cmake_path(GET script STEM name)
  coterie_cluster_test(${name} ${script})
endforeach()
coterie_cluster_test(e2e_regions operations/e2e_regions.py ARGS explain refused)
coterie_cluster_test(e2e_encryption security/e2e_encryption.py ARGS markers_vanish held_version)
coterie_cluster_test(e2e_access_routes security/e2e_access_matrix.py ARGS every_route)
coterie_cluster_test(judge_short judge/judge.py ARGS --seconds 25 --seed 1)
# It keeps two processors busy, and its requests have the servers' own timeouts, so fewer tests run beside it.
set_tests_properties(judge_short PROPERTIES PROCESSORS 4)

# The tests that start programs from conda-forge. Only these need micromamba.
set(redis8 ${CMAKE_BINARY_DIR}/redis_peer/conda/env/bin/redis-server)
coterie_cluster_test(helm_chart_peers deployment/helm_chart.py PACKAGES helm_peers)
coterie_cluster_test(mesh_consul_peers protocols/mesh/e2e_mesh_peer.py PACKAGES mesh_peers)
coterie_cluster_test(mesh_consumers_peers protocols/mesh/mesh_consumers.py PACKAGES mesh_peers)
coterie_cluster_test(opentofu_peers applications/opentofu.py PACKAGES opentofu)
coterie_cluster_test(pgvector_peers protocols/postgres/pgvector_peer.py PACKAGES pgvector_peer)
coterie_cluster_test(redis8_import_peers protocols/redis/e2e_import_formats.py ENVIRONMENT SERVERS=${redis8} PACKAGES redis_peer)
coterie_cluster_test(verify_consul_peers verify/e2e_verify_locks.py ENVIRONMENT PEER=consul PACKAGES mesh_peers)
add_test(NAME redis8_peers COMMAND env ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/node_redis_peer_test WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(redis8_peers PROPERTIES LABELS "peers;redis" TIMEOUT 1500 ENVIRONMENT COTERIE_REDIS8=${redis8}
                     FIXTURES_REQUIRED redis_peer)
coterie_test_needs(redis8_peers node_redis_peer_test)

# Longer runs of subjects that also have a short run above, and large third-party programs.
coterie_cluster_test(kafka_transactions_long e2e_kafka.py ENVIRONMENT TRANSACTIONAL_PRODUCERS=32 PACKAGES kafka_clients)
coterie_cluster_test(damaged_reads_long operations/e2e_damaged_reads.py ENVIRONMENT FLIPS=1000)
coterie_cluster_test(damage_under_load_long operations/damage_under_load_long.py)
coterie_cluster_test(golden_long compatibility/e2e_golden.py ENVIRONMENT LONG=1 TIMEOUT 2400)
coterie_cluster_test(golden_v12_long compatibility/e2e_golden_v12.py ENVIRONMENT LONG=1 TIMEOUT 2400)
set(release cecd50e2)
coterie_cluster_test(previous_manual_long compatibility/previous_manual.py ENVIRONMENT RELEASE=${release} TIMEOUT 7200)
# The previous release is built in the directory that `make upgrade` uses.
set(older build/upgrade-${release})
add_test(NAME build_previous_release COMMAND sh -c "exec tools/build-older.sh ${release} ${older} \${TEST_BUILD_JOBS:-2}"
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(build_previous_release PROPERTIES FIXTURES_SETUP previous_release RESOURCE_LOCK ninja LABELS "build;long" TIMEOUT 14400)
set(older_binary ${CMAKE_SOURCE_DIR}/${older}/build/release/coterie)
coterie_cluster_test(upgrade_long e2e_upgrade.py ARGS --old ${older_binary} PACKAGES previous_release)
coterie_cluster_test(rollback_long compatibility/e2e_rollback.py ARGS --old ${older_binary} PACKAGES previous_release)
coterie_cluster_test(hand_over_long operations/hand_over_long.py)
coterie_cluster_test(sagas_long e2e_sagas.py ENVIRONMENT ORDERS=1000)
coterie_cluster_test(tls_rotation_long e2e_tls.py ENVIRONMENT ROTATION_SECONDS=180)
coterie_cluster_test(franz_go_long franz_go_tests.py PACKAGES kafka_clients)
coterie_cluster_test(kafka_kills_long kafka_kills.py PACKAGES kafka_clients)
coterie_cluster_test(package_machines_long package.py ENVIRONMENT LONG=1)
coterie_cluster_test(cql_jaeger_long applications/e2e_cql_jaeger.py PACKAGES cql_clients jaeger)
coterie_cluster_test(debezium_long applications/debezium.py PACKAGES debezium)
coterie_cluster_test(files_hadoop_long applications/files_hadoop.py PACKAGES hadoop spark)
coterie_cluster_test(flyway_long applications/flyway_migrations.py PACKAGES flyway)
coterie_cluster_test(jdbc_software_long applications/jdbc_software.py PACKAGES jdbc_software)
coterie_cluster_test(kafka_applications_long applications/kafka_applications.py PACKAGES kafka_software)
coterie_cluster_test(postgres_exporter_long applications/postgres_exporter.py)
coterie_cluster_test(protocol_applications_long applications/protocol_applications.py PACKAGES flink web_libraries zipkin)
coterie_cluster_test(spring_cloud_aws_long applications/spring_cloud_aws.py PACKAGES spring_cloud_aws)
coterie_cluster_test(backup_drawn_long backup/e2e_backup_drawn.py ENVIRONMENT NODES=3 SEEDS=2,3 TIMEOUT 1800)
coterie_cluster_test(backup_effects_long backup/e2e_backup_effects.py ENVIRONMENT NODES=4 TIMEOUT 1800)
coterie_cluster_test(backup_effects_faults_long backup/e2e_backup_effects.py ARGS faults_after ENVIRONMENT FAULT_ROUNDS=30 TIMEOUT 7200)
coterie_cluster_test(backup_schedules_long backup/backup_schedules_long.py)
coterie_cluster_test(package_systemd_long deployment/package_systemd.py)
coterie_cluster_test(catch_up_probe_long deployment/catch_up_probe_long.py)
coterie_cluster_test(judge_long judge/judge.py ARGS --seconds 600 --seed 2 --churn TIMEOUT 1800)
coterie_cluster_test(judge_redis_long judge/judge.py ARGS --only model,model-registers,objects,conversions
                     --faults "power cut,power cut all,partition" --seconds 60 --seed 4)
coterie_cluster_test(judge_streams_long judge/judge.py ARGS --only streams --seconds 120 --seed 3 ENVIRONMENT COTERIE_KNOB_SEED=5)
coterie_cluster_test(regions_restore_long operations/e2e_regions.py ARGS restore)
coterie_cluster_test(restore_cluster_long backup/e2e_restore_cluster.py ENVIRONMENT LONG=1 TIMEOUT 3600)
coterie_cluster_test(large_cluster_long operations/large_cluster.py)
coterie_cluster_test(topology_long operations/topology_long.py TIMEOUT 3600)
coterie_cluster_test(placed_objects_long operations/placed_objects.py)
coterie_cluster_test(cql_large_long protocols/cql/e2e_cql.py ARGS compression large_partition ENVIRONMENT ROWS=1000000 PACKAGES cql_clients)
coterie_cluster_test(cql_purge_long protocols/cql/cql_purge.py PACKAGES cql_clients)
coterie_cluster_test(cql_peer_long protocols/cql/e2e_cql_peer.py
                     ENVIRONMENT STATEMENTS=100000 SEED=2 PACKAGES cql_clients cassandra TIMEOUT 7200)
coterie_cluster_test(cql_ranges_peer_long protocols/cql/e2e_cql_ranges.py ENVIRONMENT PEER=cassandra PACKAGES cql_clients cassandra)
coterie_cluster_test(cql_search_peer_long protocols/cql/e2e_cql_search.py ENVIRONMENT PEER=cassandra PACKAGES cql_clients cassandra)
coterie_cluster_test(cql_views_peer_long protocols/cql/e2e_cql_views.py ENVIRONMENT PEER=cassandra PACKAGES cql_clients cassandra)
coterie_cluster_test(leaderless_splits_long protocols/cql/e2e_leaderless_splits.py PACKAGES cql_clients)
coterie_cluster_test(s3_lifecycle_long protocols/files/e2e_s3_lifecycle.py ENVIRONMENT SEED=2 DAYS=40 PACKAGES file_clients)
coterie_cluster_test(s3_drawn_long protocols/files/e2e_s3_drawn.py ENVIRONMENT REQUESTS=3000 SEED=2 PACKAGES s3_server)
coterie_cluster_test(kafka_compaction_peer_long protocols/kafka/kafka_compaction_peer.py PACKAGES kafka_software)
coterie_cluster_test(kafka_peer_long protocols/kafka/kafka_peer.py PACKAGES kafka_software)
coterie_cluster_test(kafka_power_cuts_long protocols/kafka/e2e_kafka_segments.py ARGS power_cuts ENVIRONMENT POWER_CUTS=20)
coterie_cluster_test(mesh_delta_long protocols/mesh/e2e_mesh_envoy.py ENVIRONMENT DELTA_XDS=1 PACKAGES mesh_clients)
coterie_cluster_test(mesh_rotation_long protocols/mesh/e2e_mesh_envoy.py
                     ARGS sidecars certificates ENVIRONMENT ROTATIONS=12 PACKAGES mesh_clients)
coterie_cluster_test(redis_topic_long protocols/redis/redis_topic_long.py TIMEOUT 3600)
coterie_cluster_test(plpgsql_drawn_long protocols/postgres/e2e_plpgsql_drawn.py ENVIRONMENT PROGRAMS=2000 SEED=2 TIMEOUT 7200)
coterie_cluster_test(sql_drawn_long protocols/postgres/e2e_sql_drawn.py ENVIRONMENT STATEMENTS=100000 SEED=3 TIMEOUT 7200)
coterie_cluster_test(sql_drawn_names_long protocols/postgres/e2e_sql_drawn_names.py ENVIRONMENT SEEDS=4-40 TIMEOUT 3600)
coterie_cluster_test(sql_drawn_privileges_long protocols/postgres/e2e_sql_drawn_privileges.py ENVIRONMENT SEEDS=5-100 TIMEOUT 7200)
coterie_cluster_test(sql_encodings_long protocols/postgres/e2e_sql_encodings.py ENVIRONMENT STRIDE=1)
coterie_cluster_test(sql_interleavings_long protocols/postgres/e2e_sql_interleavings.py ARGS behave ENVIRONMENT SEEDS=1001-6000 TIMEOUT 7200)
coterie_cluster_test(sql_interleavings_nodes_long protocols/postgres/e2e_sql_interleavings.py
                     ARGS behave ENVIRONMENT SEEDS=201-500 NODES=3 TIMEOUT 1800)
coterie_cluster_test(sql_large_files_long protocols/postgres/e2e_sql_files.py ARGS large ENVIRONMENT TIMES_MEMORY=10 PACKAGES file_clients)
coterie_cluster_test(sql_large_topics_long protocols/postgres/e2e_sql_topics.py ARGS large ENVIRONMENT TIMES_MEMORY=10)
coterie_cluster_test(sql_leases_long protocols/postgres/e2e_sql_leases.py)
coterie_cluster_test(sql_planner_results_long protocols/postgres/e2e_sql_planner.py
                     ARGS results_ ENVIRONMENT SEED=2 DATABASES=15 STATEMENTS=300 TIMEOUT 7200)
coterie_cluster_test(sql_planner_rows_long protocols/postgres/e2e_sql_planner.py
                     ARGS three_times ENVIRONMENT SEED=5 DATABASES=4 STATEMENTS=300 MINIMIZED=0 TIMEOUT 7200)
coterie_cluster_test(sql_runs_long protocols/postgres/e2e_sql_runs.py)
coterie_cluster_test(sql_slots_long protocols/postgres/e2e_sql_slots.py ARGS large abandoned ENVIRONMENT ROWS=1000000 LONG=1 TIMEOUT 1800)
coterie_cluster_test(sql_snapshots_long protocols/postgres/e2e_sql_snapshots.py ENVIRONMENT DUMPS=20 TOTALS=1000)
coterie_cluster_test(sql_text_search_long protocols/postgres/e2e_sql_text_search.py ENVIRONMENT TEXT_SEARCH_ROUNDS=20)
coterie_cluster_test(sql_delete_operations_long protocols/postgres/sql_delete_operations.py)
coterie_cluster_test(sql_foreign_keys_large_long protocols/postgres/sql_foreign_keys_large.py TIMEOUT 3600)
coterie_cluster_test(sql_ingested_writes_long protocols/postgres/sql_ingested_writes.py)
coterie_cluster_test(sql_ingest_faults_long protocols/postgres/sql_ingest_faults.py)
coterie_cluster_test(sql_large_long protocols/postgres/sql_large.py ARGS 1000000)
coterie_cluster_test(sql_large_writes_drawn_long protocols/postgres/sql_large_writes_drawn.py)
coterie_cluster_test(sql_orm_queries_long protocols/postgres/sql_orm_queries.py PACKAGES orm_queries)
coterie_cluster_test(sql_short_operations_long protocols/postgres/sql_short_operations.py)
coterie_cluster_test(redis_restart_long protocols/redis/redis_restart.py TIMEOUT 1800)
coterie_cluster_test(redis_cache_long protocols/redis/e2e_redis_cache.py ENVIRONMENT QUEUED=1000000)
coterie_cluster_test(redis_removal_long protocols/redis/e2e_redis_removal.py ENVIRONMENT SEED=2 ROUNDS=40)
coterie_cluster_test(redis_thresholds_long protocols/redis/e2e_redis_thresholds.py ARGS drawn ENVIRONMENT SEEDS=10)
coterie_cluster_test(redis_bulk_long protocols/redis/e2e_redis_bulk.py ENVIRONMENT MEMBERS=1000000)
coterie_cluster_test(redis_patches_long protocols/redis/e2e_redis_patches.py ENVIRONMENT KEYS=70000)
coterie_cluster_test(redis_large_long protocols/redis/e2e_redis_large.py ENVIRONMENT MEMBERS=1000000 JOBS=100000 PACKAGES redis_software)
coterie_cluster_test(redis_cluster_clients_long protocols/redis/redis_cluster_clients.py PACKAGES redis_cluster_clients)
coterie_cluster_test(redis_level_off_long protocols/redis/redis_level_off.py ENVIRONMENT LOAD_SECONDS=600 TIMEOUT 1800)
coterie_cluster_test(memory_budget_long resources/e2e_memory_budget.py ENVIRONMENT FULL=1)
coterie_cluster_test(steady_load_long resources/steady_load.py)
coterie_cluster_test(access_matrix_long security/e2e_access_matrix.py ENVIRONMENT SEEDS=2-5 TIMEOUT 3600)
coterie_cluster_test(encryption_long security/e2e_encryption.py ARGS crashes new_nodes lost_key ENVIRONMENT POWER_CUTS=3)
coterie_cluster_test(keycloak_long security/keycloak_long.py PACKAGES oidc_provider keycloak TIMEOUT 1800)
coterie_cluster_test(logins_long security/logins_long.py PACKAGES oidc_provider kafka_clients)
coterie_cluster_test(demo_faults_long verify/demo_faults_long.py TIMEOUT 3600)
coterie_cluster_test(verify_locks_long verify/e2e_verify_locks.py ARGS a_demo ENVIRONMENT FAULTS=all)
coterie_cluster_test(verify_logs_long verify/e2e_verify_logs.py ARGS logins faults ENVIRONMENT FAULT_SECONDS=120)
coterie_cluster_test(verify_pipeline_long verify/e2e_verify_pipeline.py ARGS under_faults ENVIRONMENT FAULT_SECONDS=1200 TIMEOUT 3600)
coterie_cluster_test(verify_plans_long verify/e2e_verify_plans.py ENVIRONMENT LONG=1 TIMEOUT 3600)
coterie_cluster_test(verify_queues_long verify/e2e_verify_queues.py ARGS a_demo ENVIRONMENT FAULTS=all)
coterie_cluster_test(verify_redis_long verify/e2e_verify_redis.py ARGS planted every_replication ENVIRONMENT RUNS=5 FAULTS=all TIMEOUT 3600)
coterie_cluster_test(verify_reports_long verify/e2e_verify_reports.py ARGS large ENVIRONMENT OPERATIONS=1000000)
coterie_cluster_test(verify_transactions_long verify/e2e_verify_transactions.py ENVIRONMENT RUNS=5 FAULTS=all TIMEOUT 3600)
coterie_cluster_test(verify_kafka_peer_long verify/verify_kafka_peer.py PACKAGES kafka_software)
coterie_cluster_test(verify_stores_long verify/verify_stores_long.py ENVIRONMENT RUNS=5 PACKAGES cassandra s3_server TIMEOUT 7200)
coterie_cluster_test(postgres_applications_long applications/postgres_applications.py PACKAGES libraries mlflow node superset)
coterie_cluster_test(postgres_job_queue_long applications/postgres_job_queue.py PACKAGES libraries TIMEOUT 7200)
coterie_cluster_test(postgres_rails_long applications/postgres_rails.py)
foreach(name prefect synapse wagtail)
  coterie_cluster_test(postgres_${name}_long applications/postgres_${name}.py PACKAGES ${name})
endforeach()
# These need most of the processors to answer within the servers' own timeouts.
set_tests_properties(verify_plans_long verify_stores_long PROPERTIES PROCESSORS 4)
set_tests_properties(e2e_memory_budget memory_budget_long redis_level_off_long PROPERTIES RUN_SERIAL ON)  # another test's load could cause an election
# Its three nodes keep two processors busy. With less, compactions fall so far behind that writes are refused.
set_tests_properties(redis_large_long PROPERTIES RUN_SERIAL ON)

# The front ends that have no C++ test of their own: CQL, S3, WebHDFS, Consul, DNS, xDS, SQS and the HTTP API's transactions.
coterie_sanitized_cluster_test(protocols/cql/e2e_cql.py every_version changed_table vectors condition bad_input an_error)
coterie_sanitized_cluster_test(protocols/files/e2e_files.py listings conditional versions webhdfs bad_input)
coterie_sanitized_cluster_test(protocols/mesh/e2e_mesh_discovery.py dns_answers fields bad_input)
coterie_sanitized_cluster_test(protocols/mesh/e2e_mesh_grpc.py clients_balance bad_requests)
coterie_sanitized_cluster_test(protocols/queues/e2e_sqs_api.py message_ids dead_letter)
coterie_sanitized_cluster_test(e2e_ranges.py by_hand)

coterie_script_test(postgres_source_packages protocols/postgres/fetch_source.py LABELS packages ARGS ${CMAKE_BINARY_DIR}/postgres_source)
set_tests_properties(postgres_source_packages PROPERTIES FIXTURES_SETUP postgres_source)
coterie_cluster_test(sql_isolation_specs_long protocols/postgres/sql_isolation_specs.py PACKAGES postgres_source TIMEOUT 7200)
foreach(group types queries definitions routines names extensions)
  coterie_cluster_test(sql_regress_${group}_long protocols/postgres/sql_regress.py ARGS ${group} PACKAGES postgres_source TIMEOUT 3600)
endforeach()

coterie_packages(kafka_clients USERS "^e2e_(kafka|sqs|sql_messaging|defaults|traces)")
coterie_packages(kurrent_clients USERS "^e2e_(events|operation_grants|production)")
coterie_packages(postgres_software USERS "^e2e_postgres_software")
coterie_packages(redis_software USERS "^e2e_(redis_software|redis_large|defaults)")
coterie_packages(s3_server USERS "^e2e_(backup_s3|s3_drawn)")
coterie_packages(secure_clients USERS "^e2e_secure_clients")
coterie_packages(operations/trace_clients USERS "^e2e_traces")
coterie_packages(protocols/cql/cql_clients USERS "^e2e_(backup_live|cql|full_disk|production|traces)")
coterie_packages(protocols/files/file_clients USERS "^e2e_(access_keys|backup_live|files|production|s3|sql_files)")
coterie_packages(protocols/kafka/kafka_software NAME kafka_software_fetch_long)
coterie_packages(protocols/mesh/mesh_clients USERS "^e2e_(mesh_(edge|envoy|grpc|permissions|rules|tls)|console|production)")
coterie_packages(security/keycloak NAME keycloak_fetch_long)
coterie_packages(security/oidc_provider USERS "^e2e_logins")
foreach(folder deployment/helm_peers protocols/cql/cassandra protocols/mesh/mesh_peers protocols/postgres/orm_queries
               protocols/postgres/pgvector_peer protocols/redis/redis_cluster_clients protocols/redis/redis_peer)
  coterie_packages(${folder})
endforeach()
foreach(folder debezium flink flyway hadoop jaeger jdbc_software opentofu spark spring_cloud_aws web_libraries zipkin)
  coterie_packages(applications/${folder})
endforeach()
foreach(folder libraries mlflow node prefect synapse wagtail)
  coterie_packages(applications/postgres_applications/${folder} NAME postgres_${folder}_packages INTO postgres_applications/${folder})
endforeach()
# Superset supports no Python after 3.12.
coterie_packages(applications/postgres_applications/superset PYTHON /usr/bin/python3
                 NAME postgres_superset_packages INTO postgres_applications/superset)
