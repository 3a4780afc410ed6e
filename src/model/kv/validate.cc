#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "model/kv/clear.h"
#include "model/kv/command_codec.h"
#include "model/kv/import.h"
#include "model/kv/key_ranges.h"
#include "model/kv/minitransaction.h"
#include "model/kv/redis_model.h"
#include "model/kv/staged_txn.h"
#include "model/kv/store.h"

namespace coterie::kv {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Operations = google::protobuf::RepeatedPtrField<RequestOp>;

Status CheckKey(std::string_view key) {
  if (key.empty()) return Fail(ErrorCode::kEmptyKey, "key is not provided");
  return Ok();
}

Status CheckTxn(const TxnRequest& request, std::size_t operations_max);

Status CheckOperation(const RequestOp& op, std::size_t operations_max) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return Store::Validate(op.request_range());
    case RequestOp::kRequestPut:
      return Store::Validate(op.request_put());
    case RequestOp::kRequestDeleteRange:
      return Store::Validate(op.request_delete_range());
    case RequestOp::kRequestTxn:
      return CheckTxn(op.request_txn(), operations_max);
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return Fail(ErrorCode::kInvalidArgument, "key not found");
}

// A level may have as many operations as the levels around it left over.
Status CheckTxn(const TxnRequest& request, std::size_t operations_max) {
  const auto operations = static_cast<std::size_t>(
      std::max({request.compare_size(), request.success_size(), request.failure_size()}));
  if (operations > operations_max) {
    return Fail(ErrorCode::kTooManyOperations, "too many operations in txn request");
  }
  for (const auto& compare : request.compare()) COT_TRY(CheckKey(compare.key()));
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& op : *branch) COT_TRY(CheckOperation(op, operations_max - operations));
  }
  return Ok();
}

/// The keys a branch may write: puts one by one, deletions as disjoint ranges.
class WriteSet {
 public:
  /// False if the key is written already.
  bool AddPut(std::string_view key) { return !deleted_.Contains(key) && puts_.insert(key).second; }

  /// False if a key in it is put already.
  bool AddDeletion(std::string_view key, std::string_view range_end) {
    std::string end = KeyRanges::EndOf(key, range_end);
    if (KeyRanges::Ends(end, key)) return true;  // an empty range
    if (PutsIn(key, end)) return false;
    deleted_.Insert(std::string(key), std::move(end));
    return true;
  }
  /// Adds `other`, which happens besides this: false if both write a key, deletions apart.
  bool Add(const WriteSet& other) {
    for (const auto& [begin, end] : other.deleted_.ranges()) {
      if (PutsIn(begin, end)) return false;
    }
    for (const auto key : other.puts_) {
      if (!AddPut(key)) return false;
    }
    for (const auto& [begin, end] : other.deleted_.ranges()) deleted_.Insert(begin, end);
    return true;
  }
  /// Adds `other`, which happens instead of this.
  void AddAlternative(const WriteSet& other) {
    puts_.insert(other.puts_.begin(), other.puts_.end());
    for (const auto& [begin, end] : other.deleted_.ranges()) deleted_.Insert(begin, end);
  }

 private:
  bool PutsIn(std::string_view begin, std::string_view end) const {
    const auto put = puts_.lower_bound(begin);
    return put != puts_.end() && !KeyRanges::Ends(end, *put);
  }

  std::set<std::string_view> puts_;
  KeyRanges deleted_;
};

bool CollectWrites(const Operations& operations, WriteSet& out) {
  for (const auto& op : operations) {
    if (op.has_request_put() && !out.AddPut(op.request_put().key())) return false;
    if (op.has_request_delete_range()) {
      const auto& request = op.request_delete_range();
      if (!out.AddDeletion(request.key(), request.range_end())) return false;
    }
    if (!op.has_request_txn()) continue;
    WriteSet success, failure;
    if (!CollectWrites(op.request_txn().success(), success)) return false;
    if (!CollectWrites(op.request_txn().failure(), failure)) return false;
    success.AddAlternative(failure);
    if (!out.Add(success)) return false;
  }
  return true;
}

