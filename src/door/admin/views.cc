// Views as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "access/revoke.h"
#include "base/text.h"
#include "door/admin/call.h"
#include "door/admin/pending_effects.h"
#include "net/grpc_wire.h"
#include "node/control/apply_alter.h"
#include "service/views/building.h"
#include "service/views/live_views.h"
#include "service/views/rows.h"
#include "session/token.h"
#include "sql/views/define.h"
#include "sql/views/live.h"
#include "sql/views/outbox_log.h"

namespace coterie::door::admin {

using runtime::Task;

namespace {

constexpr std::uint64_t kWaitUsualMs = 500;
constexpr std::uint64_t kViewWaitMaxMs = 30'000;

struct WantedView {
  std::string name;
  std::vector<std::string> from;
  std::string select;
  view::Definition::Mode mode = view::Definition::ASYNC;
};

/// By view::Definition::Mode.
constexpr std::string_view kModes[] = {"async", "live", "outbox"};

Result<view::Definition::Mode> ModeOf(std::string_view word) {
  const auto* const found = std::ranges::find(kModes, word);
  if (found != std::end(kModes)) return static_cast<view::Definition::Mode>(found - kModes);
  return Fail(
      ErrorCode::kInvalidArgument,
      "A view is async, live or an outbox. One that is changed by the transactions of its "
      "table is made in their database: CREATE MATERIALIZED VIEW name WITH (inline) AS ...");
}

Result<WantedView> Parse(std::string_view json) {
  const auto bad = [](std::string_view what) {
    return Fail(ErrorCode::kInvalidArgument, std::string(what));
  };
  WantedView out;
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (json.empty()) return out;
  if (parser.parse(json.data(), json.size()).get(members) != simdjson::SUCCESS) {
    return bad("The body must be a JSON object.");
  }
  for (const auto& [name, value] : members) {
    std::string_view text;
    simdjson::dom::array list;
    const bool is_text = value.get(text) == simdjson::SUCCESS;
    if (name == "name" && is_text) {
      out.name = text;
    } else if (name == "select" && is_text) {
      out.select = text;
    } else if (name == "mode" && is_text) {
      COT_ASSIGN(out.mode, ModeOf(text));
    } else if (name == "from" && value.get(list) == simdjson::SUCCESS) {
      for (const simdjson::dom::element one : list) {
        if (one.get(text) != simdjson::SUCCESS) return bad("'from' is a list of names.");
        out.from.emplace_back(text);
      }
    } else {
      return bad("A view has 'name', 'from', 'select' and 'mode'.");
    }
  }
  return out;
}

Result<node::ViewNeed> NeedIn(std::string_view after, std::uint64_t cluster) {
  if (after == "now") return node::ViewNeed{.newest = true};
  if (const auto number = Number(after)) return node::ViewNeed{.at = *number};
  COT_ASSIGN(session::Seen seen, session::ReadToken(after, cluster));
  return node::ViewNeed{.seen = std::move(seen)};
}

node::ViewHost ViewsOf(const Call& call) {
  return {&call.node.world(), call.parts.directory, call.parts.feeds,
          call.parts.events,  call.parts.streams,   call.parts.queues};
}

node::ViewControl ControlOf(const Call& call) {
  return {ViewsOf(call), call.parts.control, &call.node.operators()};
}

/// A live view has no keyspace, so `keyspace` is empty.
json::Object DefinitionJson(const view::Definition& definition, const std::string& keyspace,
                            const json::Array& sources, const std::string& stopped = "") {
  const bool built = keyspace.empty() || keyspace == definition.name();
  const auto mode = static_cast<std::size_t>(definition.mode());
  return {{"name", definition.name()},
          {"keyspace", json::OrNull(keyspace)},
          {"mode", mode < std::size(kModes) ? kModes[mode] : "unknown"},
          {"state", built ? "built" : "building"},
          {"select", definition.select()},
          {"from", sources},
          {"stopped", json::OrNull(stopped)}};
}

json::Object LiveJson(const view::Definition& definition) {
  json::Array sources;
  for (const std::string& one : definition.from()) sources.Add({{"keyspace", one}, {"behind", 0}});
  return DefinitionJson(definition, "", sources);
}

Task<json::Object> ViewJson(Call* call, const node::ViewState* view, std::string keyspace) {
  const node::ViewHost host = ViewsOf(*call);
  const view::Definition& definition = view->definition;
  json::Array sources;
  for (std::size_t i = 0; i < view->progress.size(); ++i) {
    const view::Progress& one = view->progress[i];
    const auto lag = co_await node::LackOf(host, view, i);
    json::Object source{{"keyspace", definition.from(static_cast<int>(i))},
                        {"at", one.at()},
                        {"behind", lag ? json::Value(lag->count) : json::Value()}};
    if (lag) source.Add("unit", lag->unit);
    // The failure quotes a row of the sources, which a reader of the view may have no right to.
    const bool of_table = definition.rows() == view::Definition::TABLE;
    const bool quotes = std::ranges::all_of(definition.from(), [&](const std::string& from) {
      return call->MayQuote(from) && (!of_table || call->BypassesPolicies(from));
    });
    const std::string failure = one.failed() == 0 || quotes
                                    ? one.failure()
                                    : "(needs permission to read all rows of the view's sources)";
    sources.Add(source.Add({{"changes", one.changes()},
                            {"failed", one.failed()},
                            {"failure", json::OrNull(failure)}}));
  }
  const Result<std::string> stopped = co_await sql::WhyViewStopped(host, definition);
  co_return DefinitionJson(definition, keyspace, sources, stopped.value_or(""));
}

/// Skips the keyspaces that hold no view.
Task<Result<json::Array>> StoredViewsJson(Call* call, std::vector<std::string> keyspaces) {
  json::Array list;
  for (std::string& keyspace : keyspaces) {
    const auto view = co_await node::FindView(ViewsOf(*call), keyspace, call->deadline);
    if (!view && view.error().code == ErrorCode::kNoView) continue;
    if (!view) co_return std::unexpected(view.error());
    const json::Object one = co_await ViewJson(call, &*view, std::move(keyspace));
    list.Add(one);
  }
  co_return list;
}

/// nullopt: no live view has that name.
Task<Result<std::optional<view::Definition>>> FindLive(Call* call, std::string name) {
  if (name.empty() ||
      std::ranges::count(node::ViewKeyspaces(*call->node.operators().policy()), name) > 0) {
    co_return std::nullopt;
  }
  COT_CO_ASSIGN(auto found, co_await node::FindLiveViews(ViewsOf(*call), name, call->deadline));
  co_return found.empty() ? std::nullopt : std::optional(std::move(found.front()));
}

AsyncResponse BuildView(Call* call, WantedView wanted) {
  COT_CO_ASSIGN(view::Definition defined,
                co_await sql::DefineView(ViewsOf(*call), wanted.name, std::move(wanted.from),
                                         std::move(wanted.select), wanted.mode));
  const auto begin = wanted.mode == view::Definition::LIVE ? node::PutLiveView : node::BeginView;
  COT_CO_TRY(co_await begin(ControlOf(*call), std::move(defined), call->deadline));
  co_return JsonReply({{"building", wanted.name}});
}

/// An outbox hands its relay one step at a time, so further rows may wait in its table. They get
/// their chance, but only the relay's backlog can refuse the drop.
Task<void> AwaitOutboxRows(Call* call, view::Definition outbox, Instant until) {
  if (!DropAwaitsEffects(*call, outbox.name()) || !DropAwaitsEffects(*call, outbox.from(0)))
    co_return;
  const Instant began = call->Now();
  const Result<std::string> stopped = co_await sql::WhyViewStopped(ViewsOf(*call), outbox);
  if (stopped && stopped->empty())
    std::ignore = co_await node::AwaitView(ViewsOf(*call), outbox.name(), {.newest = true}, until);
  call->deadline += call->Now() - began;
}

/// An outbox's table stops logging after the drop, since a worker would turn that on again.
Task<Status> DropStoredView(Call* call) {
  const std::vector<std::string> keyspaces = {call->name(), node::BuildingNameOf(call->name())};
  std::vector<std::string> databases;
  const Instant until = call->Now() + kDropDeliveryTimeout;
  for (const std::string& keyspace : keyspaces) {
    // A view that cannot be read can still be dropped.
    const Instant deadline = call->Now() + ((call->deadline - call->Now()) / 4);
    const auto found = co_await node::FindView(ViewsOf(*call), keyspace, deadline);
    if (!found || found->definition.mode() != view::Definition::OUTBOX) continue;
    if (sql::IsTableOutbox(found->definition)) {
      databases.push_back(found->definition.from(0));
      if (keyspace == call->name()) co_await AwaitOutboxRows(call, found->definition, until);
    }
    COT_CO_TRY(co_await AwaitEffectsBeforeDrop(call, keyspace, until));
  }
  COT_CO_TRY(co_await node::DropView(ControlOf(*call), call->name(), call->deadline));
  for (const std::string& database : databases)
    COT_CO_TRY(co_await sql::StopInsertLog(ViewsOf(*call), database, call->name()));
  co_return Ok();
}

/// A live view has no keyspace whose drop would revoke the grants on its name.
Task<Status> RevokeGrantsOnLive(Call* call) {
  const placement::ClusterMapPtr map = call->parts.directory->map();
  if (map->Find(call->name()) != nullptr || call->parts.access == nullptr) co_return Ok();
  const auto revoke = [call](access::Users& users) {
    access::RemoveGrantsOn(users, call->name());
    return access::Refusal::kNone;
  };
  COT_CO_TRY(co_await call->parts.access->Change(revoke, call->deadline, call->author()));
  co_return Ok();
}

/// Waits until the view has reached the query's `after`, and extends the deadline by that time.
Task<Status> AwaitProgress(Call* call) {
  const auto after = call->Query("after");
  if (!after) co_return Ok();
  const node::ViewHost views = ViewsOf(*call);
  COT_CO_ASSIGN(node::ViewNeed need, NeedIn(*after, call->node.cluster_id()));
  const Instant began = call->Now();
  const Instant until = began + call->QueryMs("wait_ms", kWaitUsualMs, kViewWaitMaxMs);
  Status there = co_await node::AwaitView(views, call->name(), std::move(need), until);
  call->deadline += call->Now() - began;
  if (there || there.error().code != ErrorCode::kViewBehind) co_return there;
  auto view = co_await node::FindView(views, call->name(), call->deadline);
  if (!view) co_return there;
  const Result<std::string> why = co_await sql::WhyViewStopped(views, std::move(view->definition));
  if (why && !why->empty()) there.error().message += fmt::format(" It has stopped: {}.", *why);
  co_return there;
}

/// The row alone, or with the view's state if the query has `lag`.
net::HttpResponse RowReply(const Call& call, const std::optional<std::string>& row,
                           const json::Object& view) {
  const json::Value value = json::Value::Raw(row.value_or(""));
  if (call.Query("lag")) return JsonReply({{"row", value}, {"view", view}});
  return {.content_type = std::string(kJsonType), .body = value.text() + "\n"};
}

}  // namespace

AsyncResponse ListViews(Call* call) {
  COT_CO_ASSIGN(json::Array all, co_await StoredViewsJson(
                                     call, node::ViewKeyspaces(*call->node.operators().policy())));
  COT_CO_ASSIGN(const auto live, co_await node::FindLiveViews(ViewsOf(*call), "", call->deadline));
  for (const view::Definition& one : live) all.Add(LiveJson(one));
  co_return JsonReply({{"views", all}});
}

AsyncResponse CreateView(Call* call) {
  COT_CO_ASSIGN(WantedView wanted, Parse(call->request.body));
  COT_CO_ASSIGN(const auto live, co_await FindLive(call, wanted.name));
  if (live || call->parts.directory->map()->Find(wanted.name) != nullptr) {
    co_return Fail(ErrorCode::kKeyspaceExists, std::move(wanted.name));
  }
  co_return co_await BuildView(call, std::move(wanted));
}

// This also resumes a view that was restored.
AsyncResponse RebuildView(Call* call) {
  COT_CO_ASSIGN(WantedView wanted, Parse(call->request.body));
  COT_CO_ASSIGN(std::optional<view::Definition> before, co_await FindLive(call, call->name()));
  if (!before) {
    COT_CO_ASSIGN(before,
                  co_await node::PrepareRebuild(ControlOf(*call), call->name(), call->deadline));
  }
  if (wanted.select.empty()) wanted.select = before->select();
  if (wanted.from.empty()) wanted.from = {before->from().begin(), before->from().end()};
  wanted.name = call->name();
  wanted.mode = before->mode();
  co_return co_await BuildView(call, std::move(wanted));
}

AsyncResponse DropView(Call* call) {
  COT_CO_ASSIGN(const auto live, co_await FindLive(call, call->name()));
  if (live) {
    COT_CO_TRY(co_await RevokeGrantsOnLive(call));
    COT_CO_TRY(co_await node::DropLiveView(ViewsOf(*call), call->name(), call->deadline));
  } else {
    COT_CO_TRY(co_await DropStoredView(call));
  }
  co_return JsonReply({{"dropped", call->name()}});
}

// The view, and the one that is being built to replace it.
AsyncResponse GetView(Call* call) {
  COT_CO_ASSIGN(const auto live, co_await FindLive(call, call->name()));
  if (live) co_return JsonReply({{"views", json::Array().Add(LiveJson(*live))}});
  COT_CO_TRY(co_await AwaitProgress(call));
  std::vector<std::string> keyspaces = {call->name(), node::BuildingNameOf(call->name())};
  COT_CO_ASSIGN(const json::Array all, co_await StoredViewsJson(call, std::move(keyspaces)));
  if (all.empty()) co_return Fail(ErrorCode::kNoView, call->name());
  co_return JsonReply({{"views", all}});
}

AsyncResponse GetViewRow(Call* call) {
  const node::ViewHost views = ViewsOf(*call);
  const std::string& name = call->name();
  const std::string key = text::PercentDecode(call->arguments[1], false);
  COT_CO_ASSIGN(std::optional<view::Definition> computed, co_await FindLive(call, name));
  if (!computed) {
    const Status there = co_await AwaitProgress(call);
    const bool behind = !there && there.error().code == ErrorCode::kViewBehind;
    if (!behind || call->Query("else") != "source") COT_CO_TRY(there);
    COT_CO_ASSIGN(node::ViewState view, co_await node::FindView(views, name, call->deadline));
    if (there) {
      COT_CO_ASSIGN(const auto reader, views.directory->ranges()->Begin(name, {}, call->deadline));
      COT_CO_ASSIGN(const auto row, co_await reader->Get(node::view_rows::PlaceOfKey(key)));
      json::Object state;
      if (call->Query("lag")) state = co_await ViewJson(call, &view, name);
      co_return RowReply(*call, row, state);
    }
    computed = std::move(view.definition);
  }
  auto read = sql::ComputeRow(views, *computed, key, call->deadline);
  COT_CO_ASSIGN(const auto row,
                co_await call->state.live_reads->InTurn(std::move(read), call->deadline));
  co_return RowReply(*call, row, LiveJson(*computed));
}

}  // namespace coterie::door::admin
