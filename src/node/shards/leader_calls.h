#pragma once

#include <memory>
#include <string>
#include <utility>

#include "clock/wall_interval.h"
#include "node/ordered/raft_group.h"
#include "storage/write_stall.h"

namespace coterie::node {

/// Commands of a model at the leader of its group. `Request` has `at_ms` and
/// `passed`; `Reply` an `error` and its `message`; `Answer` is what the model's store answers.
template <class Request, class Reply, class Answer>
class LeaderCalls {
 public:
  /// A request as the model's log has it.
  using Encode = std::string (*)(const Request& request);

  /// All outlive it, and the group that it is asked about, too.
  LeaderCalls(const GroupHost& host, Encode encode) : host_(host), encode_(encode) {}

  /// Into the log, stamped with this leader's time; what the state refuses is an error. Errors: as
  /// RaftReplica::ProposeInTerm.
  runtime::Task<Result<Reply>> Propose(RaftGroup* group, Request request, Term term,
                                       Instant deadline, bool awaited_elsewhere = false) const {
    if (storage::WritersMustWait(host_.world)) {
      COT_CO_TRY(co_await storage::AwaitWritable(host_.world, deadline));
    }
    request.set_at_ms(clock::MiddleMs(host_.world.WallNow()));
    request.clear_passed();
    auto answer = co_await group->replica().ProposeInTerm(encode_(request), term, deadline,
                                                          awaited_elsewhere);
    co_return ReplyOf(std::move(answer));
  }

  /// The result of a proposal, as Propose returns it.
  static Result<Reply> ReplyOf(Result<std::unique_ptr<model::StateMachine::Answer>> answer) {
    if (!answer) return std::unexpected(std::move(answer.error()));
    Reply reply = std::move(static_cast<Answer&>(**answer).reply);
    if (reply.error() == 0) return reply;
    return Fail(ErrorCode(reply.error()), std::move(*reply.mutable_message()));
  }

 private:
  const GroupHost& host_;
  const Encode encode_;
};

}  // namespace coterie::node
