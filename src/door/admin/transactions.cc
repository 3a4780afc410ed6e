#include "door/admin/transactions.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/masked_json.h"
#include "door/admin/admin_door.h"
#include "door/admin/canonical_names.h"
#include "door/admin/query.h"
#include "door/admin/range_operations.h"
#include "door/admin/reply.h"
#include "node/commit/commits.h"

namespace coterie::door::admin {
namespace {

using commit::Record;
using simdjson::dom::element;

std::unexpected<Error> Bad(std::string message) {
  return Fail(ErrorCode::kInvalidArgument, std::move(message));
}

Status SetParticipants(const element& value, const MaskedJson& json, Record& record) {
  simdjson::dom::array list;
  if (value.get(list) != simdjson::SUCCESS) return Bad("'participants' must be a list.");
  for (const element one : list) {
    simdjson::dom::object members;
    if (one.get(members) != simdjson::SUCCESS) return Bad("A participant must be a JSON object.");
    commit::Participant& participant = *record.add_participants();
    for (const auto& [name, part] : members) {
      std::string_view url;
      if (name == "payload") {
        participant.set_payload(json.Restore(simdjson::minify(part)));
      } else if (name == "url" && part.get(url) == simdjson::SUCCESS) {
        participant.set_url(std::string(url));
      } else {
        return Bad(fmt::format(
            "Invalid field '{:.64}': a participant has a string 'url' and a 'payload'.", name));
      }
    }
    if (participant.url().empty()) return Bad("A participant has no 'url'.");
  }
  return Ok();
}

/// Read once to know that they can be done.
Status SetOperations(const element& value, const MaskedJson& json, Record& record) {
  std::string operations =
      fmt::format(R"({{"operations":{}}})", json.Restore(simdjson::minify(value)));
  COT_ASSIGN(const auto parsed, ParseOperations(operations));
  for (const RangeOperation& one : parsed) {
    if (one.kind == RangeOperation::Kind::kGet || one.kind == RangeOperation::Kind::kScan) {
      return Bad("A transaction's operations must be put, delete, add or expect.");
    }
  }
  if (!parsed.empty()) record.set_operations(std::move(operations));
  return Ok();
}

Status SetMember(std::string_view name, const element& value, const MaskedJson& json,
                 WantedTransaction& wanted) {
  if (name == "participants") return SetParticipants(value, json, wanted.record);
  if (name == "operations") return SetOperations(value, json, wanted.record);
  if (name == "vote_within_ms") {
    std::uint64_t ms = 0;
    const auto most =
        std::chrono::duration_cast<std::chrono::milliseconds>(node::CommitLimits::kVoteWithinMax);
    if (value.get(ms) != simdjson::SUCCESS || ms > static_cast<std::uint64_t>(most.count())) {
      return Bad(fmt::format("'vote_within_ms' must be a number up to {}.", most.count()));
    }
    wanted.vote_within = std::chrono::milliseconds(ms);
    return Ok();
  }
  if (name == "protocol") {
    std::string_view text;
    const auto protocol =
        value.get(text) == simdjson::SUCCESS ? txn::ParseCommitProtocol(text) : std::nullopt;
    if (!protocol) return Bad("'protocol' must be 2pc, 3pc or paxos.");
    wanted.record.set_protocol(static_cast<std::uint32_t>(*protocol));
    return Ok();
  }
  return Bad(fmt::format("Unknown field '{:.64}' in the transaction.", name));
}

std::string ParticipantJson(const Record& record, const commit::Participant& participant) {
  const auto standing = static_cast<atomic_commit::Standing>(participant.standing());
  std::string json = fmt::format(R"({{"url":{},"state":"{}")", Quote(participant.url()),
                                 atomic_commit::ToText(standing));
  if (!participant.trouble().empty()) {
    json += fmt::format(R"(,"trouble":{})", Quote(participant.trouble()));
  }
  if (node::Contradicts(record, participant)) json += R"(,"contradicts":true)";
  return json + "}";
}

}  // namespace

Result<WantedTransaction> ParseTransaction(std::string_view body) {
  const MaskedJson json(WithCanonicalNames(body, {{"/protocol"}, {"/operations/op"}}));
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (parser.parse(json.text()).get(members) != simdjson::SUCCESS) {
    return Bad("The body must be a JSON object.");
  }
  WantedTransaction wanted;
  wanted.record.set_protocol(static_cast<std::uint32_t>(txn::CommitProtocol::kTwoPhase));
  for (const auto& [name, value] : members) COT_TRY(SetMember(name, value, json, wanted));
  return wanted;
}

std::string TransactionJson(const Record& record, std::string_view coordinator) {
  const auto decision = node::DecisionOf(record);
  std::string json = fmt::format(
      R"({{"id":{},"protocol":"{}","outcome":"{}","ended":{},"begun_ms":{},"coordinator":{})",
      Quote(record.id()), ToText(static_cast<txn::CommitProtocol>(record.protocol())),
      decision ? atomic_commit::ToText(*decision) : "undecided", record.ended_ms() != 0,
      record.begun_ms(), Quote(coordinator));
  if (!record.reason().empty()) json += fmt::format(R"(,"reason":{})", Quote(record.reason()));
  json += R"(,"participants":[)";
  for (const commit::Participant& participant : record.participants()) {
    json += (json.back() == '[' ? "" : ",") + ParticipantJson(record, participant);
  }
  return json + "]}";
}

runtime::Task<Status> RunOperationsOf(node::RangeTransaction& transaction,
                                      const std::string& operations) {
  COT_CO_ASSIGN(const auto parsed, ParseOperations(operations));
  RangeResults results;
  Status done = co_await RunOperations(&transaction, &parsed, &results);
  co_return done;
}

runtime::Task<net::HttpResponse> AdminDoor::Transactions(std::string keyspace, std::string id,
                                                         net::HttpRequest request) {
  if (parts_.commits == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node coordinates no such transactions.");
  }
  node::Commits& commits = *parts_.commits;
  const auto one = [this](const Record& record) {
    return TransactionJson(record, parts_.control->map()->NameOf(NodeId(record.coordinator())));
  };
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (reads && id.empty()) {
    const bool ended = Parameter(request.query, "ended") == "1";
    std::string after(Parameter(request.query, "after").value_or(""));
    const auto listed =
        co_await commits.List(std::move(keyspace), ended, std::move(after), Deadline());
    if (!listed) co_return Refuse(listed.error());
    std::string list;
    for (const Record& record : *listed) list += (list.empty() ? "" : ",") + one(record);
    const bool more = listed->size() == node::CommitLimits::kListedMax;
    co_return JsonReply(fmt::format("{{\"transactions\":[{}],\"more\":{}}}\n", list, more));
  }
  Result<Record> record = Fail(ErrorCode::kInvalidArgument);
  if (reads) {
    record = co_await commits.Find(std::move(keyspace), std::move(id), Deadline());
  } else if (request.method == "DELETE" && !id.empty()) {
    record = co_await commits.GiveUp(std::move(keyspace), std::move(id), Deadline());
  } else if (request.method == "POST") {
    Result<WantedTransaction> wanted = ParseTransaction(request.body);
    if (!wanted) co_return Refuse(wanted.error());
    if (id.empty()) id = fmt::format("{:016x}", node_.world().random().Next());
    wanted->record.set_id(std::move(id));
    record = co_await commits.Begin(std::move(keyspace), std::move(wanted->record),
                                    wanted->vote_within, Deadline());
  } else {
    co_return WrongMethod("GET, POST, DELETE");
  }
  if (!record) co_return Refuse(record.error());
  co_return JsonReply(one(*record) + "\n");
}

}  // namespace coterie::door::admin
