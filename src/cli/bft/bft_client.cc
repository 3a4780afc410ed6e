#include "cli/bft/bft_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/text.h"
#include "client/process.h"
#include "runtime/real/wall_clock.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

// At first with each node in turn: one that is silent should not cost much. Then longer than a
// node's request_timeout, for its word is better than none.
constexpr Duration kPatience[] = {3s, 8s};
constexpr Duration kFounding = 10s;  // for replicas that have just been placed

std::string PathOf(std::string_view keyspace) { return fmt::format("/keyspaces/{}/bft", keyspace); }

std::string Base64(const std::string& bytes) { return security::ToBase64(bytes); }
std::string BytesOf(const Json& text) { return security::FromBase64(text.Text()).value_or(""); }

/// Requests of one key are ordered by time, so that nothing has to be remembered between commands.
std::uint64_t NextNumber() {
  const WallInterval now = runtime::WallClock().Read();
  return static_cast<std::uint64_t>((now.earliest_ns / 2 + now.latest_ns / 2) / 1000);
}

/// A roster alone is what earlier versions have written.
std::optional<proven::Lineage> ReadLineage(std::string_view base64) {
  const std::string bytes = security::FromBase64(base64).value_or("");
  if (auto roster = proven::DecodeRoster(bytes)) return proven::Lineage(std::move(*roster));
  return proven::DecodeLineage(bytes);
}

std::string TextOf(const proven::Lineage& lineage) {
  const bool alone = lineage.rosters().size() == 1;
  return Base64(alone ? proven::Encode(lineage.current()) : proven::Encode(lineage));
}

std::unexpected<Error> Untrusted(std::string why) {
  return Fail(ErrorCode::kUnproven, std::move(why));
}

}  // namespace

Status WriteProof(const std::string& path, const ProofFile& proof) {
  Json file = Json::Object();
  file.Set("keyspace", proof.lineage.current().keyspace)
      .Set("key", proof.key)
      .Set("value", proof.answer.value ? Json(*proof.answer.value) : Json())
      .Set("client", Hex(proof.client))
      .Set("replicas", TextOf(proof.lineage))
      .Set("proof", Base64(proven::Encode(proof.answer)));
  return WriteTextFile(path, file.ToText(/*indented=*/true) + "\n");
}

Result<ProofFile> ReadProof(const std::string& path) {
  COT_ASSIGN(const std::string text, ReadTextFile(path));
  COT_ASSIGN(const Json file, Json::Parse(text));
  auto lineage = ReadLineage(file["replicas"].Text());
  auto answer = proven::DecodeAnswer(BytesOf(file["proof"]));
  auto client = text::HexDecode(file["client"].Text());
  const std::string& keyspace = file["keyspace"].Text();
  if (!lineage || !answer || !client || keyspace != lineage->current().keyspace) {
    return Fail(ErrorCode::kMalformed, fmt::format("{} is not a proof file.", path));
  }
  // The value stands there to be read: it must be the one that is proven.
  const Json& value = file["value"];
  const bool same = value.IsNull() ? !answer->value : answer->value == value.Text();
  if (!same) return Untrusted("the value in the file is not the one in its proof");
  return ProofFile{file["key"].Text(), std::move(*client), std::move(*lineage), std::move(*answer)};
}

Result<BftClient> BftClient::Open(ClusterChoice cluster, std::string dir) {
  if (dir.empty()) {
    COT_ASSIGN(security::SigningKey passing, security::SigningKey::Make());
    return BftClient(std::move(cluster), std::move(dir), std::move(passing));
  }
  const std::string path = dir + "/client.key";
  if (const auto held = ReadTextFile(path); held) {
    const auto seed = text::HexDecode(std::string_view(*held).substr(0, 2 * security::kSeedBytes));
    auto key = security::SigningKey::Read(seed.value_or(""));
    if (!key)
      return Fail(ErrorCode::kInvalidArgument, fmt::format("{} is not a valid key file.", path));
    return BftClient(std::move(cluster), std::move(dir), std::move(*key));
  }
  COT_ASSIGN(security::SigningKey key, security::SigningKey::Make());
  COT_TRY(MakeDirectories(dir));
  COT_TRY(WriteTextFile(path, Hex(key.seed()) + "\n"));
  return BftClient(std::move(cluster), std::move(dir), std::move(key));
}

