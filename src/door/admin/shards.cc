// The shards of a keyspace that is partitioned by range.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "base/text.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/placement_json.h"
#include "door/admin/shard_tables.h"
#include "keyspace/placement_rules.h"
#include "node/kind/ranges.h"
#include "placement/range_steps.h"

namespace coterie::door::admin {

namespace {

/// Every route here responds with the shards as they are afterwards.
Result<net::HttpResponse> HeatReply(const Call& call, const node::Ranges::Heat& heat,
                                    const TablesByShard& tables = {}) {
  const placement::ClusterMapPtr map = call.parts.control->map();
  const placement::Keyspace* const keyspace = map->Find(call.name());
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, call.name());
  const Borders borders = call.BordersOf(call.name());
  json::Array shards;
  for (std::size_t n = 0; n < keyspace->shards.size(); ++n) {
    const placement::Shard& shard = keyspace->shards[n];
    const std::string end = n + 1 < keyspace->shards.size() ? keyspace->shards[n + 1].begin : "";
    json::Object one{{"id", shard.id.value}};
    if (borders == Borders::kShown) one.Add({{"begin", shard.begin}, {"end", end}});
    if (const auto found = heat.loads.find(shard.id); found != heat.loads.end()) {
      const txn::ShardLoad& load = found->second;
      one.Add({{"leader", map->NameOf(NodeId(load.leader()))},
               {"bytes", load.bytes()},
               {"requests", json::Value::Fixed(load.requests(), 1)},
               {"writes", json::Value::Fixed(load.writes(), 1)},
               {"tail", load.tail()}});
    }
    if (const auto found = tables.find(shard.id); found != tables.end()) {
      one.Add(
          {{"tables", json::ArrayOf(found->second.names)}, {"table_count", found->second.count}});
    }
    shards.Add(one);
  }
  const json::Object limits{{"split_bytes", heat.limits.split_bytes},
                            {"split_requests", heat.limits.split_requests},
                            {"merge", heat.limits.merge}};
  return JsonReply({{"keyspace", call.name()},
                    {"limits", limits},
                    {"moving", std::ranges::count_if(keyspace->shards, placement::Moves)},
                    {"shards", shards},
                    {"spans", PlacedSpansJson(keyspace->shards, borders)}});
}

template <class Number>
Status TakeNumber(std::string_view name, const std::string& text, Number& out) {
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), out);
  if (parsed.ec == std::errc() && parsed.ptr == text.data() + text.size()) return Ok();
  return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' must be a whole number.", name));
}

/// What the body says, over what is so now.
Result<node::RangeLimits> LimitsIn(std::string_view body, node::RangeLimits limits) {
  COT_ASSIGN(const auto parts, ParseTexts(body));
  for (const auto& [name, value] : parts) {
    if (name == "split_bytes") {
      COT_TRY(TakeNumber(name, value, limits.split_bytes));
    } else if (name == "split_requests") {
      COT_TRY(TakeNumber(name, value, limits.split_requests));
    } else if (name == "merge" && (value == "yes" || value == "no")) {
      limits.merge = value == "yes";
    } else {
      return Fail(ErrorCode::kInvalidArgument,
                  "Limits are split_bytes, split_requests, and merge, which is yes or no.");
    }
  }
  return limits;
}

AsyncResponse ChangeBorder(Call* call, bool merge) {
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  COT_CO_ASSIGN(const auto parts, ParseTexts(call->request.body));
  const auto at = parts.find("at");
  if (at == parts.end() || parts.size() != 1) {
    co_return Fail(ErrorCode::kInvalidArgument, "'at' is the key, and nothing else is taken.");
  }
  COT_CO_TRY(co_await ranges->ChangeBorder(call->name(), at->second, merge, call->deadline));
  co_return co_await GetHeat(call);
}

struct PlacedSpan {
  txn::Span span;
  keyspace::Placement placement;
};

Result<PlacedSpan> PlacedSpanIn(std::string_view body) {
  COT_ASSIGN(const auto parts, ParseTexts(body));
  PlacedSpan wanted;
  for (const auto& [name, value] : parts) {
    if (name == "begin_hex") {
      wanted.span.set_begin(text::HexDecode(value).value_or(""));
    } else if (name == "end_hex") {
      wanted.span.set_end(text::HexDecode(value).value_or(""));
    } else if (name == "confine_to") {
      COT_TRY(keyspace::SetConfinedTo(wanted.placement, value));
    } else if (name == "leaders_in") {
      COT_TRY(keyspace::SetLeadersIn(wanted.placement, value));
    } else if (name == "non_voters") {
      COT_TRY(keyspace::SetNonVoters(wanted.placement, value));
    } else {
      return Fail(ErrorCode::kInvalidArgument,
                  "The members are begin_hex, end_hex, confine_to, leaders_in and non_voters.");
    }
  }
  if (wanted.span.begin().empty() || wanted.span.end() <= wanted.span.begin()) {
    return Fail(ErrorCode::kInvalidArgument,
                "A span needs a first key and a greater end key. In hexadecimal, each byte is two "
                "digits.");
  }
  return wanted;
}

}  // namespace

AsyncResponse PlaceShards(Call* call) {
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  COT_CO_ASSIGN(PlacedSpan wanted, PlacedSpanIn(call->request.body));
  std::vector<txn::Span> spans(1, wanted.span);
  COT_CO_TRY(co_await ranges->PlaceSpans(call->name(), std::move(spans),
                                         std::move(wanted.placement), call->deadline));
  const placement::ClusterMapPtr map = call->parts.control->map();
  const placement::Keyspace* const keyspace = map->Find(call->name());
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, call->name());
  json::Object out{{"keyspace", call->name()}};
  out.Add("spans", PlacedSpansJson(keyspace->shards, call->BordersOf(call->name())));
  co_return JsonReply(out);
}

AsyncResponse GetHeat(Call* call) {
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  COT_CO_ASSIGN(const auto heat, co_await ranges->HeatOf(call->name(), call->deadline));
  TablesByShard tables;
  // The routes that change shards end here too, and need no permission to read.
  if (call->request.method == "GET" && call->Query("tables") == "1")
    tables = co_await FindShardTables(call);
  co_return HeatReply(*call, heat, tables);
}

AsyncResponse SplitShard(Call* call) { return ChangeBorder(call, /*merge=*/false); }
AsyncResponse MergeShards(Call* call) { return ChangeBorder(call, /*merge=*/true); }

AsyncResponse ScatterShards(Call* call) {
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  COT_CO_TRY(co_await ranges->Scatter(call->name(), call->deadline));
  co_return co_await GetHeat(call);
}

AsyncResponse SetShardLimits(Call* call) {
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  COT_CO_ASSIGN(auto heat, co_await ranges->HeatOf(call->name(), call->deadline));
  COT_CO_ASSIGN(heat.limits, LimitsIn(call->request.body, heat.limits));
  COT_CO_TRY(co_await ranges->SetLimits(call->name(), heat.limits, call->deadline));
  co_return HeatReply(*call, heat);
}

}  // namespace coterie::door::admin
