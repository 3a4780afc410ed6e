#include "model/kv/apply.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "model/kv/command_options.h"
#include "model/kv/erasing_import.h"
#include "model/kv/range.h"
#include "model/kv/undo_list.h"

namespace coterie::kv {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutRequest;
using etcdserverpb::PutResponse;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr std::int64_t kLeaseTtlMaxSeconds = 9'000'000'000;

PutView ViewOf(const PutRequest& request) {
  return {request.key(),     request.value(),        request.lease(),
          request.prev_kv(), request.ignore_value(), request.ignore_lease()};
}

Status CheckShape(const PutView& put) {
  if (put.key.empty()) return Fail(ErrorCode::kEmptyKey, "key is not provided");
  if (put.ignore_value && !put.value.empty()) {
    return Fail(ErrorCode::kInvalidArgument, "value is provided");
  }
  if (put.ignore_lease && put.lease != 0)
    return Fail(ErrorCode::kInvalidArgument, "lease is provided");
  return Ok();
}

/// Errors that a replica cannot live on with, against refusals that every replica makes alike.
bool IsBroken(ErrorCode code) {
  switch (code) {
    case ErrorCode::kIo:
    case ErrorCode::kDiskFull:
    case ErrorCode::kSyncFailed:
    case ErrorCode::kCorruptState:
    case ErrorCode::kNewerData:
      return true;
    default:
      return false;
  }
}

/// How many keys one turn may delete. Each is looked at, has two records written, and changes what
/// is known of it.
std::size_t KeysOfTurn(const StoreOptions& options) {
  if (options.apply_records_max == 0) return std::numeric_limits<std::size_t>::max();
  return std::max(options.apply_records_max / 4, History::Stop::kRecordsMin);
}

/// Replaces the answer of a command that was applied, but whose answer exceeded its budget.
Error AnswerDropped(const Answer::Response& response, Revision revision) {
  std::string detail = "; the request was applied at revision " + std::to_string(revision);
  if (const auto* txn = std::get_if<TxnResponse>(&response)) {
    detail += txn->succeeded() ? " (succeeded: true)" : " (succeeded: false)";
  }
  return AnswerBudget::Exceeded(Outcome::kUnknown, detail);
}

}  // namespace

Result<std::unique_ptr<model::StateMachine::Answer>> Applier::Run(
    const model::StateMachine::Command& command) {
  COT_ASSERT(!paused_);
  UndoLists* const undo = writer_.state().undo;
  if (undo != nullptr && !undo->IsNext(command)) undo->Detach();
  writer_.BeginCommand(/*client_here=*/false);
  COT_TRY(AdvanceStaged(command));
  paused_ = paused_ || DelaysClear(command.payload);
  if (paused_) return nullptr;
  receipt_ = {};
  answer_wanted_ = command.answer_wanted;
  writer_.BeginCommand(answer_wanted_);
  index_ = command.index;
  resumed_ = std::exchange(writer_.state().unfinished, std::nullopt);
  COT_ASSERT(!resumed_ || resumed_->index == index_);
  scanned_before_ = writer_.history().scanned();
  budget_ = resumed_ ? resumed_->budget : AnswerBudget();
  txn_ = resumed_ ? std::move(resumed_->txn) : TxnProgress();
  if (resumed_) writer_.Resume(resumed_->changes);
  Result<Response> response = Decode(command);
  if (!response && IsBroken(response.error().code))
    return std::unexpected(std::move(response.error()));
  if (paused_) {
    writer_.state().unfinished->txn = std::move(txn_);
    return nullptr;
  }
  writer_.EndCommand();
  if (response && !receipt_.empty()) DeliverReceipt(*response);
  if (!answer_wanted_) return nullptr;
  if (response && budget_.exceeded()) {
    response = std::unexpected(AnswerDropped(*response, writer_.current()));
  }
  return std::make_unique<Answer>(std::move(response));
}

Result<Applier::Response> Applier::Decode(const model::StateMachine::Command& command) {
  std::string_view payload = command.payload;
  if (const auto part = DecodeImport(payload)) {
    const auto step = ErasureStepOf(payload);
    return step ? Apply(*step, *part) : Apply(*part, command.index);
  }
  if (writer_.state().import.running()) return Fail(ErrorCode::kBeingRestored);
  if (const auto put = DecodePut(payload)) {
    if (put->key.empty()) writer_.state().leases.Renew(put->lease, command.index);
    writer_.history().ShowClientView(true);
    return Apply(*put);
  }
  const CommandOptions options = TakeOptions(payload);
  pausable_ = options.pausable;
  receipt_ = options.receipt;
  if (options.term != Term() && options.term != command.term) return TxnOutcome(false);
  if (auto response = ApplyRedisCommand(payload)) return std::move(*response);
  // Redis commands that ran before the switch know nothing of key records.
  const bool outdated = writer_.state().redis_model() && !options.stored;
  if (const auto transaction = DecodeMinitransaction(payload)) {
    return outdated ? TxnOutcome(false) : Apply(*transaction);
  }
  if (const auto staged = DecodeStaged(payload)) {
    if (outdated && staged->kind == StagedCommand::kCommit) return TxnOutcome(false);
    return Apply(*staged, command.term);
  }
  writer_.history().ShowClientView(!options.stored);
  google::protobuf::Arena arena;
  auto* parsed = google::protobuf::Arena::CreateMessage<Command>(&arena);
  if (!parsed->ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    return Fail(ErrorCode::kMalformed, "command");
  }
  return Dispatch(*parsed, command.index);
}

