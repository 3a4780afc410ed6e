// Transactions with participants outside of the cluster (docs/use/transactions.md).
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/masked_json.h"
#include "door/admin/call.h"
#include "door/admin/canonical_names.h"
#include "service/commit/commits.h"
#include "service/commit/operations.h"

namespace coterie::door::admin {
namespace {

using commit::Record;
using node::RangeOperation;
using simdjson::dom::element;

struct WantedTransaction {
  Record record;  ///< without an id
  Duration vote_within = std::chrono::seconds(5);
};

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
      json::Object{{"operations", json::Value::Raw(json.Restore(simdjson::minify(value)))}}.text();
  COT_ASSIGN(const auto parsed, node::ParseOperations(operations));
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

json::Object TransactionJson(const Call& call, const Record& record) {
  const auto decision = node::DecisionOf(record);
  json::Object out{
      {"id", record.id()},
      {"protocol", ToText(static_cast<txn::CommitProtocol>(record.protocol()))},
      {"outcome", decision ? atomic_commit::ToText(*decision) : "undecided"},
      {"ended", record.ended_ms() != 0},
      {"begun_ms", record.begun_ms()},
      {"coordinator", call.parts.control->map()->NameOf(NodeId(record.coordinator()))}};
  if (!record.reason().empty()) out.Add("reason", record.reason());
  json::Array participants;
  for (const commit::Participant& participant : record.participants()) {
    const auto standing = static_cast<atomic_commit::Standing>(participant.standing());
    json::Object one{{"url", participant.url()}, {"state", atomic_commit::ToText(standing)}};
    if (!participant.trouble().empty()) one.Add("trouble", participant.trouble());
    if (node::Contradicts(record, participant)) one.Add("contradicts", true);
    participants.Add(one);
  }
  return out.Add("participants", participants);
}

}  // namespace

AsyncResponse ListTransactions(Call* call) {
  const bool ended = call->Query("ended") == "1";
  std::string after(call->Query("after").value_or(""));
  COT_CO_ASSIGN(const auto records, co_await call->parts.commits->List(
                                        call->name(), ended, std::move(after), call->deadline));
  json::Array list;
  for (const Record& record : records) list.Add(TransactionJson(*call, record));
  co_return JsonReply(
      {{"transactions", list}, {"more", records.size() == node::CommitLimits::kListedMax}});
}

AsyncResponse GetTransaction(Call* call) {
  COT_CO_ASSIGN(const Record record, co_await call->parts.commits->Find(
                                         call->name(), call->arguments[1], call->deadline));
  co_return JsonReply(TransactionJson(*call, record));
}

AsyncResponse AbandonTransaction(Call* call) {
  COT_CO_ASSIGN(const Record record, co_await call->parts.commits->GiveUp(
                                         call->name(), call->arguments[1], call->deadline));
  co_return JsonReply(TransactionJson(*call, record));
}

AsyncResponse BeginTransaction(Call* call) {
  COT_CO_ASSIGN(WantedTransaction wanted, ParseTransaction(call->request.body));
  const bool named = call->arguments.size() > 1;
  wanted.record.set_id(named ? call->arguments[1]
                             : fmt::format("{:016x}", call->node.world().random().Next()));
  COT_CO_ASSIGN(const Record record,
                co_await call->parts.commits->Begin(call->name(), std::move(wanted.record),
                                                    wanted.vote_within, call->deadline));
  co_return JsonReply(TransactionJson(*call, record));
}

}  // namespace coterie::door::admin
