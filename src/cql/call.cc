#include "cql/call.h"

namespace coterie::cql {
namespace {

std::uint32_t ReplicasFor(const Keyspace& keyspace, Consistency level) {
  switch (level) {
    case Consistency::kAny:
    case Consistency::kOne:
    case Consistency::kLocalOne:
      return 1;
    case Consistency::kTwo:
    case Consistency::kThree:
      return static_cast<std::uint32_t>(level);
    case Consistency::kAll:
      return keyspace.replicas;
    default:
      return keyspace.replicas / 2 + 1;
  }
}

}  // namespace

CqlStatus Call::Authorize(access::Access access, std::string_view stored_keyspace,
                          std::string_view table) const {
  node::AccessControl* const control = engine.host().access;
  if (control == nullptr || !control->on()) return {};
  const access::Rights* const rights = identity ? control->RightsOf(*identity) : nullptr;
  if (rights == nullptr)
    return Refuse(Code::kUnauthorized, "You have not logged in, or must log in again");
  if (table.empty() ? !rights->AllowsAll(access, stored_keyspace)
                    : !rights->AllowsKey(access, stored_keyspace, table)) {
    Audit(access::AccessText(access), fmt::format("{} {}", stored_keyspace, table), true);
    return Refuse(
        Code::kUnauthorized, "User {} has no {} permission on {}{}{}", identity->user,
        access == access::kRead    ? "SELECT"
        : access == access::kWrite ? "MODIFY"
                                   : "ALL",
        stored_keyspace == access::kEveryKeyspace ? "all keyspaces" : KeyspaceName(stored_keyspace),
        table.empty() ? "" : ".", table);
  }
  if (const Status current = access == access::kRead ? Ok() : control->Current(); !current) {
    return Refuse(Code::kOverloaded, "{}", Describe(current.error()));
  }
  return {};
}

void Call::Audit(std::string_view action, std::string_view object, bool refused) const {
  if (engine.host().access == nullptr) return;
  engine.host().access->audit().Note({.door = "cql",
                                      .client = client,
                                      .user = identity ? std::string_view(identity->user) : "",
                                      .action = action,
                                      .object = object,
                                      .outcome = refused ? "denied" : "ok",
                                      .refused = refused});
}

CqlResult<std::uint32_t> Call::Require(const Keyspace& of, std::string_view partition,
                                       Consistency level) const {
  const std::uint32_t required = ReplicasFor(of, level);
  const std::uint32_t alive = engine.tables().CountReachable(of.stored_name, partition);
  if (alive >= required) return required;
  return std::unexpected(CqlError{
      .code = Code::kUnavailable,
      .message = fmt::format(
          "Cannot achieve the consistency level: it needs {} replicas, and {} can be reached",
          required, alive),
      .consistency = level,
      .required = static_cast<std::int32_t>(required),
      .alive = static_cast<std::int32_t>(alive)});
}

CqlError Call::Translate(const Error& error, const Keyspace& of, Consistency level,
                         std::string_view write_type) const {
  CqlError translated{.code = write_type.empty() ? Code::kReadTimeout : Code::kWriteTimeout,
                      .message = Describe(error),
                      .consistency = level,
                      .required = static_cast<std::int32_t>(ReplicasFor(of, level)),
                      .subject = std::string(write_type)};
  if (error.outcome == Outcome::kUnknown && !write_type.empty()) return translated;
  switch (error.code) {
    case ErrorCode::kNotFound:
    case ErrorCode::kNoKeyspace:
      translated.code = Code::kOverloaded;
      translated.message = "The schema has changed, and this node has not learned the new one yet";
      translated.stale_schema = true;
      break;
    case ErrorCode::kTooFewReplicas:
    case ErrorCode::kNotReplica:
    case ErrorCode::kStaleEpoch:
      translated.code = Code::kUnavailable;
      translated.alive = translated.required - 1;
      break;
    case ErrorCode::kTooLarge:
      translated.code = Code::kInvalid;
      break;
    case ErrorCode::kTimedOut:
    case ErrorCode::kContended:
    case ErrorCode::kConnectionClosed:
      break;
    default:
      translated.code = Code::kOverloaded;
  }
  return translated;
}

}  // namespace coterie::cql
