#include "cli/keyspace/alter_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/keyspace/keyspace_request.h"
#include "client/keyspace_view.h"
#include "client/listed.h"
#include "client/placement_view.h"
#include "client/process.h"
#include "keyspace/redis_database.h"

namespace coterie::cli {
namespace {

constexpr Duration kAlterTimeout = 2s;

struct AlterOptions : KeyspaceRequest {
  std::map<std::string, std::string> given;  // by their names in a declaration
  std::string node;
  bool wait = false;
};

/// The body of POST /keyspaces/NAME: numbers as such.
std::string BodyOf(const std::map<std::string, std::string>& given) {
  Json body = Json::Object();
  for (const auto& [name, value] : given) {
    std::uint32_t number = 0;
    const char* const end = value.data() + value.size();
    const auto parsed = std::from_chars(value.data(), end, number);
    const bool names = name == "confine_to" || name == "leaders_in" || name == "non_voters";
    if (!names && !value.empty() && parsed.ec == std::errc() && parsed.ptr == end) {
      body.Set(name, number);
    } else {
      body.Set(name, value);
    }
  }
  return body.ToText();
}

/// The same request to every member, one after the other or not.
Result<std::vector<std::pair<std::string, AdminRequest>>> ForMembers(const AlterOptions& options,
                                                                     const AdminRequest& request) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(options.cluster, kAlterTimeout));
  std::vector<std::pair<std::string, AdminRequest>> requests;
  for (const NodeView& node : nodes) {
    if (node.standing == Standing::kOutside) continue;
    requests.emplace_back(node.name, request);
    requests.back().second.node = node.admin;
  }
  return requests;
}

/// Which nodes may go on as before, since they have not heard of it.
std::vector<std::string> Unaware(const AlterOptions& options, const Json& altered) {
  const auto members =
      ForMembers(options, {.method = "GET", .path = "/keyspaces/" + options.keyspace});
  if (!members) return {};
  std::vector<AdminRequest> requests;
  for (const auto& [name, request] : *members) requests.push_back(request);
  const std::vector<Result<Json>> answers = CallAdmin(std::move(requests), kAlterTimeout);
  std::vector<std::string> unaware;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const bool knows = answers[i] &&
                       (*answers[i])["promise"].ToText() == altered["promise"].ToText() &&
                       (*answers[i])["partition"].ToText() == altered["partition"].ToText() &&
                       (*answers[i])["read_level"].ToText() == altered["read_level"].ToText();
    if (!knows) unaware.push_back((*members)[i].first);
  }
  return unaware;
}

/// Until a replica has applied the end of the conversion. It fails once no node responds.
Status WaitUntilConverted(const AlterOptions& options) {
  constexpr Duration kPollInterval = 200ms;
  for (;; SleepFor(kPollInterval)) {
    COT_ASSIGN(const auto members,
               ForMembers(options, {.method = "GET", .path = "/keyspaces/" + options.keyspace}));
    std::vector<AdminRequest> requests;
    requests.reserve(members.size());
    for (const auto& [name, request] : members) requests.push_back(request);
    const std::vector<Result<Json>> responses = CallAdmin(std::move(requests), kAlterTimeout);
    if (responses.empty()) return Fail(ErrorCode::kConnectFailed);
    if (std::ranges::none_of(responses, [](const Result<Json>& one) { return one.has_value(); }))
      return std::unexpected(responses.front().error());
    for (const Result<Json>& response : responses) {
      if (!response) continue;
      const Json& converting = (*response)["converting"];
      if ((!converting.IsNull() && !converting.Bool()) || (*response)["shards"].items().size() > 1)
        return Ok();
    }
  }
}

