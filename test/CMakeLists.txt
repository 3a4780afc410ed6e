# Tests of whole clusters: real processes and unmodified clients. Each has loopback addresses of its own (demo_cluster.py), and none
# asserts on time, so they run side by side. TIMEOUT only ends a hang; claims.py has a lower limit that also says where it was.

# Debian's interpreter has Debian's python3-redis and python3-psycopg2.
find_program(DEBIAN_PYTHON3 python3 PATHS /usr/bin NO_DEFAULT_PATH REQUIRED)

# coterie_script_test(NAME SCRIPT ARGS ... ENVIRONMENT ... [LABEL long|peers])
function(coterie_script_test name script)
  cmake_parse_arguments(ARG "" "LABEL" "ARGS;ENVIRONMENT" ${ARGN})
  add_test(NAME ${name} COMMAND ${DEBIAN_PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${ARG_ARGS})
  if(NOT ARG_LABEL)
    set(ARG_LABEL e2e)
  endif()
  # Python compiles each module once for all tests, and writes the bytecode outside the source tree.
  set(bytecode "PYTHONDONTWRITEBYTECODE=;PYTHONPYCACHEPREFIX=${CMAKE_BINARY_DIR}/pycache")
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT 1200 ENVIRONMENT "${bytecode};${ARG_ENVIRONMENT}")
endfunction()
set(binary $<TARGET_FILE:coterie>)

file(GLOB scripts RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS e2e_*.py)
list(REMOVE_ITEM scripts e2e_upgrade.py)  # it needs an older binary: `make upgrade`
list(REMOVE_ITEM scripts e2e_mesh_peer.py e2e_cql_jaeger.py)  # they have other labels, below
foreach(script ${scripts} failover.py package.py tpcc.py)
  cmake_path(GET script STEM name)
  coterie_script_test(${name} ${script} ARGS ${binary})
endforeach()
coterie_script_test(judge_short judge/judge.py ARGS ${binary} --seconds 25 --seed 1)
# A new build folder has no measured times, so ctest would start these long tests last and end the run with idle processors.
set_tests_properties(e2e_verify e2e_check_perf failover package tpcc judge_short PROPERTIES COST 200)
coterie_script_test(claims claims_test.py LABEL tidy)
coterie_script_test(skips skips_test.py LABEL tidy)