Result<Applier::Response> Applier::Dispatch(const Command& command, LogIndex index) {
  switch (command.operation_case()) {
    case Command::kPut:
      return Apply(ViewOf(command.put()));
    case Command::kDeleteRange:
      return Apply(command.delete_range());
    case Command::kTxn:
      return Apply(command.txn());
    case Command::kCompaction:
      return Apply(command.compaction());
    case Command::kLeaseGrant:
      return Apply(command.lease_grant(), index);
    case Command::kLeaseRevoke:
      return Apply(command.lease_revoke());
    case Command::OPERATION_NOT_SET:
      break;
  }
  // A newer version knows what this means; to skip it would make this replica differ from the
  // others.
  if (!Command::GetReflection()->GetUnknownFields(command).empty()) {
    return Fail(ErrorCode::kNewerData, "kv: unknown command");
  }
  return Fail(ErrorCode::kMalformed, "command without an operation");
}

Applier::Response Applier::TxnOutcome(bool succeeded) const {
  TxnResponse response;
  response.set_succeeded(succeeded);
  response.mutable_header()->set_revision(writer_.current());
  return response;
}

Result<Head> Applier::Old(std::string_view key) {
  return writer_.history().At(key, writer_.state().meta.revision);
}

Status Applier::CheckLease(std::int64_t lease) const {
  if (lease == 0 || writer_.state().leases.Find(lease) != nullptr) return Ok();
  return Fail(ErrorCode::kLeaseNotFound, "requested lease not found");
}

Result<Applier::Response> Applier::Apply(const PutView& put) {
  COT_TRY(CheckShape(put));
  COT_TRY(CheckLease(put.lease));
  COT_ASSIGN(const Head old, Old(put.key));
  if ((put.ignore_value || put.ignore_lease) && !old.live()) {
    return Fail(ErrorCode::kKeyNotFound, "key not found");
  }
  return Put(put, old);
}

Result<PutResponse> Applier::Put(const PutView& put, const Head& old) {
  COT_ASSERT(!put.key.empty());
  if (client_view()) return PutString(put, old);
  PutResponse response;
  std::optional<History::Version> replaced;
  if (old.live() && (put.ignore_value || (put.prev_kv && answering()))) {
    COT_ASSIGN(replaced, writer_.history().VersionAt(put.key, old.mod));
    if (!replaced) return Fail(ErrorCode::kCorruptState, "kv: the newest version has no record");
  }
  if (answering()) {
    response.mutable_header()->set_revision(writer_.next());
    if (put.prev_kv && old.live() && budget_.ChargePair(put.key, replaced->value)) {
      SetKeyValue({put.key, old, replaced->value}, *response.mutable_prev_kv());
    }
  }
  COT_ASSERT(!put.ignore_value || replaced);
  writer_.Put(put.key, put.ignore_value ? std::string_view(replaced->value) : put.value, old,
              put.ignore_lease ? old.lease : put.lease);
  return response;
}

Result<Applier::Response> Applier::Apply(const DeleteRangeRequest& request) {
  COT_TRY(Store::Validate(request));
  if (client_view()) COT_TRY(CheckClientKeys(request));
  return DeleteRange(request);
}

void Applier::Pause(DeleteRangeResponse response, std::string next) {
  paused_ = true;
  writer_.state().unfinished = Unfinished{.index = index_,
                                          .txn = {},
                                          .budget = budget_,
                                          .response = std::move(response),
                                          .next = std::move(next),
                                          .changes = writer_.Pause()};
}

Status Applier::DeleteAll(const std::vector<std::pair<std::string, Head>>& doomed) {
  if (client_view()) {
    COT_ASSIGN(const ClientView view, writer_.OpenClientView());
    for (const auto& [key, old] : doomed) COT_TRY(CleanUpAfter(view, key, old));
  }
  for (const auto& [key, old] : doomed) writer_.Delete(key, old);
  return Ok();
}

