// `coterie view`: what a SELECT gives of keyspaces, kept up to date from their changes.
#include <fmt/format.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/data/stream_command.h"
#include "client/cluster_nodes.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

constexpr Duration kLookAgain = std::chrono::milliseconds(100);

struct ViewOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name;
  std::string key;
  std::vector<std::string> from;
  std::string select;
  std::string mode;
  std::string after;
  bool or_source = false;
  bool lag = false;
  bool force = false;
  std::uint32_t wait_s = 60;
};

Result<Json> Ask(const ViewOptions& options, std::string method, const std::string& what,
                 std::string body = "", std::string query = "") {
  AdminRequest request{.method = std::move(method),
                       .path = "/views" + what,
                       .query = std::move(query),
                       .body = std::move(body)};
  return AskCluster(options.cluster, std::move(request),
                    kChangePatience + std::chrono::seconds(options.wait_s));
}

void Print(const Json& view) {
  const std::string mode(view["mode"].Text());
  fmt::print("{} {}{}\n  {}\n", view["name"].Text(), view["state"].Text(),
             mode.empty() || mode == "async" ? "" : " (" + mode + ")", view["select"].Text());
  if (!view["stopped"].IsNull()) {
    fmt::print("  stopped: {}\n  Undo that change, or run `coterie view rebuild {} --as SELECT`.\n",
               view["stopped"].Text(), view["name"].Text());
  }
  for (const Json& one : view["from"].items()) {
    if (mode == "live") {
      fmt::print("  from {}, computed on each read\n", one["keyspace"].Text());
      continue;
    }
    const bool known = !one["behind"].IsNull();
    fmt::print("  from {}: {} changes, {}\n", one["keyspace"].Text(), one["changes"].Int(),
               !known ? "lag unknown"
               : one["behind"].Int() == 0
                   ? "up to date"
                   : fmt::format("{} {} behind", one["behind"].Int(), one["unit"].Text()));
    if (one["failed"].Int() == 0) {
      if (!one["failure"].IsNull()) fmt::print("  warning: {}\n", one["failure"].Text());
      continue;
    }
    fmt::print("  {} rows were skipped because the SELECT fails for them: {}\n",
               one["failed"].Int(), one["failure"].Text());
  }
}

int ShowAll(const ViewOptions& options, const Result<Json>& answer) {
  if (!answer) return Complain(answer.error());
  const Json& views = (*answer)["views"];
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", views.ToText());
    return kExitOk;
  }
  for (const Json& view : views.items()) Print(view);
  return kExitOk;
}

int ListViews(const ViewOptions& options) { return ShowAll(options, Ask(options, "GET", "")); }

/// As a view is asked for that is to be as far as the user has seen.
std::string QueryOf(const ViewOptions& options) {
  std::string query = fmt::format("wait_ms={}", options.wait_s * 1000);
  if (!options.after.empty()) query += "&after=" + options.after;
  if (options.or_source) query += "&else=source";
  if (options.lag) query += "&lag=1";
  return query;
}

int Show(const ViewOptions& options) {
  return ShowAll(options, Ask(options, "GET", "/" + options.name, "", QueryOf(options)));
}

int Get(const ViewOptions& options) {
  const std::string what =
      fmt::format("/{}/rows/{}", options.name, text::PercentEncode(options.key));
  const Result<Json> row = Ask(options, "GET", what, "", QueryOf(options));
  if (!row) return Complain(row.error());
  if (row->IsNull()) return Complain({ErrorCode::kKeyNotFound, Outcome::kNotApplied, options.key});
  fmt::print("{}\n", row->ToText());
  return kExitOk;
}

/// Nothing is being built any more.
int AwaitBuilt(const ViewOptions& options) {
  for (std::uint32_t left = options.wait_s * 10; left > 0; --left) {
    const Result<Json> answer = Ask(options, "GET", "/" + options.name);
    if (!answer) return Complain(answer.error());
    const std::vector<Json>& views = (*answer)["views"].items();
    if (views.size() == 1 && views[0]["state"].Text() == "built") {
      // It is still the old view if the new one took its place during the request.
      return ShowAll(options, Ask(options, "GET", "/" + options.name));
    }
    SleepFor(kLookAgain);
  }
  fmt::print("{} is still being built. `coterie view show {}` shows its progress.\n", options.name,
             options.name);
  return kExitOk;
}

