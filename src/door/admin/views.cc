// Views as JSON.
#include "door/admin/views.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "access/revoke.h"
#include "base/feed_errors.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "net/grpc_wire.h"
#include "node/control/apply_alter.h"
#include "node/views/live_views.h"
#include "node/views/rows.h"
#include "session/token.h"
#include "sql/views/define.h"
#include "sql/views/live.h"

namespace coterie::door::admin {

using runtime::Task;

namespace {

constexpr std::uint64_t kWaitUsualMs = 500;
constexpr std::uint64_t kWaitMaxMs = 30'000;

struct Wanted {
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

Result<Wanted> Parse(std::string_view json) {
  const auto bad = [](std::string_view what) {
    return Fail(ErrorCode::kInvalidArgument, std::string(what));
  };
  Wanted out;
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

/// `keyspace` "": it is live, and has none.
std::string JsonOf(const view::Definition& definition, const std::string& keyspace,
                   std::string_view sources, const std::string& stopped = "") {
  const bool built = keyspace.empty() || keyspace == definition.name();
  const auto mode = static_cast<std::size_t>(definition.mode());
  return fmt::format(
      R"({{"name":{},"keyspace":{},"mode":"{}","state":"{}","select":{},"from":[{}],)"
      R"("stopped":{}}})",
      Quote(definition.name()), keyspace.empty() ? "null" : Quote(keyspace),
      mode < std::size(kModes) ? kModes[mode] : "unknown", built ? "built" : "building",
      Quote(definition.select()), sources, stopped.empty() ? "null" : Quote(stopped));
}

std::string LiveJson(const view::Definition& definition) {
  std::string sources;
  for (const std::string& one : definition.from()) {
    sources +=
        fmt::format(R"({}{{"keyspace":{},"behind":0}})", sources.empty() ? "" : ",", Quote(one));
  }
  return JsonOf(definition, "", sources);
}

Task<std::string> ViewJson(node::ViewHost host, const node::ViewState* view, std::string keyspace) {
  const view::Definition& definition = view->definition;
  std::string sources;
  for (std::size_t i = 0; i < view->progress.size(); ++i) {
    const view::Progress& one = view->progress[i];
    const auto lack = co_await node::LackOf(host, view, i);
    const std::string behind =
        lack ? fmt::format(R"({},"unit":"{}")", lack->count, lack->unit) : "null";
    sources += fmt::format(
        R"({}{{"keyspace":{},"at":{},"behind":{},"changes":{},"failed":{},"failure":{}}})",
        sources.empty() ? "" : ",", Quote(definition.from(static_cast<int>(i))), one.at(), behind,
        one.changes(), one.failed(), one.failure().empty() ? "null" : Quote(one.failure()));
  }
  const Result<std::string> stopped = co_await sql::WhyViewStopped(host, definition);
  co_return JsonOf(definition, keyspace, sources, stopped.value_or(""));
}

/// The view of that name and what is being built in its place, whichever there are.
Task<Result<std::string>> AllOf(ViewsHost host, std::vector<std::string> keyspaces) {
  const node::ViewHost& views = host.control.views;
  std::string list;
  for (std::string& keyspace : keyspaces) {
    const auto view = co_await node::FindView(views, keyspace, host.deadline);
    if (!view && view.error().code == errors::kNoView) continue;
    if (!view) co_return std::unexpected(view.error());
    const std::string json = co_await ViewJson(views, &*view, std::move(keyspace));
    list += (list.empty() ? "" : ",") + json;
  }
  co_return list;
}

/// nullopt: no live view has that name.
Task<Result<std::optional<view::Definition>>> FindLive(ViewsHost host, std::string name) {
  if (name.empty() ||
      std::ranges::count(node::ViewKeyspaces(*host.control.operators->policy()), name) > 0) {
    co_return std::nullopt;
  }
  COT_CO_ASSIGN(auto found, co_await node::FindLiveViews(host.control.views, name, host.deadline));
  co_return found.empty() ? std::nullopt : std::optional(std::move(found.front()));
}

Task<Result<std::string>> List(ViewsHost host) {
  COT_CO_ASSIGN(std::string all,
                co_await AllOf(host, node::ViewKeyspaces(*host.control.operators->policy())));
  COT_CO_ASSIGN(const auto live,
                co_await node::FindLiveViews(host.control.views, "", host.deadline));
  for (const view::Definition& one : live) all += (all.empty() ? "" : ",") + LiveJson(one);
  co_return fmt::format(R"({{"views":[{}]}})", all);
}

Task<Result<std::string>> Begin(ViewsHost host, Wanted wanted) {
  const std::string name = Quote(wanted.name);
  COT_CO_ASSIGN(
      view::Definition defined,
      co_await sql::DefineView(host.control.views, std::move(wanted.name), std::move(wanted.from),
                               std::move(wanted.select), wanted.mode));
  const auto begin = wanted.mode == view::Definition::LIVE ? node::PutLiveView : node::BeginView;
  COT_CO_TRY(co_await begin(host.control, std::move(defined), host.deadline));
  co_return fmt::format(R"({{"building":{}}})", name);
}

Task<Result<std::string>> Create(ViewsHost host, std::string body) {
  COT_CO_ASSIGN(Wanted wanted, Parse(body));
  COT_CO_ASSIGN(const auto live, co_await FindLive(host, wanted.name));
  if (live || host.control.views.directory->map()->Find(wanted.name) != nullptr) {
    co_return Fail(ErrorCode::kKeyspaceExists, std::move(wanted.name));
  }
  auto begun = co_await Begin(host, std::move(wanted));
  co_return begun;
}

Task<Result<std::string>> Rebuild(ViewsHost host, std::string name, std::string body) {
  COT_CO_ASSIGN(Wanted wanted, Parse(body));
  COT_CO_ASSIGN(std::optional<view::Definition> before, co_await FindLive(host, name));
  if (!before) {
    COT_CO_ASSIGN(before, co_await node::PrepareRebuild(host.control, name, host.deadline));
  }
  if (wanted.select.empty()) wanted.select = before->select();
  if (wanted.from.empty()) wanted.from = {before->from().begin(), before->from().end()};
  wanted.name = std::move(name);
  wanted.mode = before->mode();
  auto begun = co_await Begin(host, std::move(wanted));
  co_return begun;
}

/// A live view has no keyspace whose drop would revoke the grants on its name.
Task<Status> RevokeGrantsOnLive(ViewsHost host, std::string name) {
  const placement::ClusterMapPtr map = host.control.views.directory->map();
  const bool revokes = map->active_version >= node::kDropRevokesSince && map->Find(name) == nullptr;
  if (!revokes || host.access == nullptr) co_return Ok();
  const auto revoke = [&name](access::Users& users) {
    access::RemoveGrantsOn(users, name);
    return access::Refusal::kNone;
  };
  COT_CO_TRY(co_await host.access->Change(revoke, host.deadline));
  co_return Ok();
}

Task<Result<std::string>> Drop(ViewsHost host, std::string name) {
  COT_CO_ASSIGN(const auto live, co_await FindLive(host, name));
  if (live) COT_CO_TRY(co_await RevokeGrantsOnLive(host, name));
  auto dropped = live ? node::DropLiveView(host.control.views, name, host.deadline)
                      : node::DropView(host.control, name, host.deadline);
  COT_CO_TRY(co_await std::move(dropped));
  co_return fmt::format(R"({{"dropped":{}}})", Quote(name));
}

/// Until the view is as far as the query says; the time that takes is added to the host's.
Task<Status> Await(ViewsHost* host, std::string name, std::string query) {
  const auto after = Parameter(query, "after");
  if (!after) co_return Ok();
  const node::ViewHost& views = host->control.views;
  const std::chrono::milliseconds wait(
      std::min(Number(Parameter(query, "wait_ms")).value_or(kWaitUsualMs), kWaitMaxMs));
  COT_CO_ASSIGN(node::ViewNeed need, NeedIn(*after, host->cluster));
  const Instant began = views.world->Now();
  Status there = co_await node::AwaitView(views, name, std::move(need), began + wait);
  host->deadline += views.world->Now() - began;
  if (there || there.error().code != errors::kViewBehind) co_return there;
  auto view = co_await node::FindView(views, std::move(name), host->deadline);
  if (!view) co_return there;
  const Result<std::string> why = co_await sql::WhyViewStopped(views, std::move(view->definition));
  if (why && !why->empty()) there.error().message += fmt::format(" It has stopped: {}.", *why);
  co_return there;
}

std::string RowJson(const std::optional<std::string>& row, const std::string& view) {
  if (view.empty()) return row.value_or("null");
  return fmt::format(R"({{"row":{},"view":{}}})", row.value_or("null"), view);
}

Task<Result<std::string>> ShowRow(ViewsHost host, std::string name, std::string key,
                                  std::string query) {
  const node::ViewHost& views = host.control.views;
  const bool lag = Parameter(query, "lag").has_value();
  COT_CO_ASSIGN(std::optional<view::Definition> computed, co_await FindLive(host, name));
  if (!computed) {
    const Status there = co_await Await(&host, name, query);
    const bool behind = !there && there.error().code == errors::kViewBehind;
    if (!behind || Parameter(query, "else") != "source") COT_CO_TRY(there);
    COT_CO_ASSIGN(node::ViewState view, co_await node::FindView(views, name, host.deadline));
    if (there) {
      COT_CO_ASSIGN(const auto reader, views.directory->ranges()->Begin(name, {}, host.deadline));
      COT_CO_ASSIGN(const auto row, co_await reader->Get(node::view_rows::PlaceOfKey(key)));
      std::string how_far;
      if (lag) how_far = co_await ViewJson(views, &view, std::move(name));
      co_return RowJson(row, how_far);
    }
    computed = std::move(view.definition);
  }
  auto read = sql::ComputeRow(views, *computed, key, host.deadline);
  COT_CO_ASSIGN(const auto row, co_await host.live->InTurn(std::move(read), host.deadline));
  co_return RowJson(row, lag ? LiveJson(*computed) : "");
}

Task<Result<std::string>> Show(ViewsHost host, std::string name, std::string query) {
  COT_CO_ASSIGN(const auto live, co_await FindLive(host, name));
  if (live) co_return fmt::format(R"({{"views":[{}]}})", LiveJson(*live));
  COT_CO_TRY(co_await Await(&host, name, std::move(query)));
  std::vector<std::string> keyspaces = {name, node::BuildingNameOf(name)};
  COT_CO_ASSIGN(const std::string all, co_await AllOf(host, std::move(keyspaces)));
  if (all.empty()) co_return Fail(errors::kNoView, std::move(name));
  co_return fmt::format(R"({{"views":[{}]}})", all);
}

}  // namespace

Task<net::HttpResponse> ServeViews(ViewsHost host, net::HttpRequest request) {
  const bool reads = request.method == "GET" || request.method == "HEAD";
  std::string_view rest = std::string_view(request.path).substr(std::string_view("/views").size());
  if (rest.starts_with('/')) rest.remove_prefix(1);
  std::string name(rest.substr(0, rest.find('/')));
  std::string what(rest.substr(std::min(name.size() + 1, rest.size())));
  constexpr std::string_view kRows = "rows/";
  Task<Result<std::string>> asked;
  if (reads && name.empty()) {
    asked = List(host);
  } else if (reads && what.empty()) {
    asked = Show(host, std::move(name), std::move(request.query));
  } else if (reads && what.starts_with(kRows)) {
    asked = ShowRow(host, std::move(name), net::PercentDecode(what.substr(kRows.size())),
                    std::move(request.query));
  } else if (reads) {
    co_return net::HttpResponse{.status = 404, .body = "/views/NAME/rows/KEY\n"};
  } else if (request.method == "DELETE" && !name.empty()) {
    asked = Drop(host, std::move(name));
  } else if (request.method == "POST") {
    asked = name.empty() ? Create(host, std::move(request.body))
                         : Rebuild(host, std::move(name), std::move(request.body));
  } else {
    co_return WrongMethod("GET, POST, DELETE");
  }
  const Result<std::string> json = co_await std::move(asked);
  co_return json ? JsonReply(*json + "\n") : Refuse(json.error());
}

}  // namespace coterie::door::admin
