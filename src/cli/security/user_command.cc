// Users, roles and grants; whether they are asked for; who did what.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "access/grant.h"
#include "base/user_text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "cli/security/login_commands.h"
#include "client/cluster_nodes.h"
#include "client/listed.h"
#include "client/process.h"
#include "client/process_terminal.h"
#include "security/base64.h"
#include "security/saslprep.h"
#include "security/scram.h"

namespace coterie::cli {
namespace {

constexpr Duration kUserTimeout = 2s;

struct UserOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name;  // of a user, or of a role
  std::string role;
  std::string new_password_file;
  bool no_password = false;
  std::vector<std::string> grant;  // ACCESS KEYSPACE
  std::string prefix, key, from, to;
  std::string keep, metrics, valid_for = "24h";
  std::string connections, requests_per_second;
  std::size_t lines = 20;
  bool follow = false;
};

int Answer(const UserOptions& options, Result<Json> answer, const std::string& text) {
  if (!answer) return Complain(answer.error());
  fmt::print("{}\n", options.format == OutputFormat::kJson ? answer->ToText() : text);
  return kExitOk;
}

Result<Json> Change(const UserOptions& options, const Json& what) {
  return AskCluster(options.cluster,
                    {.method = "POST", .path = "/users", .query = {}, .body = what.ToText()},
                    kChangePatience);
}

// ---- passwords

/// What the cluster is to compare with: the password stays here. "" without one.
Result<std::string> NewVerifier(const UserOptions& options) {
  if (options.no_password) return "";
  Result<std::string> password = Fail(ErrorCode::kInvalidArgument);
  if (!options.new_password_file.empty()) {
    password = ReadSecret(options.new_password_file);
  } else {
    COT_ASSIGN(const std::string once,
               AskSecret(fmt::format("New password for {}: ", options.name)));
    COT_ASSIGN(const std::string twice, AskSecret("Repeat the password: "));
    if (once != twice) return Fail(ErrorCode::kInvalidArgument, "The passwords do not match.");
    password = once;
  }
  if (!password) return std::unexpected(std::move(password.error()));
  if (password->empty()) return Fail(ErrorCode::kInvalidArgument, "The password is empty.");
  return security::ToText(security::MakeSaslPassword(*password));
}

int SetPassword(const UserOptions& options, const char* how, const std::string& text) {
  const Result<std::string> verifier = NewVerifier(options);
  if (!verifier) return Complain(verifier.error());
  Json what = Json::Object();
  what.Set("do", how).Set("name", options.name).Set("verifier", *verifier);
  return Answer(options, Change(options, what), text);
}
int AddCommand(const UserOptions& options) {
  const std::string next =
      options.name == "root"
          ? "Created root, which has full access. Enable authentication with `coterie auth enable`."
          : fmt::format(
                "Created {0}, with no permissions yet. Next: coterie user grant {0} read main",
                options.name);
  return SetPassword(options, "add_user", next);
}
int PasswordCommand(const UserOptions& options) {
  return SetPassword(
      options, "set_password",
      fmt::format("Changed the password of {} and ended the user's sessions.", options.name));
}

// ---- grants

Result<Json> WhatOf(const UserOptions& options, const char* how, bool of_role) {
  Json what = Json::Object();
  if (!options.role.empty()) {
    what.Set("do", fmt::format("{}_role", how)).Set("name", options.name).Set("role", options.role);
    return what;
  }
  if (options.grant.size() != 2 || !access::ParseAccess(user_text::Lowercase(options.grant[0]))) {
    return Fail(ErrorCode::kInvalidArgument,
                "Expected ACCESS KEYSPACE, such as `read,write main`. ACCESS is read, write, admin "
                "or all; KEYSPACE is a name or '*'.");
  }
  access::Range keys{options.from, options.to};
  if (!options.prefix.empty()) keys = access::Prefix(options.prefix);
  if (!options.key.empty()) keys = access::OneKey(options.key);
  what.Set("do", how)
      .Set(of_role ? "role" : "name", options.name)
      .Set("access", user_text::Lowercase(options.grant[0]))
      .Set("keyspace", options.grant[1])
      .Set("begin", security::ToBase64(keys.begin))
      .Set("end", security::ToBase64(keys.end));
  return what;
}

template <bool kRole>
int GrantCommand(const UserOptions& options) {
  const Result<Json> what = WhatOf(options, "grant", kRole);
  if (!what) return Complain(what.error());
  return Answer(options, Change(options, *what), fmt::format("Granted to {}.", options.name));
}
template <bool kRole>
int RevokeCommand(const UserOptions& options) {
  const Result<Json> what = WhatOf(options, "revoke", kRole);
  if (!what) return Complain(what.error());
  return Answer(options, Change(options, *what), fmt::format("Revoked from {}.", options.name));
}

// ---- limits

int LimitCommand(const UserOptions& options) {
  if (options.connections.empty() && options.requests_per_second.empty()) {
    return Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                          "Give --connections, --requests-per-second, or both."});
  }
  Json what = Json::Object();
  what.Set("do", "set_limits")
      .Set("name", options.name)
      .Set("connections_max", options.connections)
      .Set("requests_per_second", options.requests_per_second);
  return Answer(options, Change(options, what),
                fmt::format("Changed the limits of {}.", options.name));
}

