#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/command.pb.h"
#include "model/kv/clear.h"
#include "model/kv/command_codec.h"
#include "model/kv/erasing_import.h"
#include "model/kv/import.h"
#include "model/kv/minitransaction.h"
#include "model/kv/redis_model.h"
#include "model/kv/staged_txn.h"
#include "model/kv/txn.h"
#include "model/kv/writer.h"

namespace coterie::kv {

/// Runs commands, one after another, on one Writer. A refusal is in the Answer's Result and has
/// changed nothing; an Error of Run means that the Engine or its contents are broken.
class Applier {
 public:
  using Response = Answer::Response;

  explicit Applier(Writer& writer) : writer_(writer) {}

  Result<std::unique_ptr<model::StateMachine::Answer>> Run(
      const model::StateMachine::Command& command);
  /// Whether Run stopped in the middle of its command: it is to be the first of the next Apply
  /// call, and goes on there.
  bool paused() const { return paused_; }

 private:
  Result<Response> Decode(const model::StateMachine::Command& command);
  Result<Response> Dispatch(const Command& command, LogIndex index);
  Result<Response> Apply(const PutView& put);
  Result<Response> Apply(const etcdserverpb::DeleteRangeRequest& request);
  Result<Response> Apply(const etcdserverpb::TxnRequest& request);
  Result<Response> Apply(const etcdserverpb::CompactionRequest& request);
  Result<Response> Apply(const etcdserverpb::LeaseGrantRequest& request, LogIndex index);
  Result<Response> Apply(const etcdserverpb::LeaseRevokeRequest& request);
  Result<Response> Apply(const ImportPart& part, LogIndex index);    // import.cc
  Result<Response> Apply(const StagedCommand& staged, Term term);    // staged_txn.cc
  Result<Response> Apply(ErasureStep step, const ImportPart& part);  // import.cc
  Result<Response> Apply(const Effects& effects);                    // apply_effects.cc
  Result<Response> Apply(const ClearCommand& clear);                 // clear.cc
  /// Whether it is a clear that must wait for a later Apply call.
  bool DelaysClear(std::string_view payload);
  /// With `kept`, it first clears all other records.
  Result<Response> Apply(const Minitransaction& transaction, const KeyRanges* kept = nullptr);
  /// Takes the steps of a staged transaction that come before `command`; may pause.
  Status AdvanceStaged(const model::StateMachine::Command& command);
  void DeliverReceipt(const Response& response);  // receipts.cc

  /// The answer of a command that has no other.
  Response TxnOutcome(bool succeeded) const;

  // redis_model.cc
  /// nullopt: it is another command.
  std::optional<Result<Response>> ApplyRedisCommand(std::string_view payload);
  Status SwitchToRedisModel();
  void KeepHistory();
  /// In an empty store, which stays at its first revision.
  void PutCompleteLayout();
  /// Makes room for the first part of a backup in an empty store of the Redis model.
  void EraseLayout();  // import.cc

  // client_view.cc: the commands of clients on a store of the Redis model.
  bool client_view() { return writer_.history().client_view(); }
  static Status CheckClientKeys(const etcdserverpb::DeleteRangeRequest& request);
  static Status CheckClientKeys(const etcdserverpb::TxnRequest& request);
  /// The value that a put of `key` replaces. Error kInvalidArgument: the put is refused.
  Result<std::optional<std::string>> ReplacedString(std::string_view key);
  Result<etcdserverpb::PutResponse> PutString(const PutView& put, const Head& old);
  /// Changes the other records that go with replacing or deleting the version `old` of `key`.
  Status CleanUpAfter(const ClientView& view, std::string_view key, const Head& old);

  /// The key's newest change before the command under way.
  Result<Head> Old(std::string_view key);
  Status CheckLease(std::int64_t lease) const;
  Result<etcdserverpb::PutResponse> Put(const PutView& put, const Head& old);
  /// May stop after enough for one turn, if `txn_.may_pause`: paused().
  Result<etcdserverpb::DeleteRangeResponse> DeleteRange(
      const etcdserverpb::DeleteRangeRequest& request);
  Status DeleteAll(const std::vector<std::pair<std::string, Head>>& doomed);
  void Pause(etcdserverpb::DeleteRangeResponse response, std::string next);
  /// Whether the answer is still being built.
  bool answering() const { return answer_wanted_ && !budget_.exceeded(); }
  Status CheckPuts(const etcdserverpb::TxnRequest& request, const TxnPath& path);
  Status RunTxn(const etcdserverpb::TxnRequest& request, const TxnPath& path,
                etcdserverpb::TxnResponse& response);
  Status RunOperation(const etcdserverpb::RequestOp& op, etcdserverpb::ResponseOp& response);

  Writer& writer_;
  bool answer_wanted_ = false;
  // Of the command under way:
  LogIndex index_;
  bool pausable_ = false;             // see CommandOptions
  std::string_view receipt_;          // the same
  std::uint64_t scanned_before_ = 0;  // by this Apply call
  AnswerBudget budget_;
  TxnProgress txn_;
  std::optional<Unfinished> resumed_;  // until the deletion takes it up
  bool paused_ = false;
};

}  // namespace coterie::kv
