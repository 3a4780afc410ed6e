#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/objects.h"
#include "runtime/scope.h"
#include "runtime/world.h"
#include "service/redis/request_memory.h"

namespace coterie::redis::ordered {

/// Names a page of an export in Context::operation. Page 0 takes the snapshot.
struct ExportPage {
  std::uint64_t id = 0;
  std::uint64_t number = 0;
};
std::string EncodeExportPage(ExportPage page);
std::optional<ExportPage> DecodeExportPage(std::string_view operation);

/// Appends a key as an RDB file has it. `value`: as rdb::Encode gives it. `expires_at_ms` 0: never.
void AppendRdbRecord(std::string_view key, std::string_view value, std::uint64_t expires_at_ms,
                     std::string& out);

/// Reads the keys of one replica as they were at one revision, as the records of an RDB file.
class SnapshotExports {
 public:
  /// It outlives this.
  explicit SnapshotExports(runtime::World& world) : world_(world) {}

  /// Takes the snapshot, which is released a minute after its last page. Error: kOverloaded.
  Status Begin(std::uint64_t id, const kv::Store& store, View::Surroundings surroundings);
  /// Empty: there are no more. The last page may be asked for again. Errors: kNotFound, the
  /// snapshot is gone; those of reading.
  runtime::Task<Result<std::string>> Read(ExportPage page, Instant deadline,
                                          RequestAccount account);

 private:
  struct Export;

  runtime::Task<void> ForgetIdle();

  runtime::World& world_;
  std::map<std::uint64_t, std::shared_ptr<Export>> exports_;
  runtime::Scope scope_;
};

}  // namespace coterie::redis::ordered
