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
#include "cli/cluster_command.h"
#include "cli/cluster_nodes.h"
#include "cli/command.h"
#include "cli/exit_code.h"
#include "cli/listed.h"
#include "cli/output_format.h"
#include "cli/process.h"
#include "cli/process_terminal.h"
#include "cli/settings.h"
#include "security/base64.h"
#include "security/scram.h"

namespace coterie::cli {
namespace {

constexpr Duration kReadPatience = 2s;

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
               AskSecret(fmt::format("New password of {}: ", options.name)));
    COT_ASSIGN(const std::string twice, AskSecret("Once more: "));
    if (once != twice) return Fail(ErrorCode::kInvalidArgument, "The two differ.");
    password = once;
  }
  if (!password) return std::unexpected(std::move(password.error()));
  if (password->empty()) return Fail(ErrorCode::kInvalidArgument, "The password is empty.");
  return security::ToText(security::MakePassword(*password));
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
          ? "root may do everything. Users are asked for from `coterie auth enable` on."
          : fmt::format("{0} may do nothing yet: coterie user grant {0} read main", options.name);
  return SetPassword(options, "add_user", next);
}
int PasswordCommand(const UserOptions& options) {
  return SetPassword(
      options, "set_password",
      fmt::format("{} has a new password; whoever was logged in is out.", options.name));
}

// ---- grants

Result<Json> WhatOf(const UserOptions& options, const char* how, bool of_role) {
  Json what = Json::Object();
  if (!options.role.empty()) {
    what.Set("do", fmt::format("{}_role", how)).Set("name", options.name).Set("role", options.role);
    return what;
  }
  if (options.grant.size() != 2 || !access::ParseAccess(options.grant[0])) {
    return Fail(ErrorCode::kInvalidArgument,
                "What is granted is ACCESS KEYSPACE, such as `read,write main`; the access is "
                "read, write, admin or all, the keyspace a name or '*'.");
  }
  access::Range keys{options.from, options.to};
  if (!options.prefix.empty()) keys = access::Prefix(options.prefix);
  if (!options.key.empty()) keys = access::OneKey(options.key);
  what.Set("do", how)
      .Set(of_role ? "role" : "name", options.name)
      .Set("access", options.grant[0])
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
  return Answer(options, Change(options, *what), fmt::format("Taken from {}.", options.name));
}

// ---- names

int Name(const UserOptions& options, const char* how, const char* what_it_is,
         const std::string& text) {
  Json what = Json::Object();
  what.Set("do", how).Set(what_it_is, options.name);
  return Answer(options, Change(options, what), text);
}
int RemoveCommand(const UserOptions& options) {
  return Name(options, "remove_user", "name", fmt::format("{} is no user any more.", options.name));
}
int AddRoleCommand(const UserOptions& options) {
  return Name(options, "add_role", "role",
              fmt::format("Next: coterie role grant {} read main", options.name));
}
int RemoveRoleCommand(const UserOptions& options) {
  return Name(options, "remove_role", "role", fmt::format("Nobody has {} any more.", options.name));
}

std::string GrantsText(const Json& grants) {
  std::vector<std::string> all;
  for (const Json& grant : grants.items()) {
    all.push_back(fmt::format("{} {} {}", grant["access"].Text(), grant["keyspace"].Text(),
                              grant["keys"].Text()));
  }
  return all.empty() ? "-" : Listed(all);
}

