find_package(CLI11 REQUIRED)
find_package(simdjson REQUIRED)

coterie_library(coterie_cli
  SOURCES admin_client.cc admin_session.cc alter_command.cc backup_archive.cc backup_cluster.cc backup_command.cc backup_copy.cc backup_create.cc backup_files.cc backup_frame.cc backup_manifest.cc backup_past.cc backup_place.cc backup_restore.cc backup_text.cc backup_writer.cc bench_command.cc bft_asking.cc bft_client.cc bft_command.cc bft_load.cc bft_save.cc bft_several.cc bolt_reader.cc breakers_command.cc cert_command.cc
          cert_files.cc cluster_command.cc cluster_nodes.cc cluster_text.cc cluster_view.cc command_line.cc command_pages.cc config.cc context_command.cc contexts.cc
          demo.cc demo_command.cc demo_state.cc doctor_command.cc errors.cc etcd_flags.cc etcd_load.cc etcd_snapshot.cc exit_code.cc fault_command.cc feed_command.cc
          fault_plan.cc group_command.cc import_command.cc import_etcd.cc json.cc keyspace_command.cc keyspace_judge.cc keyspace_request.cc
          keyspace_text.cc keyspace_view.cc kv_command.cc latency_histogram.cc log_line.cc member_answers.cc node_command.cc node_view.cc
          output_format.cc primary_judge.cc process.cc process_notify.cc process_terminal.cc queue_command.cc events_command.cc raft_judge.cc
          rdb_file.cc recover_command.cc redis_changes.cc redis_follow.cc redis_import.cc redis_source.cc redis_stream_commands.cc redis_target.cc s3_place.cc s3_requests.cc saga_command.cc settings.cc
          settings_command.cc settings_view.cc shard_command.cc status_command.cc stream_command.cc toml_file.cc txn_command.cc
          user_command.cc version.cc view_command.cc yaml.cc debug_command.cc command_groups.cc command_help.cc
  DEPS coterie_base coterie_storage coterie_keyspace coterie_replication_primary coterie_net coterie_security coterie_runtime_real
       coterie_node_settings
       coterie_runtime coterie_door_redis_rdb coterie_door_redis_wire coterie_access coterie_model_kv coterie_model_proven
       coterie_proto_etcd fmt::fmt simdjson::simdjson CLI11::CLI11 minizip xxhash yaml zstd)
target_link_libraries(coterie_cli INTERFACE $<LINK_ONLY:coterie_node_host>)  # what a node would take of this machine
target_compile_definitions(coterie_cli PUBLIC COTERIE_VERSION="${PROJECT_VERSION}")

add_executable(coterie main.cc)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/run_node.cc)
  target_sources(coterie PRIVATE start.cc start_etcd.cc run_node.cc sim_command.cc)
  target_link_libraries(coterie PRIVATE coterie_server coterie_storage_rocksdb coterie_sim_etcd
                        coterie_consensus_pbft_simulated coterie_runtime_sim_traps)
  target_compile_definitions(coterie PRIVATE COTERIE_RUNS_NODES)
endif()
# The C library's allocator took a fifth of a put's time: many small blocks, some of which live long.
find_library(JEMALLOC jemalloc REQUIRED)
target_link_libraries(coterie PRIVATE coterie_cli)
if(NOT COTERIE_SANITIZE)
  target_link_libraries(coterie PRIVATE ${JEMALLOC})
endif()
set_target_properties(coterie PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

coterie_test(cli_test
  SOURCES backup_files_test.cc backup_past_test.cc cert_files_test.cc cli_test.cc cluster_view_test.cc config_test.cc etcd_flags_test.cc keyspace_judge_test.cc keyspace_view_test.cc lost_state_test.cc
  DEPS coterie_cli coterie_node_ordered)
coterie_test(cli_rdb_file_test SOURCES rdb_file_test.cc DEPS coterie_cli)
coterie_test(cli_demo_test SOURCES demo_test.cc DEPS coterie_cli)
coterie_fuzz(cli_bolt_fuzz SOURCES bolt_fuzz.cc DEPS coterie_cli)
coterie_fuzz(cli_config_fuzz SOURCES config_fuzz.cc DEPS coterie_cli)
coterie_fuzz(cli_rdb_file_fuzz SOURCES rdb_file_fuzz.cc DEPS coterie_cli)