void PrintUserLimits(const Json& user) {
  const std::int64_t connections = user["connections_max"].Int();
  const std::int64_t requests = user["requests_per_second"].Int();
  std::vector<std::string> limits;
  if (connections > 0) limits.push_back(fmt::format("{} connections", connections));
  if (requests > 0) limits.push_back(fmt::format("{} requests a second", requests));
  if (!limits.empty()) fmt::print("  limits on each node: {}\n", Listed(limits));
}

// ---- names

int Name(const UserOptions& options, const char* how, const char* what_it_is,
         const std::string& text) {
  Json what = Json::Object();
  what.Set("do", how).Set(what_it_is, options.name);
  return Answer(options, Change(options, what), text);
}
int RemoveCommand(const UserOptions& options) {
  return Name(options, "remove_user", "name", fmt::format("Removed user {}.", options.name));
}
int AddRoleCommand(const UserOptions& options) {
  return Name(options, "add_role", "role",
              fmt::format("Created the role. Next: coterie role grant {} read main", options.name));
}
int RemoveRoleCommand(const UserOptions& options) {
  return Name(options, "remove_role", "role", fmt::format("Removed role {}.", options.name));
}

std::string GrantsText(const Json& grants) {
  std::vector<std::string> all;
  for (const Json& grant : grants.items()) {
    const std::string& keyspace = grant["keyspace"].Text();
    const std::string object = grant["table"].IsNull()
                                   ? grant["keys"].Text()
                                   : "table " + Printable(grant["table"].Text());
    all.push_back(grant["connect"].Bool()
                      ? "connect " + keyspace
                      : fmt::format("{} {} {}", grant["access"].Text(), keyspace, object));
  }
  // The privileges on one table can take several grants.
  all.erase(std::ranges::unique(all).begin(), all.end());
  return all.empty() ? "-" : Listed(all);
}

int ListCommand(const UserOptions& options) {
  const Result<Json> users = NewestMap(options.cluster, "/users", kUserTimeout);
  if (!users) return Complain(users.error());
  for (const Json& database : (*users)["incomplete_databases"].items()) {
    fmt::print(
        stderr,
        "coterie: privileges on the tables of database '{}' may be missing; see \\dp in psql\n",
        database.Text());
  }
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", users->ToText(/*indented=*/true));
    return kExitOk;
  }
  if (!(*users)["enabled"].Bool()) {
    fmt::print(
        "Authentication is disabled, so every client has full access. Enable it with `coterie auth "
        "enable`.\n");
  }
  fmt::print("{:<16} {:<10} {:<20} {}\n", "user", "password", "roles", "direct grants");
  for (const Json& user : (*users)["users"].items()) {
    std::vector<std::string> roles;
    for (const Json& role : user["roles"].items()) roles.push_back(role.Text());
    const char* const password = user["disabled"].Bool()      ? "disabled"
                                 : !user["external"].IsNull() ? "oidc"
                                 : user["password"].Bool()    ? "yes"
                                                              : "no";
    fmt::print("{:<16} {:<10} {:<20} {}\n", user["name"].Text(), password,
               roles.empty() ? "-" : Listed(roles), GrantsText(user["grants"]));
    PrintUserLimits(user);
  }
  for (const Json& role : (*users)["roles"].items()) {
    fmt::print("role {:<11} {}\n", role["name"].Text(), GrantsText(role["grants"]));
  }
  return kExitOk;
}