int ListCommand(const UserOptions& options) {
  const Result<Json> users = NewestMap(options.cluster, "/users", kReadPatience);
  if (!users) return Complain(users.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", users->ToText(/*indented=*/true));
    return kExitOk;
  }
  if (!(*users)["enabled"].Bool()) {
    fmt::print("Users are not asked for: everybody may do everything. coterie auth enable\n");
  }
  fmt::print("{:<16} {:<10} {:<20} {}\n", "user", "password", "roles", "own grants");
  for (const Json& user : (*users)["users"].items()) {
    std::vector<std::string> roles;
    for (const Json& role : user["roles"].items()) roles.push_back(role.Text());
    const char* const password = user["disabled"].Bool()   ? "disabled"
                                 : user["password"].Bool() ? "yes"
                                                           : "no";
    fmt::print("{:<16} {:<10} {:<20} {}\n", user["name"].Text(), password,
               roles.empty() ? "-" : Listed(roles), GrantsText(user["grants"]));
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
  return Answer(options, Change(options, what),
                "From now on every door asks for a user: --user NAME, or COTERIE_USER.");
}
int DisableCommand(const UserOptions& options) {
  Json what = Json::Object();
  what.Set("do", "disable");
  return Answer(options, Change(options, what),
                "From now on nobody is asked: everybody may do everything.");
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
      fmt::print(stderr, "coterie: lines of {} may be missing here: see its audit.log\n",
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
  Result<std::vector<NodeView>> nodes = FindNodes(options.cluster, kReadPatience);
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
Added Add(Command& parent, Run& run, const std::string& name, const std::string& help,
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
                 "that has the new password; -: stdin; without it the terminal is asked")
      ->TypeName("FILE");
  added.command.AddFlag("--no-password", added.options.no_password,
                        "none is taken: the user comes with a certificate of that name");
}

void WithGrant(Added added, bool of_role) {
  Command& command = added.command;
  UserOptions& options = added.options;
  command
      .AddOption("grant", options.grant,
                 "read, write, admin (with commas) or all; a keyspace or '*'")
      ->TypeName("ACCESS KEYSPACE")
      ->ValueCount(0, 2);
  if (!of_role) command.AddOption("--role", options.role, "a role instead")->TypeName("ROLE");
  command.AddOption("--prefix", options.prefix, "keys that begin so (default: all keys)");
  command.AddOption("--key", options.key, "one key");
  command.AddOption("--from", options.from, "keys from this one on");
  command.AddOption("--to", options.to, "keys before this one");
}

void AddRoles(Command& app, Run& run) {
  Command* role = app.AddSubcommand("role", "Put grants together, for several users.");
  role->RequireSubcommand();
  WithName(Add(*role, run, "add", "Make a role, which may do nothing yet.", AddRoleCommand),
           "such as ops");
  WithName(Add(*role, run, "remove", "Take a role from everybody.", RemoveRoleCommand), "the role");
  WithGrant(WithName(Add(*role, run, "grant", "Allow something to all who have the role.",
                         GrantCommand<true>),
                     "the role"),
            true);
  WithGrant(WithName(Add(*role, run, "revoke", "Take a grant away again.", RevokeCommand<true>),
                     "the role"),
            true);
  Add(*role, run, "list", "Show users and roles.", ListCommand);
}

}  // namespace

void AddUsers(Command& app, Run& run) {
  Command* user = app.AddSubcommand("user", "Who may do what: users and their grants.");
  user->RequireSubcommand();
  user->SetFooter(
      "  coterie user add root && coterie auth enable    from then on users are asked for\n"
      "  coterie user add alice\n"
      "  coterie user grant alice read,write main --prefix app/\n"
      "  coterie user grant alice --role ops\n");
  WithPassword(WithName(Add(*user, run, "add", "Make a user.", AddCommand), "such as alice"));
  WithPassword(WithName(
      Add(*user, run, "password", "Give a user another password.", PasswordCommand), "the user"));
  WithGrant(WithName(Add(*user, run, "grant", "Allow a user something.", GrantCommand<false>),
                     "the user"),
            false);
  WithGrant(WithName(Add(*user, run, "revoke", "Take a grant or a role away again.",
                         RevokeCommand<false>),
                     "the user"),
            false);
  WithName(Add(*user, run, "remove", "Remove a user.", RemoveCommand), "the user");
  Add(*user, run, "list", "Show users and roles, and what they may do.", ListCommand);
  const Added token =
      Add(*user, run, "token", "Make a token of your own, for a program.", TokenCommand);
  token.command.AddOption("--valid-for", token.options.valid_for, "until it ends")
      ->TypeName("DURATION")
      ->ShowDefault();
  AddRoles(app, run);

  Command* auth = app.AddSubcommand("auth", "Whether users are asked for.");
  auth->RequireSubcommand();
  const Added enable = Add(*auth, run, "enable", "Ask for a user at every door.", EnableCommand);
  enable.command
      .AddOption("--keep", enable.options.keep,
                 "how long a node that is cut off goes by the grants it knows (default 1h)")
      ->TypeName("DURATION");
  enable.command
      .AddOption("--metrics", enable.options.metrics,
                 "whom figures and health are told (default everybody)")
      ->OneOf({"everybody", "users"});
  Add(*auth, run, "disable", "Let everybody do everything.", DisableCommand);

  const Added audit =
      Add(app, run, "audit", "Show who did what, and who was refused.", AuditCommand);
  audit.command.AddOption("--lines", audit.options.lines, "how many of the newest")
      ->InRange(1, 10'000)
      ->ShowDefault();
  audit.command.AddFlag("--follow", audit.options.follow,
                        "go on with what comes; as JSON a line each");
}

}  // namespace coterie::cli
