#include "model/redis/commands/kv.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/clear.h"
#include "model/kv/command_codec.h"
#include "model/kv/minitransaction.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/reply/reply_limits.h"

namespace coterie::redis::ordered {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::TxnRequest;

constexpr std::size_t kHeadersMax = 1000;  // beside kTransactionOperationsMax
// Beyond these a transaction that may grow has held the reactor for long enough.
constexpr Knob kInlineVisitedMax{"redis.visited_inline", 50'000, 32};
constexpr Knob kInlineWritesMax{"redis.written_inline", kTransactionOperationsMax + kHeadersMax,
                                64};
constexpr Knob kInlineBytesMax{"redis.bytes_inline", 16u << 20, 32u << 10};

KeyRange ErasedRange(const std::pair<const std::string, std::string>& erased) {
  return {.begin = erased.first,
          .end = erased.second.empty() ? std::string(1, '\0') : erased.second};
}

/// Requires: the ranges include the first and the last record.
kv::KeyRanges GapsBetween(const kv::KeyRanges& erased) {
  kv::KeyRanges gaps;
  std::string from;
  for (const auto& [begin, end] : erased.ranges()) {
    if (!from.empty() && from < begin) gaps.Insert(from, begin);
    from = end;
  }
  return gaps;
}

/// Whether only commands of the Redis model can have written `record`.
bool IsOfRedisModel(std::string_view record) {
  const char section = kv::SectionOf(record);
  const std::size_t owner_at = kReservedPrefix.size() + 2;
  const bool owned = (section == 'e' || section == 's') && record.size() > owner_at;
  return section == 'd' || (owned && record[owner_at] != '\0');
}

void AddCompare(TxnRequest& request, const std::string& record, std::int64_t mod_revision) {
  Compare& compare = *request.add_compare();
  compare.set_key(record);
  compare.set_target(Compare::MOD);
  compare.set_result(Compare::EQUAL);
  compare.set_mod_revision(mod_revision);
}

/// No record of the range is newer than `revision`. That none has gone is told by its own compare.
void AddRangeCompare(TxnRequest& request, const KeyRange& range, std::int64_t revision) {
  Compare& compare = *request.add_compare();
  compare.set_key(range.begin);
  compare.set_range_end(range.end);
  compare.set_target(Compare::MOD);
  compare.set_result(Compare::LESS);
  compare.set_mod_revision(revision + 1);
}

void AddErase(google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>& operations,
              const std::string& begin, const std::string& end) {
  auto& deletion = *operations.Add()->mutable_request_delete_range();
  deletion.set_key(begin);
  deletion.set_range_end(end);
}

void AddPut(google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>& operations,
            const std::string& record, const std::string& value) {
  auto& put = *operations.Add()->mutable_request_put();
  put.set_key(record);
  put.set_value(value);
}

}  // namespace

bool KvTransaction::ErasesAll(const KeyRange& range) const {
  const auto after = erased_.ranges().upper_bound(range.begin);
  if (after == erased_.ranges().begin()) return false;
  const std::string& end = std::prev(after)->second;
  return end.empty() || (!IsOpen(range) && range.end <= end);
}

bool KvTransaction::ErasesSome(const KeyRange& range) const {
  const auto after = erased_.ranges().upper_bound(range.begin);
  return Erased(range.begin) || (after != erased_.ranges().end() && Contains(range, after->first));
}

void KvTransaction::Note(Status read) {
  if (!read && !error_) error_ = std::move(read.error());
}

void KvTransaction::Outgrow() {
  outgrown_ = outgrown_ || !error_;
  Refuse({ErrorCode::kTooLarge, Outcome::kNotApplied, "the command is too large for one turn"});
}

void KvTransaction::Block() {
  blocked_ = blocked_ || !error_;
  Refuse({ErrorCode::kContended, Outcome::kNotApplied, "a large command holds the key"});
}

void KvTransaction::WriteAll() {
  RequireUnchanged();
  if (lock_holder != nullptr) Block();
  // A clear also breaks the WATCH of absent keys, so a small store deletes record by record.
  constexpr std::int64_t kDeletedRecordsMax = 10'000;
  const kv::RecordTotals* const totals = records_.totals();
  clears_ = may_clear && (totals == nullptr || totals->all().records > kDeletedRecordsMax);
}

bool KvTransaction::Locks(std::string_view record) const {
  if (locks_all_ || requires_unchanged()) return true;
  const auto found = buffer_.find(record);
  return found != buffer_.end() && found->second.guard.has_value();
}

void KvTransaction::ReserveCharged() {
  constexpr std::size_t kCopies =
      3;  // in the buffer, in the command, and in its reply or log entry
  constexpr std::size_t kStepBytes = 256u << 10;
  const std::size_t bytes =
      (kCopies * (charged_bytes_ + small_charged_bytes_ + bytes_)) + script_bytes_;
  if (!reserve || error_ || bytes <= reserved_bytes_ + kStepBytes) return;
  reserved_bytes_ = bytes;
  Note(reserve(bytes));
}

void KvTransaction::ChargeScript(std::size_t bytes) {
  script_bytes_ = bytes;
  ReserveCharged();
}

void KvTransaction::ChargeLarge(std::size_t bytes) {
  (bytes <= kSmallChargeBytesMax ? small_charged_bytes_ : charged_bytes_) += bytes;
  ReserveCharged();
  on_work();
  if (!interruptible) return;
  if (charged_bytes_ + bytes_ > kWorkingBytesMax) Refuse(WorkingSetTooLarge());
  if (small_charged_bytes_ > kLargeSmallRecordsBytesMax) {
    Note(Fail(ErrorCode::kTooLarge, "the command reads or writes more than " +
                                        std::to_string(kLargeSmallRecordsBytesMax) +
                                        " bytes of small records"));
  }
  Note(Fits());
  if (error_) throw OverBudget();
}

void KvTransaction::Charge(std::size_t bytes) {
  if (large()) return ChargeLarge(bytes);
  charged_bytes_ += bytes;
  if (may_grow && interruptible &&
      (writes_ + erased_.ranges().size() > kInlineWritesMax.value() ||
       visited_ > kInlineVisitedMax.value() || charged_bytes_ + bytes_ > kInlineBytesMax.value())) {
    Outgrow();
    throw OverBudget();
  }
  if (!interruptible || charged_bytes_ + bytes_ <= kWorkingBytesMax) return;
  Refuse(WorkingSetTooLarge());
  throw OverBudget();
}

/// Commands come back to the same few records, and all begin alike.
KvTransaction::Buffered& KvTransaction::At(std::string_view record) {
  Charge(record.size());  // each time: a key may be long, and named with each of many elements
  auto& recent = recent_[std::hash<std::string_view>()(record) % recent_.size()];
  if (recent == nullptr || recent->first != record) {
    auto at = buffer_.lower_bound(record);
    if (at == buffer_.end() || at->first != record)
      at = buffer_.emplace_hint(at, record, Buffered());
    recent = &*at;
  }
  return recent->second;
}

KvTransaction::Buffered& KvTransaction::Load(std::string_view record) {
  Buffered& buffered = At(record);
  if (buffered.known) return buffered;
  buffered.known = true;
  ++visited_;
  const bool visible = !buffered.written && !Erased(record);
  Note(records_.VisitRange(record, "", 1, [&](auto, std::string_view value, auto revision) {
    buffered.revision = revision;
    if (visible) buffered.value = value;
    return false;
  }));
  if (buffered.pack) {
    AddHeld(*buffer_.find(record));
  } else {
    Charge(kRecordOverheadBytes + (visible && buffered.value ? buffered.value->size() : 0));
  }
  return buffered;
}

void KvTransaction::Guard(Buffered& buffered, std::int64_t revision) {
  if (buffered.guard) return;  // all is read from one state
  buffered.guard = revision;
  buffered.job = job_;
  ++guards_;
}

std::optional<KvTransaction::Found> KvTransaction::FoundIn(const Buffered& buffered) {
  if (!buffered.value) return std::nullopt;
  return Found{*buffered.value, buffered.written ? 0 : buffered.revision};
}

std::optional<KvTransaction::Found> KvTransaction::Peek(std::string_view record) {
  if (in_place()) return GetInPlace(record);
  return FoundIn(LoadWhole(record));
}

std::optional<KvTransaction::Found> KvTransaction::Get(std::string_view record) {
  if (in_place()) return GetInPlace(record);
  Buffered& buffered = LoadWhole(record);
  Guard(buffered, buffered.revision);
  return FoundIn(buffered);
}

std::int64_t KvTransaction::Revision(std::string_view record) {
  if (in_place()) return RevisionInPlace(record);
  Buffered& buffered = Load(record);
  Guard(buffered, buffered.revision);
  if (COT_ORDERED_MUTANT(kWatchTheStore)) return buffered.revision;
  if (buffered.written) return buffered.value ? kWrittenHere : 0;
  return Erased(record) ? 0 : buffered.revision;
}

std::int64_t KvTransaction::LastChange(std::string_view record) {
  if (const std::int64_t change = in_place() ? UncommittedChange(record) : 0) return change;
  const auto found = buffer_.find(record);
  if (found != buffer_.end() && found->second.written) return kWrittenHere;
  const auto revision = records_.LastChange(record);
  if (!revision) {
    Note(std::unexpected(revision.error()));
    return 0;
  }
  return *revision;
}

std::set<std::size_t> KvTransaction::Overtaken() const {
  std::set<std::size_t> jobs;
  for (const auto& [record, buffered] : buffer_) {
    if (!buffered.guard || jobs.contains(buffered.job)) continue;
    std::int64_t now = 0;
    const Status read = records_.VisitRange(record, "", 1, [&](auto, auto, std::int64_t revision) {
      now = revision;
      return false;
    });
    if (!read || now != *buffered.guard) jobs.insert(buffered.job);
  }
  return jobs;
}

void KvTransaction::Write(std::string_view record, Buffered& buffered,
                          std::optional<std::string> value) {
  if (lock_holder != nullptr && lock_holder->Locks(record)) Block();
  largest_record_ = std::max(largest_record_, record.size() + (value ? value->size() : 0));
  if (buffered.written) {
    bytes_ -= buffered.value ? buffered.value->size() : 0;
  } else {
    ++writes_;
    bytes_ += record.size() + kWriteOverheadBytes;
  }
  bytes_ += value ? value->size() : 0;
  buffered.written = true;
  buffered.pack = false;
  buffered.patched_bytes = 0;
  buffered.value = std::move(value);
  if (puts_ && buffered.value) puts_->emplace(buffer_.find(record)->first, &buffered);
  if (puts_ && !buffered.value) puts_->erase(record);
}

void KvTransaction::Put(std::string_view record, std::string value) {
  if (in_place()) return PutInPlace(record, std::move(value), /*absent=*/false);
  Write(record, At(record), std::move(value));
}

void KvTransaction::PutNew(std::string_view record, std::string value) {
  if (in_place()) return PutInPlace(record, std::move(value), IsOfRedisModel(record));
  if (!records_.redis_model() || !IsOfRedisModel(record)) {
    return Write(record, may_be_mini ? Load(record) : At(record), std::move(value));
  }
  Buffered& buffered = At(record);
  // The store may still have what this transaction has erased.
  buffered.known = buffered.known || (!buffered.written && !Erased(record) && !large());
  Write(record, buffered, std::move(value));
}

bool KvTransaction::CheckSplice(const std::optional<Found>& found, std::size_t offset,
                                std::size_t erased) {
  if (found && offset <= found->value.size() && erased <= found->value.size() - offset) return true;
  Note(Fail(ErrorCode::kCorruptState, "a packed record is shorter than its key says"));
  return false;
}

void KvTransaction::Splice(std::string_view record, std::size_t offset, std::size_t erased,
                           std::string_view inserted) {
  if (in_place()) return SpliceInPlace(record, offset, erased, inserted);
  if (!CheckSplice(Peek(record), offset, erased)) return;
  Buffered& buffered = At(record);
  if (buffered.written) bytes_ -= buffered.value->size();
  buffered.value->replace(offset, erased, inserted);
  const bool pack = buffered.pack;
  Write(record, buffered, std::exchange(buffered.value, std::nullopt));
  buffered.pack = pack;
}

// What came and went within the transaction stays as a deletion of nothing: who watches it is told.
void KvTransaction::Erase(std::string_view record) {
  if (in_place()) return EraseInPlace(record);
  Buffered& buffered = At(record);
  const bool absent = buffered.known && buffered.revision == 0;
  if (!absent || buffered.written) Write(record, buffered, std::nullopt);
}

void KvTransaction::Erase(const KeyRange& range) {
  DropWrites(range);
  EraseStored(range);
}

void KvTransaction::DropWrites(const KeyRange& range) {
  if (in_place()) return DropWritesInPlace(range);
  for (auto at = buffer_.lower_bound(range.begin);
       at != buffer_.end() && Contains(range, at->first); ++at) {
    Buffered& buffered = at->second;
    if (buffered.written) {
      for (auto& known : unwritten_from_) known.clear();
      if (puts_) puts_->erase(at->first);
      --writes_;
      bytes_ -=
          at->first.size() + kWriteOverheadBytes + (buffered.value ? buffered.value->size() : 0);
    }
    buffered.written = false;
    buffered.patched_bytes = 0;
    buffered.value.reset();
  }
}

void KvTransaction::EraseStored(const KeyRange& range) {
  if (in_place()) return EraseStoredInPlace(range);
  if (large() && !clears_) {  // a staged transaction has no range deletions
    Note(records_.VisitRange(range.begin, range.end, 0, [&](std::string_view stored, auto, auto) {
      const std::string record(stored);
      Buffered& buffered = At(record);
      if (!buffered.written) Write(record, buffered, std::nullopt);
      return true;
    }));
    return;
  }
  for (auto at = buffer_.lower_bound(range.begin);
       at != buffer_.end() && Contains(range, at->first); ++at) {
    if (!at->second.written) at->second.value.reset();
  }
  erased_.Insert(range.begin, IsOpen(range) ? std::string() : range.end);
}

Status KvTransaction::Fits() const {
  if (large()) {
    if (writes_ > kLargeOperationsMax) {
      return Fail(ErrorCode::kTooLarge, "the command changes more than " +
                                            std::to_string(kLargeOperationsMax) + " records");
    }
    if (largest_record_ <= kLargeRecordBytesMax) return Ok();
    return Fail(ErrorCode::kTooLarge, "a key with one of its elements is larger than " +
                                          std::to_string(kLargeRecordBytesMax) + " bytes");
  }
  if (compares() > kTransactionComparesMax) {
    return Fail(ErrorCode::kTooLarge, "the command reads more than " +
                                          std::to_string(kTransactionComparesMax) + " records");
  }
  // The headers of keys come with what is added to them: as many commands as MULTI takes may all
  // add to one key.
  std::size_t operations = writes_ + erased_.ranges().size();
  if (operations > kTransactionOperationsMax) {
    const KeyRange headers = Headers();
    const auto found = std::ranges::count_if(buffer_, [&](const auto& each) {
      return each.second.written && Contains(headers, each.first);
    });
    operations -= std::min(static_cast<std::size_t>(found), kHeadersMax);
  }
  if (operations > kTransactionOperationsMax) {
    return Fail(ErrorCode::kTooLarge, "the command changes more than " +
                                          std::to_string(kTransactionOperationsMax) + " records");
  }
  if (bytes_ > kTransactionBytesMax) {
    return Fail(ErrorCode::kTooLarge,
                "the command writes more than " + std::to_string(kTransactionBytesMax) + " bytes");
  }
  return Ok();
}

Result<std::string> KvTransaction::Encode() const {
  if (error_) return std::unexpected(*error_);
  COT_TRY(Fits());
  COT_ASSERT(!has_patches_);
  if (clears_) return EncodeMini();
  const bool tells_ranges = hopeful && !revisions_recur;
  if (may_be_mini && !erases_ranges() && (passed_.empty() || tells_ranges)) return EncodeMini();
  TxnRequest request;
  if (!COT_ORDERED_MUTANT(kGuardNothing)) {
    for (const auto& [record, buffered] : buffer_) {
      if (buffered.guard) AddCompare(request, record, *buffered.guard);
    }
    for (const KeyRange& range : passed_) AddRangeCompare(request, range, records_.revision());
  }
  auto& operations = *request.mutable_success();
  for (const auto& erased : erased_.ranges()) {
    const KeyRange range = ErasedRange(erased);
    // What is put into an erased range is cut out of it: kv takes one write of a key only.
    std::string begin = range.begin;
    for (auto at = buffer_.lower_bound(begin); at != buffer_.end() && Contains(range, at->first);
         ++at) {
      if (!at->second.written || !at->second.value) continue;
      if (begin < at->first) AddErase(operations, begin, at->first);
      begin = at->first + '\0';
    }
    if (IsOpen(range) || begin < range.end) AddErase(operations, begin, range.end);
  }
  for (const auto& [record, buffered] : buffer_) {
    if (!buffered.written) continue;
    if (buffered.value) {
      AddPut(operations, record, *buffered.value);
    } else if (!Erased(record)) {
      AddErase(operations, record, "");
    }
  }
  std::string command = kv::EncodeTxn(request.SerializeAsString());
  kv::AppendOptions(command, options);
  return command;
}

void KvTransaction::Stage(kv::StagedTxnBuilder& builder) const {
  for (auto at = buffer_.begin(); at != buffer_.end() && !error_; ++at) {
    const bool compared = at->second.guard && !COT_ORDERED_MUTANT(kGuardNothing);
    if (compared) builder.Compare(at->first, *at->second.guard);
    Tick();
  }
  for (auto at = buffer_.begin(); at != buffer_.end() && !error_; ++at) {
    const Buffered& buffered = at->second;
    if (buffered.patched_bytes != 0 && buffered.value) {
      builder.WritePatch(at->first, *buffered.value, buffered.patched_bytes);
    } else if (buffered.written) {
      builder.Write(at->first, buffered.value);
    }
    Tick();
  }
}

Status KvTransaction::VisitWrites(const VisitWrite& visit) const {
  if (error_) return std::unexpected(*error_);
  COT_TRY(Fits());
  const auto written = [this](const std::string& record) {
    const auto found = buffer_.find(record);
    return found != buffer_.end() && found->second.written;
  };
  std::set<std::string, std::less<>> gone;
  for (const auto& erased : erased_.ranges()) {
    const KeyRange range = ErasedRange(erased);
    COT_TRY(
        records_.VisitRange(range.begin, range.end, 0, [&](std::string_view record, auto, auto) {
          if (!written(std::string(record))) gone.emplace(record);
          return true;
        }));
  }
  for (const std::string& record : gone) visit(record, std::nullopt);
  for (const auto& [record, buffered] : buffer_) {
    if (buffered.written) visit(record, buffered.value);
  }
  return Ok();
}

std::string KvTransaction::EncodeItems() const {
  std::string items;
  items.reserve(bytes_ + (64 * guards_));
  for (const auto& [record, buffered] : buffer_) {
    if (!buffered.written && !buffered.guard) continue;
    kv::MiniItem item{.key = record,
                      .compared = buffered.guard,
                      .absent = buffered.known && buffered.revision == 0,
                      .fate = kv::MiniItem::kKept,
                      .value = {}};
    if (buffered.written) item.fate = buffered.value ? kv::MiniItem::kPut : kv::MiniItem::kDeleted;
    if (buffered.written && buffered.value) item.value = *buffered.value;
    if (COT_ORDERED_MUTANT(kGuardNothing)) item.compared.reset();
    kv::AppendItem(items, item);
  }
  return items;
}

std::string KvTransaction::EncodeMini() const {
  const std::string items = EncodeItems();
  std::string command =
      kv::EncodeMinitransaction({.decided_at = revisions_recur ? 0 : records_.revision(),
                                 .then_only = large() ? requires_unchanged() : !passed_.empty(),
                                 .items = items});
  if (clears_) command = kv::EncodeClear(GapsBetween(erased_), command);
  kv::AppendOptions(command,
                    {.term = options.term, .receipt = options.receipt, .stored = options.stored});
  return command;
}

Result<bool> Succeeded(const model::StateMachine::Answer& answer) {
  const auto& response = static_cast<const kv::Answer&>(answer).response;
  if (!response) return std::unexpected(response.error());
  const auto* txn = std::get_if<etcdserverpb::TxnResponse>(&*response);
  return txn != nullptr && txn->succeeded();
}

std::string EncodeBlindSet(const std::string& key, const std::string& value,
                           std::uint64_t expires_at_ms) {
  TxnRequest request;
  const std::string header = HeaderRecord(key);
  const std::string expiry = ExpiryRecord(key);
  auto& operations = *request.mutable_success();
  AddPut(operations, StringRecord(key), value);
  if (expires_at_ms != 0) AddPut(operations, expiry, EncodeExpiry({.at_ms = expires_at_ms}));
  // Only the removals are conditional, so that the value is in the command once.
  TxnRequest& removals = *operations.Add()->mutable_request_txn();
  AddCompare(removals, header, 0);
  if (expires_at_ms == 0) {
    AddCompare(removals, expiry, 0);
    AddErase(*removals.mutable_failure(), expiry, "");
  }
  AddErase(*removals.mutable_failure(), header, "");
  for (const KeyRange& range : OwnedRanges(Identity::OfName(key))) {
    AddErase(*removals.mutable_failure(), range.begin, range.end);
  }
  return kv::EncodeTxn(request.SerializeAsString());
}

}  // namespace coterie::redis::ordered