int Alter(const AlterOptions& options) {
  if (options.wait && (!options.given.contains("model") || options.given.at("model") != "redis")) {
    return Complain(
        Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied, "--wait requires --model redis."});
  }
  if (options.given.empty()) {
    return Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                          "No setting to change was given. --help lists them."});
  }
  AdminRequest request{
      .method = "POST", .path = "/keyspaces/" + options.keyspace, .body = BodyOf(options.given)};
  const Result<Json> altered = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!altered) return Complain(altered.error());
  if (options.wait) {
    Status converted = WaitUntilConverted(options);
    if (!converted) {
      converted.error().outcome = Outcome::kUnknown;
      return Complain(converted.error());
    }
  }
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", altered->ToText());
    return kExitOk;
  }
  const Result<keyspace::Promise> promise = PromiseFromJson(*altered);
  if (!promise) return Complain(promise.error());
  const Json& level = (*altered)["read_level"];
  const std::string database = keyspace::RedisDatabaseText(promise->redis_database);
  fmt::print("{}: {}{}{}.\n", options.keyspace, keyspace::Summary(*promise),
             level.IsNull() ? "" : fmt::format("; reads {}", level.Text()),
             options.given.contains("redis_database") ? "; redis database " + database : "");
  for (const Json& note : (*altered)["notes"].items()) fmt::print("Note: {}\n", note.Text());
  const std::vector<std::string> unaware = Unaware(options, *altered);
  if (!unaware.empty()) {
    fmt::print(
        "Note: {} did not confirm the change, and may use the old settings until reachable "
        "again.\n",
        Listed(unaware));
  }
  return kExitOk;
}

/// Whoever leads hands over; which node that is, the others say by refusing.
int Lead(const AlterOptions& options) {
  const auto members =
      ForMembers(options, {.method = "POST",
                           .path = fmt::format("/keyspaces/{}/lead", options.keyspace),
                           .body = Json::Object().Set("node", options.node).ToText()});
  if (!members) return Complain(members.error());
  Error last{ErrorCode::kNoLeader, Outcome::kNotApplied, options.keyspace};
  for (const auto& [name, request] : *members) {
    const Result<Json> done = std::move(CallAdmin({request}, kChangePatience).front());
    if (done) {
      fmt::print("{}\n", options.format == OutputFormat::kJson
                             ? done->ToText()
                             : fmt::format("{} leads {}.", options.node, options.keyspace));
      return kExitOk;
    }
    last = done.error();
    const bool another =
        last.code == ErrorCode::kNotLeader || last.code == ErrorCode::kConnectFailed;
    if (!another) break;
  }
  return Complain(last);
}

/// What can change while it serves; and what cannot, to be told why.
void TakeAlteration(Command& command, AlterOptions& options) {
  const auto part = [&](const std::string& name, const std::string& help) {
    std::string flag = "--" + name;
    std::ranges::replace(flag, '_', '-');
    const auto take = [&options, name](const std::string& value) { options.given[name] = value; };
    command.AddOptionFunction(flag, take, help);
  };
  part("ack", "primary: the replicas that a write waits for: sync, semi-sync or async");
  part("copies", "primary with semi-sync: the number of followers that a write waits for");
  part("on_timeout", "primary with semi-sync: block or degrade when too few followers respond");
  part("read_level", std::string(kReadLevelHelp) + "; default: the replication protocol's own");
  part("read", "leaderless: the number of replicas that a read waits for (R)");
  part("write", "leaderless: the number of replicas that a write waits for (W)");
  part("durability", "leaderless: quorum-fsync, one-fsync, interval or memory");
  part("replicas", "the number of replicas (N); data moves automatically");
  part("confine_to", kConfineToHelp);
  part("leaders_in", kLeadersInHelp);
  part("non_voters", kNonVotersHelp);
  part("redis_database",
       "the number that Redis clients SELECT, or none; closes connections to the old number");
  part("model", "redis: convert a plain raft keyspace to the Redis model; it cannot be undone");
  command.AddFlag("--wait", options.wait, "with --model redis: wait until all keys are converted");
  for (const char* kept : {"replication", "conflict", "shards", "partition"}) {
    part(kept, "cannot be changed; the error explains why");
  }
}

}  // namespace

void AddAlterations(Command& keyspace, Run& run) {
  const auto alter = std::make_shared<AlterOptions>();
  TakeAlteration(
      AddKeyspaceRequest(keyspace, run, "alter", "Change a keyspace's settings online.", *alter,
                         "the keyspace to change", [alter] { return Alter(*alter); }),
      *alter);
  const auto lead = std::make_shared<AlterOptions>();
  AddKeyspaceRequest(keyspace, run, "lead",
                     "Transfer the leadership of a raft or primary keyspace to another node.",
                     *lead, "the keyspace", [lead] { return Lead(*lead); })
      .AddOption("node", lead->node, "the new leader")
      ->Required();
}

}  // namespace coterie::cli