# coterie_client_packages(FOLDER PATTERN): the tests whose scripts match need the client libraries that FOLDER describes.
function(coterie_client_packages folder pattern)
  coterie_script_test(${folder}_packages redis_software/packages.py LABEL packages
                      ARGS ${CMAKE_BINARY_DIR}/${folder} ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
  set_tests_properties(${folder}_packages PROPERTIES FIXTURES_SETUP ${folder})
  list(FILTER scripts INCLUDE REGEX ${pattern})
  list(TRANSFORM scripts REPLACE "\\.py$" "")
  set_property(TEST ${scripts} APPEND PROPERTY FIXTURES_REQUIRED ${folder})
endfunction()
coterie_client_packages(redis_software "^e2e_(redis_software|redis_large|defaults)")
coterie_client_packages(secure_clients "^e2e_secure_clients")
coterie_client_packages(postgres_software "^e2e_postgres_software")
coterie_client_packages(kafka_clients "^e2e_(kafka|sqs|defaults)")
coterie_client_packages(s3_server "^e2e_backup_s3")
coterie_client_packages(kurrent_clients "^e2e_events")
coterie_client_packages(cql_clients "^e2e_cql")
coterie_client_packages(cassandra "^e2e_cql_peer")
coterie_client_packages(file_clients "^e2e_files")
coterie_client_packages(mesh_clients "^e2e_(mesh_(envoy|grpc|tls)|console)")

# `make test-peers`: the tests that start programs from conda-forge. Only these need micromamba.
coterie_script_test(mesh_peers_packages redis_software/packages.py LABEL peers
                    ARGS ${CMAKE_BINARY_DIR}/mesh_peers ${CMAKE_CURRENT_SOURCE_DIR}/mesh_peers)
set_tests_properties(mesh_peers_packages PROPERTIES FIXTURES_SETUP mesh_peers)
coterie_script_test(mesh_consul_peers e2e_mesh_peer.py LABEL peers ARGS ${binary})
coterie_script_test(mesh_consumers_peers mesh_consumers.py LABEL peers ARGS ${binary})
set_tests_properties(mesh_consul_peers mesh_consumers_peers PROPERTIES FIXTURES_REQUIRED mesh_peers)

# `make test-long`: longer runs of subjects that also have a short run above, and large third-party programs.
coterie_script_test(judge_long judge/judge.py LABEL long ARGS ${binary} --seconds 600 --seed 2 --churn)
set_tests_properties(judge_long PROPERTIES TIMEOUT 1800)
coterie_script_test(tls_rotation_long e2e_tls.py LABEL long ARGS ${binary} ENVIRONMENT ROTATION_SECONDS=180)
coterie_script_test(sagas_long e2e_sagas.py LABEL long ARGS ${binary} ENVIRONMENT ORDERS=1000)
coterie_script_test(flyway_packages redis_software/packages.py LABEL long ARGS ${CMAKE_BINARY_DIR}/flyway ${CMAKE_CURRENT_SOURCE_DIR}/flyway)
coterie_script_test(flyway_long flyway_migrations.py LABEL long ARGS ${binary})
set_tests_properties(flyway_packages PROPERTIES FIXTURES_SETUP flyway)
set_tests_properties(flyway_long PROPERTIES FIXTURES_REQUIRED flyway)
coterie_script_test(redis_large_long e2e_redis_large.py LABEL long ARGS ${binary} ENVIRONMENT MEMBERS=1000000 JOBS=100000)
set_tests_properties(redis_large_long PROPERTIES FIXTURES_REQUIRED redis_software)
coterie_script_test(cql_peer_long e2e_cql_peer.py LABEL long ARGS ${binary} ENVIRONMENT STATEMENTS=100000 SEED=2)
set_tests_properties(cql_peer_long PROPERTIES FIXTURES_REQUIRED "cql_clients;cassandra" TIMEOUT 7200)
coterie_script_test(cql_large_long e2e_cql.py LABEL long ARGS ${binary} compression large_partition ENVIRONMENT ROWS=1000000)
set_tests_properties(cql_large_long PROPERTIES FIXTURES_REQUIRED cql_clients)
coterie_script_test(jaeger_packages redis_software/packages.py LABEL long ARGS ${CMAKE_BINARY_DIR}/jaeger ${CMAKE_CURRENT_SOURCE_DIR}/jaeger)
set_tests_properties(jaeger_packages PROPERTIES FIXTURES_SETUP jaeger)
coterie_script_test(cql_jaeger_long e2e_cql_jaeger.py LABEL long ARGS ${binary})
set_tests_properties(cql_jaeger_long PROPERTIES FIXTURES_REQUIRED "cql_clients;jaeger")
coterie_script_test(mesh_rotation_long e2e_mesh_envoy.py LABEL long ARGS ${binary} sidecars certificates ENVIRONMENT ROTATIONS=12)
set_tests_properties(mesh_rotation_long PROPERTIES FIXTURES_REQUIRED mesh_clients)
coterie_script_test(sql_large_long sql_large.py LABEL long ARGS ${binary} 1000000)
coterie_script_test(kafka_kills_long kafka_kills.py LABEL long ARGS ${binary})
coterie_script_test(franz_go_long franz_go_tests.py LABEL long ARGS ${binary})
set_tests_properties(kafka_kills_long franz_go_long PROPERTIES FIXTURES_REQUIRED kafka_clients)
coterie_script_test(spring_cloud_aws_packages redis_software/packages.py LABEL long
                    ARGS ${CMAKE_BINARY_DIR}/spring_cloud_aws ${CMAKE_CURRENT_SOURCE_DIR}/spring_cloud_aws)
set_tests_properties(spring_cloud_aws_packages PROPERTIES FIXTURES_SETUP spring_cloud_aws)
coterie_script_test(spring_cloud_aws_long spring_cloud_aws.py LABEL long ARGS ${binary})
set_tests_properties(spring_cloud_aws_long PROPERTIES FIXTURES_REQUIRED spring_cloud_aws)
coterie_script_test(kafka_software_fetch_long redis_software/packages.py LABEL long
                    ARGS ${CMAKE_BINARY_DIR}/kafka_software ${CMAKE_CURRENT_SOURCE_DIR}/kafka_software)
set_tests_properties(kafka_software_fetch_long PROPERTIES FIXTURES_SETUP kafka_software)
coterie_script_test(kafka_applications_long kafka_applications.py LABEL long ARGS ${binary})
coterie_script_test(kafka_peer_long kafka_peer.py LABEL long ARGS ${binary})
set_tests_properties(kafka_applications_long kafka_peer_long PROPERTIES FIXTURES_REQUIRED kafka_software)
coterie_script_test(jdbc_software_packages redis_software/packages.py LABEL long
                    ARGS ${CMAKE_BINARY_DIR}/jdbc_software ${CMAKE_CURRENT_SOURCE_DIR}/jdbc_software)
coterie_script_test(jdbc_software_long jdbc_software.py LABEL long ARGS ${binary})
set_tests_properties(jdbc_software_packages PROPERTIES FIXTURES_SETUP jdbc_software)
set_tests_properties(jdbc_software_long PROPERTIES FIXTURES_REQUIRED jdbc_software)
foreach(folder hadoop spark)
  coterie_script_test(${folder}_packages redis_software/packages.py LABEL long ARGS ${CMAKE_BINARY_DIR}/${folder} ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
  set_tests_properties(${folder}_packages PROPERTIES FIXTURES_SETUP hadoop)
endforeach()
coterie_script_test(files_hadoop_long files_hadoop.py LABEL long ARGS ${binary})
set_tests_properties(files_hadoop_long PROPERTIES FIXTURES_REQUIRED hadoop)