// It reads the state before the command and leaves out what earlier operations deleted. Reading the
// command's own revision would not do: after a crash that holds tombstones of the first attempt.
Result<DeleteRangeResponse> Applier::DeleteRange(const DeleteRangeRequest& request) {
  DeleteRangeResponse response;
  History::Stop stop{.records_max = std::numeric_limits<std::size_t>::max(), .next = {}};
  if (resumed_) {
    response = std::move(resumed_->response);
    stop.next = std::move(resumed_->next);
    resumed_.reset();
  }
  const bool one_key = request.range_end().empty();
  if (txn_.may_pause && !one_key) {
    stop.records_max = KeysOfTurn(writer_.state().options);
    if (writer_.history().scanned() - scanned_before_ >= stop.records_max) {
      Pause(std::move(response), std::move(stop.next));
      return DeleteRangeResponse();
    }
  }
  const Revision before = writer_.state().meta.revision;
  std::vector<std::pair<std::string, Head>> doomed;
  const bool prev_kv = request.prev_kv() && answering();
  const auto visit = [&](const VersionView& version) {
    if (txn_.deleted.Contains(version.key)) return true;
    doomed.emplace_back(version.key, version.head);
    if (prev_kv && budget_.ChargePair(version.key, version.value)) {
      SetKeyValue(version, *response.add_prev_kvs());
    }
    return true;
  };
  if (!one_key) {
    COT_TRY(writer_.history().Scan(request.key(), request.range_end(), before, visit, stop));
  } else if (prev_kv || client_view()) {
    COT_TRY(writer_.history().Scan(request.key(), {}, before, visit));
  } else {
    COT_ASSIGN(const Head old, Old(request.key()));
    if (old.live()) visit({request.key(), old, {}});
  }
  COT_TRY(DeleteAll(doomed));
  response.set_deleted(response.deleted() + static_cast<std::int64_t>(doomed.size()));
  if (!stop.next.empty()) {
    Pause(std::move(response), std::move(stop.next));
    return DeleteRangeResponse();
  }
  if (std::cmp_greater_equal(response.deleted(), DeadRanges::kKeysMin) && !client_view()) {
    writer_.state().dead.Add(
        {layout::KeyPrefix(request.key()), layout::KeyRangeEnd(request.range_end())},
        writer_.next());
  }
  response.mutable_header()->set_revision(writer_.current());
  return response;
}

// [etcd] decides every compare and checks every operation on the taken path before the first write,
// so that a txn never stops half-way.
Result<Applier::Response> Applier::Apply(const TxnRequest& request) {
  if (!resumed_) {
    // The number of operations is for the door to limit: the limit may differ between replicas.
    COT_TRY(Store::Validate(request, std::numeric_limits<std::size_t>::max()));
    if (client_view()) COT_TRY(CheckClientKeys(request));
    const layout::Meta& meta = writer_.state().meta;
    COT_ASSIGN(txn_.path, DecidePath(writer_.history(), request, meta.revision));
    COT_TRY(CheckPuts(request, txn_.path));
    COT_TRY(CheckRanges(request, txn_.path, meta.revision, meta.compacted));
  }
  COT_TRY(RunTxn(request, txn_.path, txn_.response));
  if (paused_) return TxnResponse();
  txn_.response.mutable_header()->set_revision(writer_.current());
  return std::move(txn_.response);
}

Status Applier::CheckPuts(const TxnRequest& request, const TxnPath& path) {
  auto nested = path.nested.begin();
  for (const auto& op : path.Branch(request)) {
    if (op.has_request_txn()) COT_TRY(CheckPuts(op.request_txn(), *nested++));
    if (!op.has_request_put()) continue;
    const PutRequest& put = op.request_put();
    if (put.ignore_value() || put.ignore_lease()) {
      COT_ASSIGN(const Head old, Old(put.key()));
      if (!old.live()) return Fail(ErrorCode::kKeyNotFound, "key not found");
    }
    COT_TRY(CheckLease(put.lease()));
    if (client_view()) COT_TRY(ReplacedString(put.key()));
  }
  return Ok();
}

// A txn that is resumed goes on with the last operation that has a response.
Status Applier::RunTxn(const TxnRequest& request, const TxnPath& path, TxnResponse& response) {
  response.set_succeeded(path.succeeded);
  const auto& operations = path.Branch(request);
  const int resumed_at = response.responses_size() - 1;
  auto nested = path.nested.begin();
  for (int i = 0; i < operations.size(); ++i) {
    const RequestOp& op = operations[i];
    const TxnPath* const inner = op.has_request_txn() ? &*nested++ : nullptr;
    if (i < resumed_at) continue;
    auto& out = i == resumed_at ? *response.mutable_responses(i) : *response.add_responses();
    if (!pausable_ && (i > 0 || inner != nullptr)) txn_.may_pause = false;
    if (inner != nullptr) {
      out.mutable_response_txn()->mutable_header();  // present and empty, as etcd's
      COT_TRY(RunTxn(op.request_txn(), *inner, *out.mutable_response_txn()));
    } else {
      COT_TRY(RunOperation(op, out));
    }
    if (paused_) return Ok();
  }
  COT_ASSERT(nested == path.nested.end());
  return Ok();
}

