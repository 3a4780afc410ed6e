#include <cstdint>
#include <cstdlib>
#include <string>

#include "base/testing/fuzzer.h"
#include "import/rdb_file.h"

// Arbitrary bytes as the records of a Redis file: no crash, and every record takes some of them.
COT_FUZZER(import_rdb_file_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  std::string all(reinterpret_cast<const char*>(bytes), size);
  std::size_t at = 0;
  std::uint64_t database = 0;
  coterie::cli::RdbRecord record;
  for (;;) {
    const std::size_t before = at;
    const auto step = coterie::cli::TakeRecord(all, at, database, record);
    if (at > all.size()) std::abort();
    if (step != coterie::cli::RdbStep::kRecord) return 0;
    if (at <= before) std::abort();
  }
}
