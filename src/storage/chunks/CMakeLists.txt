coterie_library(coterie_storage_chunks SOURCES directories.cc erasure.cc frame.cc io_pacer.cc store.cc DEPS coterie_runtime coterie_storage isal)
coterie_test(storage_chunks_test SOURCES chunks_test.cc io_pacer_test.cc DEPS coterie_storage_chunks)
# With the allocator of a node: the C library would return each parity buffer to the kernel.
coterie_benchmark(erasure_bench SOURCES erasure_bench.cc DEPS coterie_storage_chunks benchmark::benchmark_main jemalloc)