int Create(const ViewOptions& options) {
  Json from = Json::Array();
  for (const std::string& one : options.from) from.Push(Json(one));
  Json body = Json::Object();
  body.Set("name", options.name).Set("select", options.select).Set("from", std::move(from));
  if (!options.mode.empty()) body.Set("mode", options.mode);
  const Result<Json> begun = Ask(options, "POST", "", body.ToText());
  return begun ? AwaitBuilt(options) : Complain(begun.error());
}

int Rebuild(const ViewOptions& options) {
  Json body = Json::Object();
  if (!options.select.empty()) body.Set("select", options.select);
  const Result<Json> begun = Ask(options, "POST", "/" + options.name, body.ToText());
  return begun ? AwaitBuilt(options) : Complain(begun.error());
}

int Drop(const ViewOptions& options) {
  const Result<Json> dropped =
      Ask(options, "DELETE", "/" + options.name, "", options.force ? "force=1" : "");
  if (!dropped) return Complain(dropped.error());
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", dropped->ToText());
  return kExitOk;
}

Command& AddViewAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                       int (*perform)(const ViewOptions&),
                       const std::shared_ptr<ViewOptions>& options) {
  Command* command = parent.AddSubcommand(name, help);
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return *command;
}

}  // namespace

void AddViews(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "view", "Manage materialized views, which keep the result of a SELECT up to date.");
  command->RequireSubcommand();
  command->SetFooter(
      R"(A view is a keyspace: a Redis GET of a row's key returns the row as JSON. A source can be a
keyspace with an ordered change log (columns key and value), a SQL table, an events keyspace
(columns stream, type, data and others), or a topic (columns key, value, time and others).
Examples:
  coterie view create sizes --from main --as 'SELECT length(value), count(*) FROM main GROUP BY 1'
  coterie view create visits --from clicks --as 'SELECT key, count(*) FROM clicks GROUP BY key'
  coterie view show sizes --after now)");
  const auto options = std::make_shared<ViewOptions>();
  const auto named = [&](Command& one) -> Command& {
    one.AddOption("name", options->name, "view name")->Required();
    return one;
  };
  const auto waits = [&](Command& one, const char* what) {
    one.AddOption("--wait", options->wait_s, what)->ShowDefault()->InRange(0, 3600);
  };
  const auto reads = [&](Command& one) {
    one.AddOption("--after", options->after,
                  "wait until the view includes this point: now, a token, a revision, a Unix time "
                  "in milliseconds or an event position")
        ->Keywords({"now"});
    one.AddOption("--wait", options->wait_s,
                  "seconds to wait for --after (default and maximum: 30)");
  };
  Command& create =
      named(AddViewAction(*command, run, "create", "Create a view.", Create, options));
  create.AddOption("--from", options->from, "source keyspaces, or one topic")->Required();
  create
      .AddOption("--as", options->select,
                 "the view's query: SELECT ... FROM a source keyspace or table")
      ->Required();
  create
      .AddOption("--mode", options->mode,
                 "async stores the rows; live computes them on each `view get`; outbox sends new "
                 "rows to streams, like Debezium's outbox router (default: async)")
      ->TypeName("MODE")
      ->Keywords({"async", "live", "outbox"});
  waits(create, "seconds to wait for the build to finish");
  AddViewAction(*command, run, "ls", "List views.", ListViews, options);
  reads(named(AddViewAction(*command, run, "show", "Show a view's state and lag.", Show, options)));
  Command& get =
      named(AddViewAction(*command, run, "get", "Print one row of a view.", Get, options));
  get.AddOption("key", options->key, "the row's GROUP BY value, or its key in the source")
      ->Required();
  reads(get);
  get.AddFlag("--or-source", options->or_source,
              "if the view is still behind after --wait, compute the row from the sources");
  get.AddFlag("--lag", options->lag, "also print the view's lag");
  Command& rebuild = named(AddViewAction(
      *command, run, "rebuild",
      "Rebuild a view. Reads use the old rows until the rebuild finishes.", Rebuild, options));
  rebuild.AddOption("--as", options->select, "new query (default: unchanged)");
  waits(rebuild, "seconds to wait for the build to finish");
  named(AddViewAction(*command, run, "drop", "Drop a view.", Drop, options))
      .AddFlag("--force", options->force, "discard the records that an outbox has yet to deliver");
}

}  // namespace coterie::cli
