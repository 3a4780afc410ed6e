#include <utility>

#include "base/assert.h"
#include "service/commit/records.h"

namespace coterie::node {

using commit::Record;
using runtime::Task;

namespace {

using Value = std::optional<Registers::Value>;

Result<Record> Parse(const Value& value) {
  Record record;
  if (value && record.ParseFromString(value->bytes)) return record;
  if (!value) return Fail(ErrorCode::kNoTransaction);
  return Fail(ErrorCode::kCorruptState, "the record of a transaction");
}

Registers::Change Write(const Record& record) {
  return {.write = true, .value = Registers::Value{.bytes = record.SerializeAsString()}};
}

/// Each register changes by itself. One that has ended is written to its new place before it goes
/// from the old, and whoever finds it in both finishes that.
class RegisterRecords final : public CommitRecords {
 public:
  explicit RegisterRecords(Registers& registers) : registers_(registers) {}

  Task<Result<Begun>> Begin(Record record, Instant deadline) override {
    COT_CO_ASSIGN(const Value ended,
                  co_await registers_.Read(EndedRecordKey(record.id()), deadline));
    Begun begun;
    if (ended) {
      COT_CO_ASSIGN(begun.record, Parse(ended));
      co_return std::move(begun);
    }
    const auto decide = [&](const Value& current) {
      begun.created = !current;
      return current ? Registers::Change{} : Write(record);
    };
    COT_CO_ASSIGN(const Value stands,
                  co_await registers_.Update(OpenRecordKey(record.id()), decide, deadline));
    COT_CO_ASSIGN(begun.record, Parse(stands));
    co_return std::move(begun);
  }

  Task<Result<Record>> Change(std::string id, Edit edit, Instant deadline, Also also) override {
    COT_ASSERT(!also);
    const auto decide = [&](const Value& current) {
      auto record = Parse(current);
      const bool changes = record && record->ended_ms() == 0 && edit(*record);
      return changes ? Write(*record) : Registers::Change{};
    };
    COT_CO_ASSIGN(const Value stands,
                  co_await registers_.Update(OpenRecordKey(id), decide, deadline));
    if (!stands) {
      COT_CO_ASSIGN(const Value ended, co_await registers_.Read(EndedRecordKey(id), deadline));
      co_return Parse(ended);
    }
    COT_CO_ASSIGN(Record record, Parse(stands));
    if (record.ended_ms() != 0) COT_CO_TRY(co_await MoveToEnded(&record, deadline));
    co_return std::move(record);
  }

  Task<Result<Record>> Find(std::string id, Instant deadline) override {
    COT_CO_ASSIGN(const Value open, co_await registers_.Read(OpenRecordKey(id), deadline));
    if (open) co_return Parse(open);
    COT_CO_ASSIGN(const Value ended, co_await registers_.Read(EndedRecordKey(id), deadline));
    co_return Parse(ended);
  }

  Task<Result<std::vector<Record>>> List(bool ended, std::string after, std::size_t max,
                                         Instant deadline) override {
    const std::string prefix = ended ? EndedRecordKey("") : OpenRecordKey("");
    COT_CO_ASSIGN(const auto keys, co_await registers_.Keys(prefix + after, max, deadline));
    std::vector<Record> records;
    for (const std::string& key : keys) {
      if (!key.starts_with(prefix)) break;
      COT_CO_ASSIGN(const Value value, co_await registers_.Read(key, deadline));
      if (!value) continue;
      COT_CO_ASSIGN(Record record, Parse(value));
      records.push_back(std::move(record));
    }
    co_return std::move(records);
  }

  Task<Status> Forget(std::vector<std::string> ids, Instant deadline) override {
    for (const std::string& id : ids) COT_CO_TRY(co_await Remove(EndedRecordKey(id), deadline));
    co_return Ok();
  }

 private:
  Task<Status> MoveToEnded(const Record* record, Instant deadline) {
    const auto write = [record](const Value&) { return Write(*record); };
    COT_CO_TRY(co_await registers_.Update(EndedRecordKey(record->id()), write, deadline));
    co_return co_await Remove(OpenRecordKey(record->id()), deadline);
  }
  Task<Status> Remove(std::string key, Instant deadline) {
    const auto remove = [](const Value& current) {
      return Registers::Change{.write = current.has_value(), .value = std::nullopt};
    };
    COT_CO_TRY(co_await registers_.Update(std::move(key), remove, deadline));
    co_return Ok();
  }

  Registers& registers_;
};

}  // namespace

std::unique_ptr<CommitRecords> RecordsInRegisters(Registers& registers) {
  return std::make_unique<RegisterRecords>(registers);
}

}  // namespace coterie::node
