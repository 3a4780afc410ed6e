#include "door/etcd/read_level.h"

#include "base/text.h"
#include "node/control/apply.h"
#include "session/token.h"

namespace coterie::door::etcd {
namespace {

using keyspace::ReadLevel;
using runtime::Task;

/// The revision that a token names of the door's keyspace. Error kInvalidArgument.
Result<std::uint64_t> RevisionIn(Shared& shared, std::string_view token) {
  if (const auto revision = text::ParseUnsigned(token)) return *revision;
  const auto seen = session::ReadToken(token, shared.keyspace.cluster_id());
  if (!seen) return Fail(ErrorCode::kInvalidArgument, "coterie-token: " + seen.error().message);
  const auto here = seen->find(node::kMainShard);
  if (here == seen->end()) {
    return Fail(ErrorCode::kInvalidArgument, "coterie-token: it is of another keyspace");
  }
  return session::RevisionOf(here->second);
}

/// Error kInvalidArgument.
Result<node::LogNeed> NeedOf(Shared& shared, std::string_view level, std::string_view token) {
  node::LogNeed need{.read = {.level = ReadLevel::kSession}};
  if (!level.empty()) {
    COT_ASSIGN(need.read, keyspace::ParseReadConsistency(level));
  }
  if (!token.empty()) {
    COT_ASSIGN(need.seen, RevisionIn(shared, token));
    return need;
  }
  const bool names_session = need.read.level == ReadLevel::kSequential ||
                             need.read.level == ReadLevel::kCausal ||
                             need.read.level == ReadLevel::kSession;
  if (!names_session) return need;
  return Fail(ErrorCode::kInvalidArgument,
              "coterie-read: " + ToText(need.read) +
                  " needs coterie-token: a session's token, or the revision of the last answer");
}

Task<std::optional<net::GrpcStatus>> AwaitLevel(Shared* shared, const net::GrpcContext* context,
                                                std::string_view level, std::string_view token) {
  const auto need = NeedOf(*shared, level, token);
  if (!need) co_return StatusOf(need.error());
  const Status ready = co_await shared->keyspace.AwaitRead(*need, DeadlineOf(*shared, *context));
  if (!ready) co_return StatusOf(ready.error());
  co_return std::nullopt;
}

Task<std::optional<net::GrpcStatus>> CatchUp(Shared* shared) {
  const Status ready = co_await shared->keyspace.CatchUp();
  if (!ready) co_return StatusOf(ready.error());
  co_return std::nullopt;
}

}  // namespace

Task<std::optional<net::GrpcStatus>> AwaitState(Shared* shared, const net::GrpcContext* context,
                                                bool serializable) {
  const std::string_view level = context->Header("coterie-read");
  const std::string_view token = context->Header("coterie-token");
  if (!level.empty() || !token.empty()) return AwaitLevel(shared, context, level, token);
  if (serializable) return CatchUp(shared);
  return Barrier(*shared, PatienceOf(*shared, *context));
}

}  // namespace coterie::door::etcd