// ---- whether users are asked for, and tokens

int EnableCommand(const UserOptions& options) {
  Json what = Json::Object();
  what.Set("do", "enable").Set("metrics", options.metrics);
  if (!options.keep.empty()) {
    const Result<Duration> keep = ParseDuration(options.keep);
    if (!keep) return Complain(keep.error());
    what.Set("kept_s",
             fmt::to_string(std::chrono::duration_cast<std::chrono::seconds>(*keep).count()));
  }
  return Answer(
      options, Change(options, what),
      "Authentication is enabled for all protocols. Pass --user NAME or set COTERIE_USER.");
}
int DisableCommand(const UserOptions& options) {
  Json what = Json::Object();
  what.Set("do", "disable");
  return Answer(options, Change(options, what),
                "Authentication is disabled. Every client has full access.");
}
int TokenCommand(const UserOptions& options) {
  const Result<Duration> valid_for = ParseDuration(options.valid_for);
  if (!valid_for) return Complain(valid_for.error());
  Json what = Json::Object();
  what.Set("valid_for_s",
           fmt::to_string(std::chrono::duration_cast<std::chrono::seconds>(*valid_for).count()));
  const Result<Json> made = AskCluster(
      options.cluster, {.method = "POST", .path = "/token", .query = {}, .body = what.ToText()},
      kChangePatience);
  return Answer(options, made, made ? (*made)["token"].Text() : "");
}

// ---- the audit log

std::string TimeText(std::int64_t unix_ms) {
  const std::time_t seconds = unix_ms / 1000;
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  char text[32];
  std::strftime(text, sizeof text, "%Y-%m-%d %H:%M:%S", &parts);
  return text;
}

/// The audit logs of a cluster's nodes, of which each line is given once.
class AuditLogs {
 public:
  using Entries = std::multimap<std::int64_t, Json>;  // by time; of one time in their order

  explicit AuditLogs(std::vector<NodeView> nodes)
      : nodes_(std::move(nodes)), seen_(nodes_.size()) {}

  /// What is new among the newest `lines` of each. Error: none answers the first time.
  Result<Entries> Look(std::size_t lines) {
    std::vector<AdminRequest> requests;
    for (const NodeView& node : nodes_) {
      requests.push_back({node.admin, "GET", "/audit", fmt::format("lines={}", lines), ""});
    }
    Entries entries;
    Error failed{ErrorCode::kConnectFailed, Outcome::kNotApplied, "No node answers."};
    std::size_t answered = 0, node = 0;
    for (const Result<Json>& answer : CallAdmin(std::move(requests), kChangePatience)) {
      if (answer) {
        ++answered;
        AddNew(*answer, seen_[node], entries);
      } else {
        failed = answer.error();
      }
      ++node;
    }
    const std::optional<std::size_t> before = std::exchange(answered_, answered);
    if (answered == 0 && !before) return std::unexpected(std::move(failed));
    if (answered < nodes_.size() && answered != before) {
      fmt::print(stderr, "coterie: {} of {} nodes answered: {}\n", answered, nodes_.size(),
                 Describe(failed));
    }
    return entries;
  }

 private:
  /// A node's lines begin with the end of those that it gave last time.
  static void AddNew(const Json& answer, std::vector<std::string>& seen, Entries& entries) {
    const auto& items = answer["entries"].items();
    std::vector<std::string> texts;
    for (const Json& entry : items) texts.push_back(entry.ToText());
    auto known = static_cast<std::ptrdiff_t>(std::min(seen.size(), texts.size()));
    while (!std::equal(seen.end() - known, seen.end(), texts.begin())) --known;
    if (known == 0 && !seen.empty() && !texts.empty()) {
      fmt::print(stderr, "coterie: entries from {} may be missing; see its audit.log\n",
                 answer["node"].Text());
    }
    for (auto at = items.begin() + known; at != items.end(); ++at) {
      entries.emplace((*at)["unix_ms"].Int(), *at)->second.Set("node", answer["node"]);
    }
    seen = std::move(texts);
  }

