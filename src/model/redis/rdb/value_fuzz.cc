#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "base/testing/fuzzer.h"
#include "model/redis/rdb/value.h"

// Arbitrary bytes as a payload of RESTORE: refused, or a value that can be written and read again.
COT_FUZZER(model_redis_rdb_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  namespace rdb = coterie::redis::rdb;
  std::string_view in(reinterpret_cast<const char*>(bytes), size);
  const auto value = rdb::Decode(in);
  if (!value) return 0;
  const std::string again = rdb::Encode(*value);
  in = again;
  if (!rdb::Decode(in) || !in.empty()) std::abort();
  return 0;
}
