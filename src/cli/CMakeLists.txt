find_package(CLI11 REQUIRED)

coterie_library(coterie_cli
  SOURCES backup/backup_command.cc backup/import_command.cc backup/import_etcd.cc backup/import_postgres.cc backup/recover_command.cc backup/restore_command.cc backup/schedule_command.cc bench/bench_command.cc
          bench/bft_load.cc bench/etcd_load.cc bench/latency_histogram.cc bft/bft_asking.cc bft/bft_client.cc bft/bft_command.cc
          bft/bft_save.cc bft/bft_several.cc cluster/breakers_command.cc cluster/cluster_migrations.cc cluster/context_command.cc cluster/debug_command.cc cluster/jobs_command.cc cluster/upgrade_command.cc
          cluster/access_findings.cc cluster/doctor_command.cc cluster/node_command.cc cluster/settings_command.cc cluster/settings_view.cc cluster/status_command.cc cluster/status_sizes.cc
          common/cluster_command.cc common/command_groups.cc common/command_help.cc common/command_line.cc common/exit_code.cc
          common/member_answers.cc common/output_format.cc config/config.cc config/etcd_flags.cc config/keyspace_text.cc config/settings.cc
          config/toml_file.cc data/events_command.cc data/feed_command.cc data/group_command.cc data/kv_command.cc data/queue_command.cc
          data/saga_command.cc data/stream_command.cc data/txn_command.cc data/view_command.cc data/yaml.cc demo/demo.cc
          demo/demo_command.cc demo/fault_command.cc demo/fault_plan.cc files/fs_command.cc files/object_store.cc files/transfer.cc
          help/command_pages.cc help/errors.cc help/version_command.cc
          keyspace/alter_command.cc keyspace/keyspace_command.cc keyspace/keyspace_request.cc keyspace/shard_command.cc
          mesh/bootstrap.cc mesh/changes.cc mesh/commands.cc mesh/mesh_client.cc mesh/mesh_demo.cc mesh/proxy.cc mesh/reports.cc
          security/access_key_command.cc security/login_command.cc security/oidc_command.cc
          security/cert_command.cc security/cert_files.cc security/encryption_command.cc security/user_command.cc start/log_line.cc
          demo/node_faults.cc demo/spare_node.cc verify/nemesis.cc
          demo/tour.cc verify/live_run.cc verify/placements.cc verify/run_plan.cc verify/scratch_keyspace.cc verify/sync_probe.cc
          verify/verify_command.cc
  DEPS coterie_backup coterie_encryption coterie_health coterie_import coterie_client coterie_node_settings coterie_access coterie_model_proven
       coterie_json coterie_mesh_xds coterie_verify CLI11::CLI11 minizip yaml)
target_link_libraries(coterie_cli INTERFACE $<LINK_ONLY:coterie_node_host>)  # what a node would take of this machine

add_executable(coterie main.cc)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/start/run_node.cc)
  target_sources(coterie PRIVATE start/start.cc start/start_etcd.cc start/run_node.cc demo/sim_command.cc)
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
# The Debian package has its libstdc++ there, because Debian's own is older.
target_link_options(coterie PRIVATE LINKER:-rpath,$ORIGIN/../lib/coterie)
coterie_batch(coterie speed)
set_target_properties(coterie PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# The tests of backup/, client/, health/ and import/ are declared here so that they share one binary with the command's.
coterie_test(cli_test
  SOURCES ../backup/files_test.cc ../backup/past_test.cc ../backup/schedule_test.cc ../backup/stream_archive_test.cc ../backup/lost_state_test.cc ../backup/surviving_ranges_test.cc
          ../backup/range_patch_test.cc ../backup/user_history_test.cc
          ../client/s3_protocol_test.cc ../health/cluster_view_test.cc
          ../health/keyspace_judge_test.cc cli_test.cc config/config_test.cc config/etcd_flags_test.cc keyspace/keyspace_view_test.cc
          security/cert_files_test.cc verify/nemesis_test.cc ../backup/cluster_plan_test.cc
  DEPS coterie_cli coterie_node_shards)
coterie_test(cli_rdb_file_test SOURCES ../import/rdb_file_test.cc DEPS coterie_cli)
coterie_test(cli_demo_test SOURCES demo/demo_test.cc DEPS coterie_cli)
coterie_fuzz(cli_config_fuzz SOURCES config/config_fuzz.cc DEPS coterie_cli)