  const std::vector<NodeView> nodes_;
  std::vector<std::vector<std::string>> seen_;  // by node
  std::optional<std::size_t> answered_;         // nodes, last time
};

void PrintAudit(const AuditLogs::Entries& entries, const UserOptions& options) {
  const bool json = options.format == OutputFormat::kJson;
  Json all = Json::Array();
  for (const auto& [at, entry] : entries) {
    const std::string& object = entry["object"].Text();
    if (json && options.follow) {
      fmt::print("{}\n", entry.ToText());
    } else if (json) {
      all.Push(entry);
    } else {
      fmt::print("{}  {}  {:<5}  {:<21}  {}: {}{}: {}\n", TimeText(at), entry["node"].Text(),
                 entry["door"].Text(), entry["client"].Text(),
                 entry["user"].Text().empty() ? "-" : entry["user"].Text(), entry["action"].Text(),
                 object.empty() ? "" : " " + object, entry["outcome"].Text());
    }
  }
  if (json && !options.follow) fmt::print("{}\n", all.ToText(/*indented=*/true));
  std::fflush(stdout);
}

int AuditCommand(const UserOptions& options) {
  constexpr std::size_t kFollowed = 1000;  // lines of a node, each second
  Result<std::vector<NodeView>> nodes = FindNodes(options.cluster, kUserTimeout);
  if (!nodes) return Complain(nodes.error());
  AuditLogs logs(std::move(*nodes));
  const std::size_t lines = options.follow ? std::max(options.lines, kFollowed) : options.lines;
  for (bool first = true;; first = false) {
    auto entries = logs.Look(lines);
    if (!entries) return Complain(entries.error());
    while (first && entries->size() > options.lines) entries->erase(entries->begin());
    PrintAudit(*entries, options);
    if (!options.follow) return kExitOk;
    SleepFor(1s);
  }
}

// ---- the command line

using Perform = int (*)(const UserOptions& options);

/// One subcommand, with what all of them take.
struct Added {
  Command& command;
  UserOptions& options;
};
Added AddUserAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                    Perform perform) {
  Command* command = parent.AddSubcommand(name, help);
  const auto options = std::make_shared<UserOptions>();
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
  return {*command, *options};
}

Added WithName(Added added, const char* what) {
  added.command.AddOption("name", added.options.name, what)->Required();
  return added;
}

void WithPassword(Added added) {
  added.command
      .AddOption("--new-password-file", added.options.new_password_file,
                 "read the new password from this file, or from stdin with - (default: prompt)")
      ->TypeName("FILE");
  added.command.AddFlag(
      "--no-password", added.options.no_password,
      "set no password; the user authenticates with a client certificate of the same name");
}

void WithGrant(Added added, bool of_role) {
  Command& command = added.command;
  UserOptions& options = added.options;
  command
      .AddOption("grant", options.grant,
                 "ACCESS is all, or a comma-separated list of read, write and admin; KEYSPACE is a "
                 "name or '*'")
      ->TypeName("ACCESS KEYSPACE")
      ->ValueCount(0, 2);
  if (!of_role)
    command.AddOption("--role", options.role, "a role, instead of ACCESS KEYSPACE")
        ->TypeName("ROLE");
  command.AddOption("--prefix", options.prefix, "only keys with this prefix (default: all keys)")
      ->TypeName("KEY");
  command.AddOption("--key", options.key, "only this key")->TypeName("KEY");
  command.AddOption("--from", options.from, "start of a key range (inclusive)")->TypeName("KEY");
  command.AddOption("--to", options.to, "end of a key range (exclusive)")->TypeName("KEY");
}