Result<std::vector<BftClient::Told>> BftClient::AskAll(const std::string& keyspace) const {
  COT_ASSIGN(const std::vector<NodeView> nodes, NodesOf(cluster_));
  std::vector<AdminRequest> requests;
  for (const NodeView& node : nodes) {
    requests.push_back({.node = node.admin, .method = "GET", .path = PathOf(keyspace)});
  }
  std::vector<Result<Json>> answers = CallAdmin(std::move(requests), kPatience[0]);
  std::vector<Told> told;
  std::optional<Error> refusal;
  const auto says_little = [](const Error& error) {
    return error.code == ErrorCode::kConnectFailed || error.code == ErrorCode::kNotReplica;
  };
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (answers[i]) {
      told.push_back({nodes[i].name, std::move(*answers[i])});
    } else if (!refusal || says_little(*refusal)) {
      refusal = answers[i].error();
    }
  }
  if (told.empty() && refusal) return std::unexpected(std::move(*refusal));
  return told;
}

Result<proven::Lineage> BftClient::KnownLineage(const std::string& keyspace) const {
  if (dir_.empty()) return Fail(ErrorCode::kNotFound);
  const std::string path = fmt::format("{}/{}.replicas", dir_, keyspace);
  COT_ASSIGN(std::string held, ReadTextFile(path));
  if (held.ends_with('\n')) held.pop_back();
  auto lineage = ReadLineage(held);
  if (!lineage) return Fail(ErrorCode::kInvalidArgument, fmt::format("{} is damaged.", path));
  return std::move(*lineage);
}

Status BftClient::Remember(const proven::Lineage& lineage) const {
  if (dir_.empty()) return Ok();
  COT_TRY(MakeDirectories(dir_));
  return WriteTextFile(fmt::format("{}/{}.replicas", dir_, lineage.current().keyspace),
                       TextOf(lineage) + "\n");
}

/// Who ordered before `current`, if all nodes say the same of that: one alone could make it up.
proven::Lineage BftClient::WithPast(const std::vector<Told>& all, proven::Roster current) {
  std::optional<proven::Lineage> past;
  for (const Told& told : all) {
    auto one = ReadLineage(told.report["lineage"].Text());
    const bool same =
        one && one->current() == current && (!past || past->rosters() == one->rosters());
    if (!same) return proven::Lineage(std::move(current));
    past = std::move(one);
  }
  proven::Lineage lineage(past->rosters().front());
  return lineage.Follow(*past) ? lineage : proven::Lineage(std::move(current));
}

/// Whether others know, and can prove, that another roster orders by now.
bool BftClient::FollowRosters(const std::string& keyspace, proven::Lineage& lineage) const {
  const Result<std::vector<Told>> all = AskAll(keyspace);
  bool followed = false;
  for (std::size_t i = 0; all && i < all->size(); ++i) {
    const auto told = ReadLineage((*all)[i].report["lineage"].Text());
    const std::uint64_t before = lineage.current().number;
    if (told && lineage.Follow(*told)) followed = followed || lineage.current().number != before;
  }
  return followed && Remember(lineage);
}