Status Applier::RunOperation(const RequestOp& op, etcdserverpb::ResponseOp& out) {
  if (op.has_request_range()) {
    // On a second attempt it would see what later operations wrote in the first.
    if (writer_.current() == writer_.next()) txn_.may_pause = false;
    if (!answering()) return Ok();  // reads change nothing
    auto range =
        EvaluateRange(writer_.history(), op.request_range(), writer_.current(), nullptr, budget_);
    if (range) *out.mutable_response_range() = std::move(*range);
    if (!range && !AnswerBudget::IsExceeded(range.error())) return std::unexpected(range.error());
  } else if (op.has_request_put()) {
    const PutView put = ViewOf(op.request_put());
    COT_ASSIGN(const Head old, Old(put.key));
    COT_ASSIGN(*out.mutable_response_put(), Put(put, old));
  } else {
    COT_ASSERT(op.has_request_delete_range());
    const DeleteRangeRequest& request = op.request_delete_range();
    COT_ASSIGN(*out.mutable_response_delete_range(), DeleteRange(request));
    if (paused_) return Ok();
    txn_.deleted.Insert(request.key(), KeyRanges::EndOf(request.key(), request.range_end()));
  }
  return Ok();
}

Result<Applier::Response> Applier::Apply(const etcdserverpb::CompactionRequest& request) {
  layout::Meta& meta = writer_.state().meta;
  if (request.revision() <= meta.compacted) {
    return Fail(ErrorCode::kCompacted, std::to_string(meta.compacted));
  }
  if (request.revision() > meta.revision) {
    return Fail(ErrorCode::kFutureRevision, std::to_string(meta.revision));
  }
  meta.compacted = request.revision();
  EndUnusedHistory(writer_.state());
  etcdserverpb::CompactionResponse response;
  response.mutable_header()->set_revision(meta.revision);
  return response;
}

Result<Applier::Response> Applier::Apply(const etcdserverpb::LeaseGrantRequest& request,
                                         LogIndex index) {
  if (writer_.state().redis_model()) {
    return Fail(ErrorCode::kUnimplemented, "a keyspace of the Redis model has no leases");
  }
  if (request.id() == 0) return Fail(ErrorCode::kInvalidArgument, "a lease needs an id");
  if (request.ttl() > kLeaseTtlMaxSeconds) {
    return Fail(ErrorCode::kLeaseTtlTooLarge, "too large lease TTL");
  }
  if (writer_.state().leases.Find(request.id()) != nullptr) {
    return Fail(ErrorCode::kLeaseExists, "lease already exists");
  }
  writer_.GrantLease(request.id(), request.ttl(), index);
  etcdserverpb::LeaseGrantResponse response;
  response.mutable_header()->set_revision(writer_.current());
  response.set_id(request.id());
  response.set_ttl(request.ttl());
  return response;
}

// A revocation of several turns keeps the attachments until its last one: a replica that crashes in
// between must find the same keys again.
Result<Applier::Response> Applier::Apply(const etcdserverpb::LeaseRevokeRequest& request) {
  if (request.id() == 0 || writer_.state().leases.Find(request.id()) == nullptr) {
    return Fail(ErrorCode::kLeaseNotFound, "requested lease not found");
  }
  const std::size_t keys_max = KeysOfTurn(writer_.state().options);
  std::vector<std::string> keys;
  std::string next;
  const auto visit = [&](std::string_view key) {
    (keys.size() < keys_max ? keys.emplace_back() : next) = key;
    return next.empty();
  };
  COT_TRY(writer_.history().ScanAttachments(request.id(), resumed_ ? resumed_->next : "", visit));
  const bool in_turns = resumed_ || !next.empty();
  for (const auto& key : keys) {
    COT_ASSIGN(Head old, Old(key));
    if (!old.live() || old.lease != request.id()) {
      return Fail(ErrorCode::kCorruptState, "kv: attachment without its key");
    }
    if (in_turns) old.lease = 0;
    writer_.Delete(key, old);
  }
  if (!next.empty()) {
    Pause({}, std::move(next));
    return etcdserverpb::LeaseRevokeResponse();
  }
  if (in_turns) writer_.DetachAll(request.id());
  writer_.RevokeLease(request.id());
  etcdserverpb::LeaseRevokeResponse response;
  response.mutable_header()->set_revision(writer_.current());
  return response;
}

}  // namespace coterie::kv