void WithLimits(Added added) {
  added.command
      .AddOption("--connections", added.options.connections,
                 "Redis, PostgreSQL, Kafka and CQL connections to one node; 0 removes the limit")
      ->TypeName("COUNT");
  added.command
      .AddOption("--requests-per-second", added.options.requests_per_second,
                 "requests to one node, over all protocols; 0 removes the limit")
      ->TypeName("COUNT");
}

void AddRoles(Command& app, Run& run) {
  Command* role =
      app.AddSubcommand("role", "Manage roles, which group permissions for several users.");
  role->RequireSubcommand();
  WithName(AddUserAction(*role, run, "add", "Create a role with no permissions.", AddRoleCommand),
           "role name, such as ops");
  WithName(AddUserAction(*role, run, "remove", "Remove a role, and revoke it from all users.",
                         RemoveRoleCommand),
           "role name");
  WithGrant(WithName(AddUserAction(*role, run, "grant", "Grant a permission to a role.",
                                   GrantCommand<true>),
                     "role name"),
            true);
  WithGrant(WithName(AddUserAction(*role, run, "revoke", "Revoke a permission from a role.",
                                   RevokeCommand<true>),
                     "role name"),
            true);
  AddUserAction(*role, run, "list", "List users and roles with their permissions.", ListCommand);
}

}  // namespace

void AddUsers(Command& app, Run& run) {
  Command* user = app.AddSubcommand("user", "Manage users and their permissions.");
  user->RequireSubcommand();
  user->SetFooter(
      "Typical use:\n  coterie user add root && coterie auth enable\n  coterie user add alice\n  "
      "coterie user grant alice read,write main --prefix app/\n  coterie user grant alice --role "
      "ops");
  WithPassword(WithName(AddUserAction(*user, run, "add", "Create a user.", AddCommand),
                        "user name, such as alice"));
  WithPassword(
      WithName(AddUserAction(*user, run, "password", "Change a user's password.", PasswordCommand),
               "user name"));
  WithGrant(WithName(AddUserAction(*user, run, "grant", "Grant a permission or a role to a user.",
                                   GrantCommand<false>),
                     "user name"),
            false);
  WithGrant(
      WithName(AddUserAction(*user, run, "revoke", "Revoke a permission or a role from a user.",
                             RevokeCommand<false>),
               "user name"),
      false);
  WithLimits(WithName(AddUserAction(*user, run, "limit",
                                    "Limit a user's connections and request rate.", LimitCommand),
                      "user name"));
  WithName(AddUserAction(*user, run, "remove", "Remove a user.", RemoveCommand), "user name");
  AddUserAction(*user, run, "list", "List users and roles with their permissions.", ListCommand);
  const Added token = AddUserAction(
      *user, run, "token", "Create an access token for the logged-in user, for use by a program.",
      TokenCommand);
  token.command.AddOption("--valid-for", token.options.valid_for, "validity period")
      ->TypeName("DURATION")
      ->ShowDefault();
  AddAccessKeyCommands(*user, run);
  AddRoles(app, run);
  AddLoginCommands(app, run);

  Command* auth = app.AddSubcommand("auth", "Enable or disable authentication.");
  auth->RequireSubcommand();
  const Added enable = AddUserAction(*auth, run, "enable",
                                     "Require authentication on all protocols.", EnableCommand);
  enable.command
      .AddOption("--keep", enable.options.keep,
                 "how long a node that is cut off from the cluster keeps using its cached "
                 "permissions (default: 1h)")
      ->TypeName("DURATION");
  enable.command
      .AddOption("--metrics", enable.options.metrics,
                 "who can read metrics and health endpoints (default: everybody)")
      ->OneOf({"everybody", "users"});
  AddUserAction(*auth, run, "disable", "Disable authentication, giving every client full access.",
                DisableCommand);
  AddOidcCommands(*auth, run);

  const Added audit = AddUserAction(app, run, "audit",
                                    "Show the audit log, including denied requests.", AuditCommand);
  audit.command.AddOption("--lines", audit.options.lines, "number of most recent entries")
      ->InRange(1, 10'000)
      ->ShowDefault();
  audit.command.AddFlag("--follow", audit.options.follow,
                        "keep printing new entries; with --output json, one object per line");
}

}  // namespace coterie::cli
