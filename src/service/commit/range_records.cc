#include <utility>

#include "service/commit/records.h"
#include "txn/commit_protocol.h"

namespace coterie::node {

using commit::Record;
using runtime::Task;

std::string OpenRecordKey(const std::string& id) {
  return std::string(kRecordsBelow, sizeof kRecordsBelow) + "open/" + id;
}
std::string EndedRecordKey(const std::string& id) {
  return std::string(kRecordsBelow, sizeof kRecordsBelow) + "ended/" + id;
}

namespace {

Result<Record> Parse(const txn::Item& item) {
  Record record;
  if (record.ParseFromString(item.value())) return record;
  return Fail(ErrorCode::kCorruptState, "the record of a transaction");
}

Task<Result<std::optional<Record>>> Get(RangeTransaction* transaction, std::string key) {
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan(key, key + '\0', 1));
  if (items.empty()) co_return std::nullopt;
  COT_CO_ASSIGN(Record record, Parse(items.front()));
  co_return std::move(record);
}

Task<Result<std::optional<Record>>> GetAny(RangeTransaction* transaction, const std::string* id) {
  COT_CO_ASSIGN(auto open, co_await Get(transaction, OpenRecordKey(*id)));
  if (open) co_return std::move(open);
  auto ended = co_await Get(transaction, EndedRecordKey(*id));
  co_return ended;
}

Task<Status> DoBegin(RangeTransaction* transaction, const Record* wanted,
                     CommitRecords::Begun* begun) {
  COT_CO_ASSIGN(auto found, co_await GetAny(transaction, &wanted->id()));
  begun->created = !found;
  begun->record = found ? std::move(*found) : *wanted;
  if (found) co_return Ok();
  const bool ended = wanted->ended_ms() != 0;
  co_return transaction->Put(ended ? EndedRecordKey(wanted->id()) : OpenRecordKey(wanted->id()),
                             wanted->SerializeAsString());
}

Task<Status> DoChange(RangeTransaction* transaction, const std::string* id,
                      const CommitRecords::Edit* edit, const CommitRecords::Also* also,
                      Record* out) {
  COT_CO_ASSIGN(auto found, co_await GetAny(transaction, id));
  if (!found) co_return Fail(ErrorCode::kNoTransaction, *id);
  *out = std::move(*found);
  if (out->ended_ms() != 0 || !(*edit)(*out)) co_return Ok();
  if (*also) COT_CO_TRY(co_await (*also)(*transaction));
  const bool ended = out->ended_ms() != 0;
  if (ended) COT_CO_TRY(transaction->Remove(OpenRecordKey(*id)));
  co_return transaction->Put(ended ? EndedRecordKey(*id) : OpenRecordKey(*id),
                             out->SerializeAsString());
}

Task<Status> DoFind(RangeTransaction* transaction, const std::string* id, Record* out) {
  COT_CO_ASSIGN(auto found, co_await GetAny(transaction, id));
  if (!found) co_return Fail(ErrorCode::kNoTransaction, *id);
  *out = std::move(*found);
  co_return Ok();
}

struct Page {
  std::string from;
  std::string to;
  std::uint32_t max = 0;
  std::vector<Record> records{};
};
Task<Status> DoList(RangeTransaction* transaction, Page* page) {
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan(page->from, page->to, page->max));
  page->records.clear();
  for (const txn::Item& item : items) {
    COT_CO_ASSIGN(Record record, Parse(item));
    page->records.push_back(std::move(record));
  }
  co_return Ok();
}

Task<Status> DoForget(RangeTransaction* transaction, const std::vector<std::string>* ids) {
  for (const std::string& id : *ids) COT_CO_TRY(transaction->Remove(EndedRecordKey(id)));
  co_return Ok();
}

class RangeRecords final : public CommitRecords {
 public:
  RangeRecords(Ranges& ranges, std::string keyspace)
      : ranges_(ranges), keyspace_(std::move(keyspace)) {}

  Task<Result<Begun>> Begin(Record record, Instant deadline) override {
    Begun begun;
    const auto body = [&](RangeTransaction& t) { return DoBegin(&t, &record, &begun); };
    COT_CO_TRY(co_await ranges_.Run(keyspace_, body, deadline));
    co_return std::move(begun);
  }
  Task<Result<Record>> Change(std::string id, Edit edit, Instant deadline, Also also) override {
    Record record;
    const auto body = [&](RangeTransaction& t) { return DoChange(&t, &id, &edit, &also, &record); };
    COT_CO_TRY(co_await ranges_.Run(keyspace_, body, deadline));
    co_return std::move(record);
  }
  Task<Result<Record>> Find(std::string id, Instant deadline) override {
    Record record;
    const auto body = [&](RangeTransaction& t) { return DoFind(&t, &id, &record); };
    COT_CO_TRY(co_await ranges_.Run(keyspace_, body, deadline));
    co_return std::move(record);
  }
  Task<Result<std::vector<Record>>> List(bool ended, std::string after, std::size_t max,
                                         Instant deadline) override {
    const std::string from = ended ? EndedRecordKey(after) : OpenRecordKey(after);
    std::string to = ended ? EndedRecordKey("") : OpenRecordKey("");
    ++to.back();
    Page page{.from = from + '\0', .to = to, .max = static_cast<std::uint32_t>(max)};
    const auto body = [&](RangeTransaction& t) { return DoList(&t, &page); };
    COT_CO_TRY(co_await ranges_.Run(keyspace_, body, deadline));
    co_return std::move(page.records);
  }
  Task<Status> Forget(std::vector<std::string> ids, Instant deadline) override {
    const auto body = [&](RangeTransaction& t) { return DoForget(&t, &ids); };
    COT_CO_TRY(co_await ranges_.Run(keyspace_, body, deadline));
    co_return Ok();
  }

 private:
  Ranges& ranges_;
  const std::string keyspace_;
};

}  // namespace

Task<Result<std::optional<Record>>> NoteCommit(RangeTransaction& transaction, std::string id,
                                               std::uint64_t now_ms) {
  Record record;
  record.set_id(std::move(id));
  record.set_protocol(static_cast<std::uint32_t>(txn::CommitProtocol::kTwoPhase));
  record.add_chosen()->set_yes(true);
  record.set_begun_ms(now_ms);
  record.set_ended_ms(now_ms);
  CommitRecords::Begun begun;
  COT_CO_TRY(co_await DoBegin(&transaction, &record, &begun));
  if (begun.created) co_return std::nullopt;
  co_return std::move(begun.record);
}

std::unique_ptr<CommitRecords> RecordsInRanges(Ranges& ranges, std::string keyspace) {
  return std::make_unique<RangeRecords>(ranges, std::move(keyspace));
}

}  // namespace coterie::node
