#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "door/admin/call.h"
#include "keyspace/streams.h"
#include "model/kv/erasing_import.h"
#include "node/host/shard_locator.h"
#include "node/kind/stream_admin.h"
#include "service/backup/backups.h"
#include "service/backup/conditional_write.h"
#include "service/backup/restore_marks.h"
#include "service/backup/salvage.h"

namespace coterie::door::admin {
namespace {

constexpr Duration kPatience = 10s;  // of what waits for other nodes

/// "17,18,25". nullopt: not that.
std::optional<std::vector<ShardId>> Shards(std::optional<std::string_view> text) {
  std::vector<ShardId> shards;
  while (text && !text->empty()) {
    const std::size_t comma = text->find(',');
    const auto number = Number(text->substr(0, comma));
    if (!number) return std::nullopt;
    shards.emplace_back(*number);
    text = comma == std::string_view::npos ? std::string_view() : text->substr(comma + 1);
  }
  return shards;
}

std::unexpected<Error> BadQuery() {
  return Fail(ErrorCode::kInvalidArgument, "The query is not one of a backup.");
}

json::Object SalvageMethodJson(const node::SalvageMethod& method) {
  constexpr std::string_view kSources[] = {"none", "one_node", "each_shard", "pages"};
  return {{"source", kSources[static_cast<std::size_t>(method.source)]},
          {"contents", method.contents},
          {"caveat", method.caveat},
          {"has_catalog", method.has_catalog},
          {"catalog_losses", json::ArrayOf(method.catalog_losses)}};
}

AsyncResponse ReadForSalvage(Call* call, std::string_view what) {
  const node::backup::Survivor survivor{*call->parts.shards, call->node.ordered(), call->name(),
                                        call->Now() + kPatience};
  if (what == "replicas") {
    COT_CO_ASSIGN(const auto replicas, co_await node::backup::ListLocalReplicas(survivor));
    json::Array list;
    for (const auto& [shard, status, unapplied_commands] : replicas) {
      list.Add({{"shard", shard.value},
                {"logged", status.self != NodeId()},
                {"applied", status.applied.value},
                {"commit", status.commit.value},
                {"last", status.last.value},
                {"unapplied_commands", unapplied_commands}});
    }
    COT_CO_ASSIGN(const node::SalvageMethod method,
                  call->state.backups->DescribeSalvage(call->name()));
    co_return JsonReply({{"replicas", list}, {"method", SalvageMethodJson(method)}});
  }
  const auto shard = call->QueryNumber("shard");
  const auto stripe = call->QueryNumber("stripe");
  node::backup::SalvagePageRequest request{.body = std::move(call->request.body)};
  if (what == "range" && shard) {
    request.shard = ShardId(*shard);
  } else if (what == "chunk" && stripe) {
    request.chunk = call->QueryText("chunk");
    request.stripe = stripe;
  } else {
    co_return BadQuery();
  }
  Result<std::string> bytes = co_await call->state.backups->ReadSalvagePage(
      call->name(), std::move(request), survivor.deadline);
  if (!bytes) co_return std::unexpected(std::move(bytes.error()));
  co_return net::HttpResponse{.content_type = "application/octet-stream",
                              .body = std::move(*bytes)};
}

runtime::Task<Status> AwaitSwappedMap(node::Control* control, std::uint64_t version,
                                      Instant deadline) {
  while (control->map()->version < version) {
    const bool changed = co_await control->changed().WaitUntil(deadline);
    if (!changed) co_return Fail(ErrorCode::kTimedOut, "the cluster map is behind");
  }
  co_return Ok();
}

/// Responds once every reactor of this node serves the keyspace that has the name now.
AsyncResponse CatchUpWithSwap(Call* call, Instant deadline) {
  COT_CO_TRY(co_await call->parts.control->Newest(deadline));
  const placement::ClusterMapPtr map = call->parts.control->map();
  const node::ShardLocator* const locator = call->parts.directory->locator();
  for (std::size_t i = 1; locator != nullptr && i < locator->count(); ++i) {
    const auto await = [version = map->version, deadline](const node::Reactor& there) {
      return AwaitSwappedMap(there.control, version, deadline);
    };
    COT_CO_TRY(co_await locator->Ask<void>(i, deadline, await));
  }
  const placement::Keyspace* const found = map->Find(call->name());
  if (found != nullptr && keyspace::HoldsStreams(found->promise) && call->parts.streams != nullptr)
    COT_CO_TRY(co_await call->parts.streams->stream_places()->CatchUpReactors(deadline));
  co_return JsonReply({{"map_version", map->version}});
}

/// Sets the hold that the query names, or releases it with `from=0`, and lists the keyspace's
/// holds.
AsyncResponse ServeHistoryHolds(Call* call) {
  const Instant deadline = call->Now() + kPatience;
  if (call->Query("hold")) {
    constexpr std::uint64_t kLeaseMaxS = node::HistoryHolds::kLeaseMax.count();
    const auto from = call->QueryNumber("from");
    node::HistoryHold hold{.keyspace = call->name(), .name = call->QueryText("hold")};
    const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
    if (!from || hold.name.empty() || !std::ranges::all_of(hold.name, is_visible))
      co_return BadQuery();
    hold.from = *from;
    const std::chrono::seconds lease(
        std::min(call->QueryNumber("lease_s").value_or(kLeaseMaxS), kLeaseMaxS));
    node::HistoryHolds& holds = call->state.backups->holds();
    auto change = *from == 0 ? holds.Release(hold, deadline) : holds.Set(hold, lease, deadline);
    COT_CO_TRY(co_await std::move(change));
  }
  if (call->parts.directory->map()->Find(call->name()) == nullptr)
    co_return Fail(ErrorCode::kNoKeyspace, call->name());
  json::Array list;
  for (const auto& hold : node::HistoryHoldsOf(*call->node.operators().policy(), call->name()))
    list.Add({{"name", hold.name}, {"from", hold.from}, {"expires_ms", hold.expires_ms}});
  co_return JsonReply({{"holds", list}});
}

std::optional<kv::ErasureStep> ParseErasureStep(std::string_view name) {
  if (name == "freeze") return kv::ErasureStep::kFreeze;
  if (name == "erase") return kv::ErasureStep::kErase;
  if (name == "thaw") return kv::ErasureStep::kThaw;
  return std::nullopt;
}

/// Keeps a block from a keyspace that has taken the name of the one with that shard.
runtime::Task<Status> CheckNotReplaced(Call* call, ShardId shard) {
  const auto has_name = [call, shard] {
    const placement::ClusterMapPtr map = call->parts.control->map();
    const placement::Keyspace* const home = map->KeyspaceOf(shard);
    return home != nullptr && home->promise.name == call->name();
  };
  if (!has_name()) COT_CO_TRY(co_await call->parts.control->Newest(call->Now() + kPatience));
  if (has_name()) co_return Ok();
  co_return Fail(ErrorCode::kBeingRestored,
                 fmt::format("'{}' was replaced or dropped during this restore.", call->name()));
}

/// What a restore sends besides its blocks.
AsyncResponse RunRestoreStep(Call* call, std::string step) {
  const Instant deadline = call->Now() + kPatience;
  node::RestoreMarks& marks = *call->state.restore_marks;
  if (step == "begin" || step == "end") {
    auto change =
        step == "begin" ? marks.Set(call->name(), deadline) : marks.Remove(call->name(), deadline);
    COT_CO_TRY(co_await std::move(change));
    co_return JsonReply({{"paused", step == "begin"}});
  }
  if (step == "claim" || step == "drain") {
    const auto attempt = call->QueryNumber("attempt");
    if (!attempt) co_return BadQuery();
    auto work = step == "claim" ? marks.Claim(call->name(), *attempt, deadline)
                                : marks.Drain(call->name(), deadline);
    COT_CO_TRY(co_await std::move(work));
    co_return JsonReply({{"step", step}});
  }
  if (step == "catch_up") co_return co_await CatchUpWithSwap(call, deadline);
  if (step == "check") {
    COT_CO_TRY(co_await call->parts.directory->control().Newest(deadline));
    co_return net::HttpResponse{.body = "ok\n"};
  }
  auto write = node::backup::DecodeConditionalWrite(call->request.body);
  if (step != "write" || !write) co_return BadQuery();
  COT_CO_ASSIGN(const bool applied,
                co_await node::backup::ApplyConditionalWrite(call->parts.directory, call->name(),
                                                             std::move(*write), deadline));
  co_return JsonReply({{"applied", applied}});
}

}  // namespace

AsyncResponse BackUpKeyspace(Call* call) {
  if (const auto what = call->Query("salvage")) co_return co_await ReadForSalvage(call, *what);
  if (call->Query("hold") || call->Query("holds")) co_return co_await ServeHistoryHolds(call);
  node::Backups& backups = *call->state.backups;
  if (const auto cut = call->QueryNumber("cut")) {
    if (call->Query("end")) {
      backups.End(*cut);
      if (const auto age_s = call->QueryNumber("completed_age_s"))
        backups.RecordCompleted(call->name(), *age_s);
      co_return net::HttpResponse{.body = "ok\n"};
    }
    const auto number = call->QueryNumber("block");
    if (!number) co_return BadQuery();
    COT_CO_ASSIGN(auto block, co_await backups.Block(*cut, *number));
    co_return net::HttpResponse{.content_type = "application/octet-stream",
                                .body = std::move(block)};
  }
  auto shards = Shards(call->Query("shards"));
  const auto revision = call->QueryNumber("revision");
  const auto since = call->QueryNumber("since");
  if (!shards || call->Query("since").has_value() != since.has_value()) co_return BadQuery();
  auto filter = node::backup::DecodeFilter(
      call->Query("filter") ? std::string_view(call->request.body) : std::string_view());
  if (!filter) co_return BadQuery();
  node::Backups::What what{.keyspace = call->name(),
                           .shards = std::move(*shards),
                           .revision = static_cast<std::int64_t>(revision.value_or(0)),
                           .since = since,
                           .alone = call->Query("alone").has_value(),
                           .prefix = std::string(call->Query("prefix").value_or("")),
                           .skip_unreadable = call->Query("skip_unreadable").has_value(),
                           .filter = std::move(*filter),
                           .importing = call->Query("importing").has_value(),
                           .resumable = call->Query("resumable").has_value(),
                           .digest_only = call->Query("digest_only").has_value()};
  if (call->Query("cursor")) what.cursor = std::move(call->request.body);
  COT_CO_ASSIGN(const auto begun, co_await backups.Begin(std::move(what), call->Now() + kPatience));
  co_return JsonReply({{"cut", fmt::to_string(begun.cut)},
                       {"moment", begun.moment},
                       {"revision", begun.revision},
                       {"at_ms", begun.at_ms},
                       {"redis_model", begun.redis_model},
                       {"identity", begun.identity},
                       {"token", begun.token},
                       {"since", since.value_or(0)}});
}

AsyncResponse RestoreKeyspace(Call* call) {
  if (const auto step = call->Query("step"))
    co_return co_await RunRestoreStep(call, std::string(*step));
  const auto backup = call->QueryNumber(call->Query("import") ? "import" : "backup");
  const auto revision = call->QueryNumber("revision");
  auto shards = Shards(call->Query("shards"));
  if (!backup || *backup == 0 || !shards) co_return BadQuery();
  const auto erasure = ParseErasureStep(call->Query("erasure").value_or(""));
  if (call->Query("erasure") && (!erasure || call->name() != "main")) co_return BadQuery();
  if (const auto shard = call->QueryNumber("into"))
    COT_CO_TRY(co_await CheckNotReplaced(call, ShardId(*shard)));
  node::RestoreMarks::Admission admission;
  if (const auto attempt = call->QueryNumber("attempt")) {
    COT_CO_ASSIGN(admission, co_await call->state.restore_marks->Admit(call->name(), *attempt,
                                                                       call->Now() + kPatience));
  }
  node::Backups::Part part{.keyspace = call->name(),
                           .backup = *backup,
                           .revision = static_cast<std::int64_t>(revision.value_or(0)),
                           .last = call->Query("last").has_value(),
                           .shards = std::move(*shards),
                           .prefix = std::string(call->Query("prefix").value_or("")),
                           .redis_model = call->Query("model") == "redis",
                           .erasure = erasure};
  COT_CO_TRY(co_await call->state.backups->Restore(std::move(part), std::move(call->request.body),
                                                   call->Now() + kPatience));
  co_return net::HttpResponse{.body = "ok\n"};
}

}  // namespace coterie::door::admin
