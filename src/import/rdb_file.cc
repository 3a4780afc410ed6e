#include "import/rdb_file.h"

#include <optional>
#include <string_view>
#include <utility>

#include "model/redis/rdb/input.h"

namespace coterie::cli {
namespace {

namespace rdb = redis::rdb;

// What is no type of a value.
enum : std::uint8_t {
  kSlotInfo = 244,
  kLibrary = 245,
  kModuleAuxiliary = 247,
  kIdle = 248,
  kFrequency = 249,
  kAuxiliary = 250,
  kSizes = 251,
  kExpiresMs = 252,
  kExpiresSeconds = 253,
  kSelect = 254,
  kEnd = 255,
};

/// What the compressed parts of one value may expand to.
constexpr std::size_t kExpandedBytesMax = std::size_t{4} << 30;

/// A module's own state, which is no key. Redis 8 loads modules by default, and they write this
/// even if they are not used. Each item has a tag.
void SkipModuleAuxiliary(rdb::Input& in) {
  enum Tag : std::uint8_t { kLast, kSigned, kUnsigned, kFloat, kDouble, kString };
  in.Length();  // the module's id
  for (std::uint64_t tag = in.Length(); tag != kLast; tag = in.Length()) {
    if (tag == kSigned || tag == kUnsigned) {
      in.Length();
    } else if (tag == kFloat || tag == kDouble) {
      in.Take(tag == kFloat ? 4 : 8);
    } else if (tag == kString) {
      in.String();
    } else {
      in.Fail();
    }
  }
}

/// The value behind a key, `at` its first byte; nullopt: it is damaged, or not all there.
std::optional<rdb::Value> TakeValue(std::uint8_t type, std::string& bytes, std::size_t& at,
                                    rdb::Dialect dialect) {
  // Decode wants the type right in front: in the place of the key's last byte, which is copied.
  const char last = std::exchange(bytes[at - 1], static_cast<char>(type));
  std::string_view rest = std::string_view(bytes).substr(at - 1);
  auto value = rdb::Decode(rest, dialect, kExpandedBytesMax);
  const std::size_t size = rest.size();
  bytes[at - 1] = last;
  if (value) at = bytes.size() - size;
  return value;
}

}  // namespace

int RdbVersionOf(std::string_view head) {
  const bool valkey = head.starts_with("VALKEY");
  const std::string_view magic = valkey ? "VALKEY" : "REDIS";
  if (head.size() != kRdbHeadBytes || !head.starts_with(magic)) return 0;
  int version = 0;
  for (const char digit : head.substr(magic.size())) {
    if (digit < '0' || digit > '9') return 0;
    version = 10 * version + (digit - '0');
  }
  const auto dialect = rdb::DialectOfVersion(static_cast<std::uint64_t>(version));
  return dialect == (valkey ? rdb::Dialect::kValkey : rdb::Dialect::kRedis) ? version : 0;
}

RdbStep TakeRecord(std::string& bytes, std::size_t& at, std::uint64_t& database, RdbRecord& record,
                   rdb::Dialect dialect) {
  record = {};
  std::uint64_t selected = database;
  rdb::Input in(std::string_view(bytes).substr(at));
  while (in.ok()) {
    const std::uint8_t type = in.Byte();
    if (!in.ok()) break;
    switch (type) {
      case kEnd:
        at = bytes.size() - in.rest().size();
        return RdbStep::kEnd;
      case kSelect:
        selected = in.Length();
        continue;
      case kSizes:
        in.Length();
        in.Length();
        continue;
      case kAuxiliary:
        in.String();
        in.String();
        continue;
      case kModuleAuxiliary:
        SkipModuleAuxiliary(in);
        continue;
      case kSlotInfo:
        for (int i = 0; i < 3; ++i) in.Length();
        continue;
      case kIdle:
        in.Length();
        continue;
      case kFrequency:
        in.Byte();
        continue;
      case kExpiresMs:
        record.expires_at_ms = in.LittleEndian(8);
        continue;
      case kExpiresSeconds:
        record.expires_at_ms = in.LittleEndian(4) * 1000;
        continue;
      case kLibrary:
        record.library = in.String();
        if (!in.ok()) return RdbStep::kMore;
        at = bytes.size() - in.rest().size();
        database = selected;
        return RdbStep::kRecord;
      default:
        break;
    }
    if (!rdb::IsKnownType(type, dialect)) return RdbStep::kUnsupported;
    record.key = in.String();
    if (!in.ok()) break;
    std::size_t value_at = bytes.size() - in.rest().size();
    auto value = TakeValue(type, bytes, value_at, dialect);
    if (!value) break;
    record.value = std::move(*value);
    record.database = database = selected;
    at = value_at;
    return RdbStep::kRecord;
  }
  return RdbStep::kMore;
}

}  // namespace coterie::cli
