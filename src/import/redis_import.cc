#include "import/redis_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "import/rdb_file.h"
#include "import/redis_stream_commands.h"
#include "import/redis_target.h"
#include "runtime/disk.h"

namespace coterie::cli {
namespace {

using redis::rdb::Value;
using runtime::Task;

constexpr std::size_t kWindow = 4u << 20;        // read at once
constexpr std::size_t kWindowMax = 1u << 30;     // for one value
constexpr std::size_t kBatchBytes = 256u << 10;  // sent before answers are awaited
constexpr std::size_t kPartBytes = 128u << 10;   // of one command, and so of one transaction
constexpr std::size_t kPartElements = 512;

/// Whole keys, as commands that may be sent again.
struct Batch {
  std::string commands;
  std::vector<std::string> names;  ///< of what each command is about
  void Add(const std::string& name, const std::vector<std::string_view>& words) {
    AppendRespCommand(commands, words);
    names.push_back(name);
  }
};

/// The elements in commands of a size that one transaction may have. `together` of them are one.
void AddElements(Batch& batch, std::string_view command, const std::string& key,
                 const std::vector<std::string>& elements, std::size_t together) {
  for (std::size_t i = 0; i < elements.size();) {
    std::vector<std::string_view> words = {command, key};
    std::size_t bytes = 0;
    while (i < elements.size() && bytes < kPartBytes && words.size() < kPartElements) {
      for (std::size_t j = 0; j < together; ++j, ++i) {
        words.push_back(elements[i]);
        bytes += elements[i].size();
      }
    }
    batch.Add(key, words);
  }
}

/// What RESTORE would write for the stream.
std::size_t RecordsIn(const redis::rdb::Stream& stream) {
  std::size_t records = stream.entries.size() + stream.groups.size();
  for (const auto& producer : stream.idempotence.producers) records += 2 * producer.added.size();
  for (const auto& group : stream.groups) {
    records += group.released.size();
    for (const auto& consumer : group.consumers) records += 1 + consumer.pending.size();
  }
  return records;
}

void AddValue(Batch& batch, const RdbRecord& record) {
  const Value& value = record.value;
  const std::string expires = std::to_string(record.expires_at_ms);
  const bool ends = record.expires_at_ms != 0;
  if (value.type == Value::Type::kString) {
    std::vector<std::string_view> words = {"SET", record.key, value.string};
    if (ends) words.insert(words.end(), {"PXAT", expires});
    return batch.Add(record.key, words);
  }
  if (value.type == Value::Type::kStream && RecordsIn(value.stream) <= kPartElements) {
    const std::string payload = redis::rdb::Seal(redis::rdb::Encode(value));
    if (payload.size() <= kPartBytes) {
      return batch.Add(record.key, {"RESTORE", record.key, expires, payload, "REPLACE", "ABSTTL"});
    }
  }
  batch.Add(record.key, {"DEL", record.key});
  if (value.type == Value::Type::kStream) {
    EmitStreamCommands(record.key, value.stream, [&](const std::vector<std::string_view>& words) {
      batch.Add(record.key, words);
    });
  } else if (value.type == Value::Type::kSortedSet) {
    std::vector<std::string> words;
    for (const auto& [member, score] : value.scored) {
      words.push_back(fmt::format("{:.17g}", score));
      words.push_back(member);
    }
    AddElements(batch, "ZADD", record.key, words, 2);
  } else if (value.type == Value::Type::kArray) {
    std::vector<std::string> words;
    for (const auto& [index, element] : value.array.elements) {
      words.insert(words.end(), {std::to_string(index), element});
    }
    AddElements(batch, "ARMSET", record.key, words, 2);
    batch.Add(record.key, {"ARSEEK", record.key, std::to_string(value.array.next)});
  } else if (value.type == Value::Type::kHash) {
    AddElements(batch, "HSET", record.key, value.elements, 2);
    for (std::size_t i = 0; i < value.deadlines.size(); ++i) {
      if (value.deadlines[i] == 0) continue;
      const std::string at = std::to_string(value.deadlines[i]);
      batch.Add(record.key, {"HPEXPIREAT", record.key, at, "FIELDS", "1", value.elements[2 * i]});
    }
  } else {
    const bool list = value.type == Value::Type::kList;
    AddElements(batch, list ? "RPUSH" : "SADD", record.key, value.elements, 1);
  }
  if (ends) batch.Add(record.key, {"PEXPIREAT", record.key, expires});
}

/// Until all of it was answered for good.
Task<Status> Send(RedisTarget* target, Batch* batch, ImportResult* result) {
  if (batch->names.empty()) co_return Ok();
  COT_CO_ASSIGN(const std::vector<std::string> replies,
                co_await target->AskForGood(std::move(batch->commands), batch->names.size()));
  for (std::size_t i = 0; i < replies.size(); ++i) {
    if (replies[i].starts_with('-')) NoteRefusal(*result, batch->names[i], replies[i]);
  }
  *batch = {};
  co_return Ok();
}

/// Checks the header and the checksum. Errors: kMalformed.
Task<Result<redis::rdb::Dialect>> Prove(runtime::File* file, std::uint64_t size) {
  COT_CO_ASSIGN(const std::string head, co_await file->Read(0, kRdbHeadBytes));
  if (RdbVersionOf(head) == 0 || size < kRdbHeadBytes + 1 + kRdbSumBytes)
    co_return Fail(ErrorCode::kMalformed,
                   "The file is not an RDB file of Redis up to 8.8 or Valkey up to 9.");
  const std::uint64_t end = size - kRdbSumBytes;
  std::uint64_t sum = 0;
  for (std::uint64_t at = 0; at < end;) {
    const std::size_t part = static_cast<std::size_t>(std::min<std::uint64_t>(end - at, kWindow));
    COT_CO_ASSIGN(const std::string bytes, co_await file->Read(at, part));
    if (bytes.empty())
      co_return Fail(ErrorCode::kMalformed, "The file was truncated while it was being read.");
    sum = redis::rdb::Crc64(bytes, sum);
    at += bytes.size();
  }
  COT_CO_ASSIGN(const std::string written, co_await file->Read(end, kRdbSumBytes));
  std::uint64_t expected = 0;
  for (std::size_t i = written.size(); i > 0; --i)
    expected = expected << 8 | static_cast<std::uint8_t>(written[i - 1]);
  // 0: Redis was told to make none.
  if (expected != 0 && expected != sum)
    co_return Fail(ErrorCode::kMalformed,
                   "The file is damaged or truncated: its checksum is wrong.");
  co_return *redis::rdb::DialectOfVersion(static_cast<std::uint64_t>(RdbVersionOf(head)));
}

}  // namespace

void NoteRefusal(ImportResult& result, std::string_view about, std::string_view reply) {
  const std::string_view error = reply.substr(1, reply.find('\r') - 1);
  ++result.refused[std::string(error.substr(0, 60))];
  if (result.first_refused.empty()) result.first_refused = fmt::format("{:.100}: {}", about, error);
}

Task<Status> ReplaceKeys(RedisTarget* target, const std::vector<RdbRecord>* records,
                         const std::vector<std::string>* missing, ImportResult* result) {
  Batch batch;
  for (const std::string& key : *missing) batch.Add(key, {"DEL", key});
  for (const RdbRecord& record : *records) {
    AddValue(batch, record);
    if (batch.commands.size() >= kBatchBytes) COT_CO_TRY(co_await Send(target, &batch, result));
  }
  COT_CO_TRY(co_await Send(target, &batch, result));
  co_return Ok();
}

Task<Result<ImportResult>> ImportRedisFile(runtime::World* world, ImportSpec spec) {
  COT_CO_ASSIGN(const std::unique_ptr<runtime::File> file,
                co_await world->disk().Open(spec.file, runtime::Disk::Mode::kOpenExisting));
  COT_CO_ASSIGN(const std::uint64_t size, co_await file->Size());
  COT_CO_ASSIGN(const auto dialect, co_await Prove(file.get(), size));
  ImportResult result;
  RedisTarget target(world, spec.to, spec.certs, spec.keyspace);
  Batch batch;
  std::string window;
  std::size_t at = 0, wanted = kWindow;
  std::uint64_t read = kRdbHeadBytes, database = 0;
  RdbRecord record;
  for (;;) {
    const RdbStep step = TakeRecord(window, at, database, record, dialect);
    if (step == RdbStep::kEnd) break;
    const std::uint64_t place = read - (window.size() - at);
    if (step == RdbStep::kUnsupported)
      co_return Fail(ErrorCode::kUnimplemented,
                     fmt::format("Unsupported value at byte {}, from a module or of a newer type. "
                                 "The keys before it were imported.",
                                 place));
    if (step == RdbStep::kMore) {
      window.erase(0, std::exchange(at, 0));
      if (read == size || window.size() >= kWindowMax)
        co_return Fail(ErrorCode::kMalformed,
                       fmt::format("The record at byte {} is truncated or too large.", place));
      COT_CO_ASSIGN(std::string more, co_await file->Read(read, wanted));
      if (more.empty())
        co_return Fail(ErrorCode::kMalformed, "The file was truncated while it was being read.");
      read += more.size();
      window += more;
      wanted = std::max(kWindow, window.size());
      continue;
    }
    if (!record.library.empty()) {
      batch.Add("FUNCTION LOAD", {"FUNCTION", "LOAD", "REPLACE", record.library});
      ++result.libraries;
    } else if (record.database != spec.database) {
      ++result.other_databases;
    } else {
      AddValue(batch, record);
      if (spec.on_key) spec.on_key(record);
      ++result.keys;
    }
    if (batch.commands.size() < kBatchBytes) continue;
    COT_CO_TRY(co_await Send(&target, &batch, &result));
    if (spec.progress) spec.progress(place, size, result.keys);
    if (spec.stop != nullptr && *spec.stop) co_return Fail(ErrorCode::kCancelled);
  }
  COT_CO_TRY(co_await Send(&target, &batch, &result));
  co_return result;
}

}  // namespace coterie::cli
