#include "service/redis/snapshot_exports.h"

#include <fmt/format.h>

#include <deque>

#include "base/coding.h"
#include "base/text.h"
#include "model/redis/commands/serialized.h"
#include "model/redis/commands/sliced_run.h"
#include "service/redis/snapshot_records.h"

namespace coterie::redis::ordered {

using runtime::Task;

namespace {

constexpr std::string_view kExportOperation = "export ";
constexpr std::size_t kExportPageBytes = 512U << 10;
constexpr Duration kExportKeptFor = 60s;

}  // namespace

std::string EncodeExportPage(ExportPage page) {
  return fmt::format("{}{} {}", kExportOperation, page.id, page.number);
}

std::optional<ExportPage> DecodeExportPage(std::string_view operation) {
  if (!operation.starts_with(kExportOperation)) return std::nullopt;
  operation.remove_prefix(kExportOperation.size());
  const std::optional<std::uint64_t> id = text::ParseUnsigned(text::Cut(operation, ' '));
  const std::optional<std::uint64_t> number = text::ParseUnsigned(operation);
  if (!id || !number) return std::nullopt;
  return ExportPage{.id = *id, .number = *number};
}

void AppendRdbRecord(std::string_view key, std::string_view value, std::uint64_t expires_at_ms,
                     std::string& out) {
  constexpr char kExpiresAtMs = '\xfc';
  if (expires_at_ms != 0) {
    out += kExpiresAtMs;
    PutFixed64(out, expires_at_ms);
  }
  out += value.front();  // its type
  out += std::string_view(rdb::Encode({.string = std::string(key)})).substr(1);
  out += value.substr(1);
}

struct SnapshotExports::Export {
  Export(const kv::Store& store, View::Surroundings its_surroundings)
      : records(store), surroundings(its_surroundings) {}

  /// Adds the records of the next keys to `unsent`. It runs on the fiber of `objects`.
  Status EncodeSome(Objects& objects) {
    constexpr std::size_t kKeysAtOnce = 500;
    while (keys.empty() && !ranges.empty()) {
      KeyRange& range = ranges.front();
      const bool has_headers = range.end == Headers().end;
      std::string last;
      const auto add = [&](std::string_view record, std::string_view /*value*/, kv::Revision) {
        last = record;
        std::optional<std::string> key = has_headers ? KeyOfHeader(record) : KeyOfString(record);
        if (key) keys.push_back(std::move(*key));
        return keys.size() < kKeysAtOnce;
      };
      COT_TRY(records.VisitRange(range.begin, range.end, kKeysAtOnce, add));
      range.begin = last + '\0';
      if (keys.size() < kKeysAtOnce) ranges.pop_front();
    }
    for (; !keys.empty() && unsent.size() < kExportPageBytes; keys.pop_front()) {
      const View::Object object = objects.Find(keys.front());
      if (object.type == ObjectType::kNone) continue;  // it has expired
      const std::string value = rdb::Encode(ValueOf(objects, keys.front()));
      if (objects.kv().error()) break;
      AppendRdbRecord(keys.front(), value, object.expires_at_ms, unsent);
    }
    if (const auto& error = objects.kv().error()) return std::unexpected(*error);
    return Ok();
  }

  SnapshotRecords records;
  const View::Surroundings surroundings;
  std::deque<KeyRange> ranges{EscapedStrings(), PlainStrings()};
  std::deque<std::string> keys;  // found, and not encoded yet
  std::string unsent;
  std::size_t sent = 0;  // of that
  std::string page;      // the last one
  std::uint64_t pages = 0;
  Instant used{};
  bool is_busy = false;
};

Status SnapshotExports::Begin(std::uint64_t id, const kv::Store& store,
                              View::Surroundings surroundings) {
  constexpr std::size_t kExportsMax = 8;
  // A replica is not notified when a client disconnects, so idle exports are evicted at the limit.
  if (exports_.size() >= kExportsMax) {
    std::erase_if(exports_, [this](const auto& one) {
      return !one.second->is_busy && world_.Now() - one.second->used > 5s;
    });
  }
  if (exports_.size() >= kExportsMax)
    return Fail(ErrorCode::kOverloaded, "Too many RDB files are being written.");
  surroundings.counts = nullptr;  // they follow the store, not the snapshot
  const auto one = std::make_shared<Export>(store, surroundings);
  if (!Objects(store, surroundings).layout().complete) one->ranges.push_back(Headers());
  one->used = world_.Now();
  exports_[id] = one;
  if (scope_.empty()) scope_.Spawn(ForgetIdle());
  return Ok();
}

Task<Result<std::string>> SnapshotExports::Read(ExportPage page, Instant deadline,
                                                RequestAccount account) {
  const auto found = exports_.find(page.id);
  const std::shared_ptr<Export> one = found == exports_.end() ? nullptr : found->second;
  if (one == nullptr || one->is_busy || page.number > one->pages || page.number + 1 < one->pages)
    co_return Fail(ErrorCode::kNotFound, "The snapshot of the RDB file is gone.");
  one->used = world_.Now();
  if (page.number < one->pages) co_return one->page;
  one->is_busy = true;
  WorkingMemory memory(world_, std::move(account));
  while (one->sent == one->unsent.size() && !(one->keys.empty() && one->ranges.empty())) {
    one->unsent = std::string();
    one->sent = 0;
    Objects objects(one->records, one->surroundings);
    objects.kv().may_be_mini = false;
    objects.kv().reserve = [&memory](std::size_t bytes) { return memory.Reserve(bytes); };
    one->records.reader = &objects.kv();
    SlicedRun run(world_, objects.kv());
    objects.sliced = &run;
    Status encoded = Ok();
    co_await run.Run([&] { encoded = one->EncodeSome(objects); }, deadline);
    if (!encoded) {
      exports_.erase(page.id);
      co_return std::unexpected(std::move(encoded.error()));
    }
  }
  one->page = one->unsent.substr(one->sent, 2 * kExportPageBytes);
  one->sent += one->page.size();
  ++one->pages;
  one->is_busy = false;
  if (one->page.empty()) exports_.erase(page.id);
  co_return one->page;
}

Task<void> SnapshotExports::ForgetIdle() {
  while (!exports_.empty()) {
    co_await runtime::Sleep(world_.executor(), kExportKeptFor / 4);
    std::erase_if(exports_, [this](const auto& one) {
      return world_.Now() - one.second->used > kExportKeptFor;
    });
  }
}

}  // namespace coterie::redis::ordered
