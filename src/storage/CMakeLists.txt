coterie_library(coterie_storage
  SOURCES backup_block.cc durable_dir.cc engine.cc engine_home.cc engine_memory.cc engine_space.cc snapshot_stream.cc version_map.cc
          job_position.cc nonblocking_read.cc scrub.cc wal_scrub.cc slow_engine.cc write_stall.cc
          wal.cc wal_batch.cc wal_end_mark.cc wal_format.cc wal_index.cc wal_recovery.cc wal_replay.cc wal_segment_reader.cc wal_segments.cc
          packed/block_editor.cc packed/block_map.cc packed/engine.cc packed/iterator.cc packed/loader.cc packed/memory.cc
          segments/collector.cc segments/commit.cc segments/engine.cc segments/format.cc segments/iterator.cc segments/pending.cc
          segments/reader.cc segments/scrub.cc segments/writer.cc
  DEPS coterie_crdt coterie_runtime xxhash)

# Apart, so that a simulation is never linked with RocksDB's threads and clocks.
find_package(RocksDB REQUIRED)
coterie_library(coterie_storage_rocksdb
  SOURCES engine_rocksdb.cc entry_blocks.cc rocks_deletions.cc rocks_files.cc rocks_garbage.cc rocks_ingest.cc rocks_memtable.cc rocks_read_pool.cc rocks_reads.cc rocks_stalls.cc
          rocks_block_cache.cc rocks_crc32c.cc rocks_encryption.cc rocks_faults.cc rocks_merge.cc rocks_stored_file.cc rocks_table_file.cc
          rocks_read_errors.cc rocks_scrub.cc rocks_status.cc rocks_verify.cc
  DEPS coterie_storage coterie_encryption coterie_runtime_real)
# Its archive: in the shared library each of its many thread-local counters costs a call.
target_link_libraries(coterie_storage_rocksdb PRIVATE RocksDB::rocksdb)
set(crc32c _ZN7rocksdb6crc32c6ExtendEjPKcm)  # rocksdb::crc32c::Extend, which rocks_crc32c.cc replaces
target_link_options(coterie_storage_rocksdb INTERFACE LINKER:--wrap=${crc32c},--undefined=__wrap_${crc32c})
set(fetch _ZN7rocksdb12BlockFetcher17ReadBlockContentsEv)  # rocks_read_errors.cc records its errors
target_link_options(coterie_storage_rocksdb INTERFACE LINKER:--wrap=${fetch},--undefined=__wrap_${fetch})

coterie_library(coterie_storage_testing
  SOURCES testing/test_disk.cc testing/materialise.cc
  DEPS coterie_storage)
coterie_test(storage_test
  SOURCES testing/wal_trace.cc backup_block_test.cc wal_test.cc wal_crash_test.cc wal_recovery_test.cc wal_sim_test.cc engine_test.cc engine_memory_test.cc engine_restart_test.cc
          engine_space_test.cc entry_blocks_test.cc
  DEPS coterie_storage_testing coterie_storage_rocksdb coterie_runtime_sim)

coterie_test(storage_limits_test
  SOURCES limits_test.cc power_cut_test.cc rocks_costs_test.cc rocks_read_pool_test.cc
  DEPS coterie_storage_rocksdb coterie_runtime_real)

coterie_test(storage_damage_test SOURCES rocks_damage_test.cc wal_scrub_test.cc
  DEPS coterie_storage_rocksdb coterie_storage_testing coterie_runtime_real)

coterie_test(encryption_test SOURCES ../encryption/encryption_test.cc ../encryption/rotation_sim_test.cc rocks_encryption_test.cc
  DEPS coterie_storage_rocksdb coterie_storage_testing coterie_runtime_sim
  LONG "RotationSim.*WithMoreSeeds:RotationSim.FindsEveryMutant")

coterie_test(storage_segments_test SOURCES segments/engine_test.cc segments/property_test.cc
  DEPS coterie_storage coterie_runtime_sim)

coterie_test(storage_packed_test SOURCES packed/cache_test.cc DEPS coterie_storage)

coterie_test(storage_wal_mutants_test SOURCES wal_mutant_test.cc testing/wal_trace.cc
  DEPS coterie_storage_testing)

coterie_fuzz(wal_recovery_fuzz SOURCES wal_recovery_fuzz.cc DEPS coterie_storage_testing)
coterie_fuzz(storage_backup_fuzz SOURCES backup_fuzz.cc DEPS coterie_storage)
coterie_fuzz(storage_snapshot_fuzz SOURCES snapshot_fuzz.cc DEPS coterie_storage_testing)

add_executable(storage_bench EXCLUDE_FROM_ALL ${CMAKE_SOURCE_DIR}/bench/storage_bench.cc)
target_link_libraries(storage_bench PRIVATE coterie_storage_rocksdb coterie_runtime_real)