template <class Predicate>
bool AllRanges(const TxnRequest& request, const Predicate& predicate) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& op : *branch) {
      if (op.has_request_range() && !predicate(op.request_range())) return false;
      if (op.has_request_txn() && !AllRanges(op.request_txn(), predicate)) return false;
    }
  }
  return true;
}

}  // namespace

Status Store::Validate(const RangeRequest& request) {
  COT_TRY(CheckKey(request.key()));
  if (!RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return Fail(ErrorCode::kInvalidArgument, "invalid sort option");
  }
  return Ok();
}

Status Store::Validate(const etcdserverpb::PutRequest& request) {
  COT_TRY(CheckKey(request.key()));
  if (request.ignore_value() && !request.value().empty()) {
    return Fail(ErrorCode::kInvalidArgument, "value is provided");
  }
  if (request.ignore_lease() && request.lease() != 0) {
    return Fail(ErrorCode::kInvalidArgument, "lease is provided");
  }
  return Ok();
}

Status Store::Validate(const etcdserverpb::DeleteRangeRequest& request) {
  return CheckKey(request.key());
}

Status Store::Validate(const TxnRequest& request, std::size_t operations_max) {
  COT_TRY(CheckTxn(request, operations_max));
  for (const auto* branch : {&request.success(), &request.failure()}) {
    WriteSet writes;
    if (!CollectWrites(*branch, writes)) {
      return Fail(ErrorCode::kDuplicateKey, "duplicate key given in txn request");
    }
  }
  return Ok();
}

bool Store::IsReadOnly(const TxnRequest& request) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& op : *branch) {
      if (op.has_request_put() || op.has_request_delete_range()) return false;
      if (op.has_request_txn() && !IsReadOnly(op.request_txn())) return false;
    }
  }
  return true;
}

namespace {
/// In the Redis model, deleting a large value puts an empty DroppedRecord.
bool IsAddition(std::string_view key, std::string_view value, bool redis_model) {
  return !redis_model || !value.empty() || SectionOf(key) != 'r';
}
bool Puts(const TxnRequest& request, bool redis_model) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const auto& op : *branch) {
      const auto& put = op.request_put();
      if (op.has_request_put() && IsAddition(put.key(), put.value(), redis_model)) return true;
      if (op.has_request_txn() && Puts(op.request_txn(), redis_model)) return true;
    }
  }
  return false;
}
bool Puts(std::string_view items, bool redis_model) {
  while (const auto item = NextItem(items)) {
    if (item->fate == MiniItem::kSpliced) return true;
    if (item->fate == MiniItem::kPut && IsAddition(item->key, item->value, redis_model))
      return true;
  }
  return false;
}
}  // namespace

bool Store::Adds(std::string_view command) const {
  if (const auto put = DecodePut(command)) return !put->key.empty();  // else a lease's renewal
  if (DecodeImport(command)) return true;
  const bool redis_model = HasRedisModel(*this);
  if (const auto effects = DecodeEffects(command)) return Puts(effects->items, redis_model);
  if (const auto clear = DecodeClear(command)) command = clear->minitransaction;
  if (const auto mini = DecodeMinitransaction(command)) return Puts(mini->items, redis_model);
  if (auto staged = DecodeStaged(command)) {
    while (const auto items = GetLengthPrefixed(staged->parts)) {
      if (Puts(*items, redis_model)) return true;
    }
    return false;
  }
  kv::Command parsed;
  if (!parsed.ParseFromArray(command.data(), static_cast<int>(command.size()))) return false;
  if (parsed.has_txn()) return Puts(parsed.txn(), redis_model) && !parsed.reclaims();
  return parsed.has_put() || parsed.has_lease_grant();
}

bool Store::IsSerializable(const TxnRequest& request) {
  return AllRanges(request, [](const RangeRequest& range) { return range.serializable(); });
}

}  // namespace coterie::kv