Result<proven::Lineage> BftClient::LineageOf(const std::string& keyspace) {
  Result<proven::Lineage> known = KnownLineage(keyspace);
  if (known || known.error().code == ErrorCode::kInvalidArgument) return known;
  Result<std::vector<Told>> asked = AskAll(keyspace);
  const Instant give_up = MonotonicNow() + kFounding;
  const auto may_come = [](ErrorCode code) {
    return code == ErrorCode::kTooFewReplicas || code == ErrorCode::kNotReplica;
  };
  while (!asked && may_come(asked.error().code) && MonotonicNow() < give_up) {
    SleepFor(200ms);
    asked = AskAll(keyspace);
  }
  if (!asked) return std::unexpected(std::move(asked.error()));
  const std::vector<Told>& all = *asked;
  std::optional<proven::Roster> roster;
  for (const Told& told : all) {
    auto one = proven::DecodeRoster(BytesOf(told.report["roster"]));
    if (!one || one->keyspace != keyspace || (roster && *roster != *one)) {
      return Untrusted(
          fmt::format("{} reports a different replica set than the other nodes.", told.node));
    }
    roster = std::move(one);
  }
  if (!roster || all.size() < roster->group().quorum()) {
    return Fail(ErrorCode::kTooFewReplicas,
                "The keyspace's replica keys are not known to this client yet, and too few nodes "
                "reported them.");
  }
  proven::Lineage lineage = WithPast(all, std::move(*roster));
  COT_TRY(Remember(lineage));
  return lineage;
}

Result<BftClient::Outcome> BftClient::Judge(const proven::Asker& asker,
                                            const proven::Request& request, const Json& answer) {
  const std::string bytes = BytesOf(answer["answer"]);
  const std::string& keyspace = asker.lineage().current().keyspace;
  Result<proven::Asker::Outcome> outcome = asker.Judge(request, bytes);
  // It may be signed by others than those who ordered when this client last asked.
  if (!outcome && outcome.error().code == ErrorCode::kUnproven &&
      FollowRosters(keyspace, asker.lineage())) {
    outcome = asker.Judge(request, bytes);
  }
  if (outcome) {
    return Outcome{outcome->verdict,
                   {request.key, request.client, asker.lineage(), std::move(outcome->answer)}};
  }
  if (outcome.error().code == ErrorCode::kPermissionDenied) {
    outcome.error().message =
        fmt::format("The keyspace's owner has to allow this client: coterie bft allow {} {}",
                    keyspace, Hex(request.client));
  }
  return std::unexpected(std::move(outcome.error()));
}

Result<BftClient::Outcome> BftClient::Ask(const std::string& keyspace, proven::Request request) {
  COT_ASSIGN(proven::Lineage lineage, LineageOf(keyspace));
  COT_ASSIGN(const std::vector<NodeView> nodes, NodesOf(cluster_));
  // Who follows the changes goes on with other things meanwhile.
  const unsigned session = request.op == proven::Op::kFollow ? 1 : 0;
  const proven::Asker asker(key_, std::make_shared<proven::Lineage>(std::move(lineage)), session);
  const std::string bytes = asker.Sign(request, NextNumber());
  Error last{ErrorCode::kConnectFailed, coterie::Outcome::kNotApplied, "No node answers."};
  bool maybe = false;
  for (const Duration patience : kPatience) {
    // The same request at another node counts once.
    for (const NodeView& node : nodes) {
      const AdminRequest call{.node = node.admin,
                              .method = "POST",
                              .path = PathOf(keyspace),
                              .query = {},
                              .body = bytes};
      Result<Json> answer = std::move(CallAdmin({call}, patience).front());
      Result<Outcome> outcome = answer ? Judge(asker, request, *answer)
                                       : Result<Outcome>(std::unexpected(answer.error()));
      if (outcome || outcome.error().code == ErrorCode::kContended) return outcome;
      Error& error = outcome.error();
      if (error.code == ErrorCode::kUnproven) {
        fmt::print(stderr, "Invalid proof from {}: {}\n", node.name, error.message);
      }
      maybe = maybe || error.outcome == coterie::Outcome::kUnknown;
      // What a node says of the request counts before that another has no replica, or cannot be
      // reached.
      const bool says_little =
          error.code == ErrorCode::kConnectFailed || error.code == ErrorCode::kNotReplica;
      if (!says_little || last.code == ErrorCode::kConnectFailed) last = std::move(error);
    }
    if (!maybe) break;
  }
  if (maybe) last.outcome = coterie::Outcome::kUnknown;
  return std::unexpected(std::move(last));
}

}  // namespace coterie::cli
