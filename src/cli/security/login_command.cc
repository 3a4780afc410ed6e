// `coterie login` and `coterie logout`.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/user_text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/exit_code.h"
#include "cli/config/settings.h"
#include "cli/security/login_commands.h"
#include "client/process_terminal.h"
#include "client/saved_logins.h"
#include "security/authority.h"

namespace coterie::cli {
namespace {

constexpr Duration kLoginLookupTimeout = 2s;
constexpr std::int64_t kDeviceFlowSecondsMax = 3600;

struct LoginOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string provider;
  std::string token_file;
  bool print_token = false;
};

/// Other commands would log in as a named user, and never use the saved login.
Result<std::vector<NodeView>> NodesForLogin(const ClusterChoice& cluster) {
  COT_ASSIGN(const ClusterChoice resolved, Resolved(cluster));
  if (resolved.user.empty()) return NodesOf(cluster);
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("User '{}' is set by --user, COTERIE_USER or the context, and takes "
                          "precedence over a saved login. Unset it first.",
                          resolved.user));
}

bool MayRetryLogin(const Error& error) {
  return error.code == ErrorCode::kConnectFailed || error.code == ErrorCode::kTimedOut ||
         error.code == ErrorCode::kOverloaded;
}

/// Posts to the first node that responds. AskCluster would first request every node's status,
/// which fails without a login and fills the audit log.
Result<Json> PostToAnyNode(const std::vector<NodeView>& nodes, const char* path, const Json& body) {
  Result<Json> response = Fail(ErrorCode::kConnectFailed, "No node responds.");
  for (const NodeView& node : nodes) {
    response = CallAdmin({{node.admin, "POST", path, "", body.ToText()}}, kChangePatience).front();
    if (response || !MayRetryLogin(response.error())) break;
  }
  return response;
}

Json LoginStep(const char* step) { return Json::Object().Set("do", step); }

/// [RFC 8628 §3.3]
Result<Json> RunDeviceFlow(const std::vector<NodeView>& nodes, const std::string& provider) {
  COT_ASSIGN(const Json device,
             PostToAnyNode(nodes, "/login/oidc", LoginStep("device").Set("provider", provider)));
  fmt::print(stderr, "To log in, open {} in a browser and confirm the code {}\n",
             Printable(device["url"].Text()), Printable(device["user_code"].Text()));
  const auto seconds = [&](const char* name) {
    return std::chrono::seconds(
        std::clamp<std::int64_t>(device[name].Int(), 1, kDeviceFlowSecondsMax));
  };
  const Json poll =
      LoginStep("poll").Set("provider", provider).Set("device_code", device["device_code"]);
  const Instant deadline = MonotonicNow() + seconds("valid_for_s");
  Result<Json> response;
  for (Duration interval = seconds("interval_s"); MonotonicNow() < deadline;) {
    SleepFor(interval);
    response = PostToAnyNode(nodes, "/login/oidc", poll);
    if (response ? !(*response)["pending"].Bool() : !MayRetryLogin(response.error())) break;
    if (!response || (*response)["slow_down"].Bool()) interval += 5s;
  }
  if (!response || !(*response)["pending"].Bool()) return response;
  return Fail(ErrorCode::kPermissionDenied, "The code expired before it was confirmed.");
}

Result<Json> CheckTokenFile(const std::vector<NodeView>& nodes, const std::string& path) {
  COT_ASSIGN(const std::string token, ReadSecret(path));
  return PostToAnyNode(nodes, "/login/oidc",
                       LoginStep("token").Set("token", user_text::Trimmed(token)));
}

Result<SavedLogin> LogInAndSave(const LoginOptions& options) {
  COT_ASSIGN(std::vector<NodeView> nodes, NodesForLogin(options.cluster));
  if (options.print_token && options.token_file.empty() && options.provider.empty()) {
    if (std::optional<SavedLogin> saved = FindSavedLogin(nodes)) return std::move(*saved);
  }
  COT_ASSIGN(const Json session, options.token_file.empty()
                                     ? RunDeviceFlow(nodes, options.provider)
                                     : CheckTokenFile(nodes, options.token_file));
  SavedLogin login{session["user"].Text(), session["token"].Text(), session["until_s"].Int()};
  UseToken(login.token);
  // The login is then also found through the cluster's other nodes.
  if (const auto members = FindNodes(options.cluster, kLoginLookupTimeout))
    nodes.insert(nodes.end(), members->begin(), members->end());
  COT_TRY(SaveLogin(nodes, login));
  return login;
}

int RunLogin(const LoginOptions& options) {
  const Result<SavedLogin> login = LogInAndSave(options);
  if (!login) return Complain(login.error());
  if (options.format == OutputFormat::kJson) {
    Json document = Json::Object();
    document.Set("user", login->user).Set("until_s", login->until_s);
    if (options.print_token) document.Set("token", login->token);
    fmt::print("{}\n", document.ToText());
  } else if (options.print_token) {
    fmt::print("{}\n", login->token);
  } else {
    fmt::print("Logged in as {} until {}.\n", Printable(login->user),
               security::DateText(login->until_s));
  }
  return kExitOk;
}

/// Returns whether there was a token. A saved one is kept if revoking fails, for another attempt.
Result<bool> RevokeAndForget(const LoginOptions& options) {
  COT_ASSIGN(const std::vector<NodeView> nodes, NodesForLogin(options.cluster));
  const std::string& token = TokenInUse();
  if (token.empty()) return false;
  const Result<Json> revoked = PostToAnyNode(nodes, "/logout", Json::Object());
  const bool already_invalid = !revoked && revoked.error().code == ErrorCode::kPermissionDenied;
  const std::optional<SavedLogin> saved = FindSavedLogin(nodes);
  const bool is_saved = saved && saved->token == token;
  // This error means that authentication is disabled.
  const bool unneeded = is_saved && !revoked && revoked.error().code == ErrorCode::kUnimplemented;
  if (!revoked && !already_invalid && !unneeded) return std::unexpected(revoked.error());
  if (is_saved) COT_TRY(SaveLogin(nodes, std::nullopt));
  return true;
}

int RunLogout(const LoginOptions& options) {
  const Result<bool> ended = RevokeAndForget(options);
  if (!ended) return Complain(ended.error());
  const char* const text =
      *ended ? "Logged out. The token is no longer valid." : "There is no login for this cluster.";
  fmt::print("{}\n", options.format == OutputFormat::kJson
                         ? Json::Object().Set("logged_out", *ended).ToText()
                         : text);
  return kExitOk;
}

}  // namespace

Result<std::string> SecondsArgument(const std::string& duration) {
  if (duration.empty()) return "";
  COT_ASSIGN(const Duration parsed, ParseDuration(duration));
  return fmt::to_string(std::chrono::ceil<std::chrono::seconds>(parsed).count());
}

void AddLoginCommands(Command& app, Run& run) {
  const auto options = std::make_shared<LoginOptions>();
  Command* login = app.AddSubcommand("login", "Log in through the OpenID Connect provider.");
  MakeClusterCommand(*login, run, options->cluster, options->format,
                     [options] { return RunLogin(*options); });
  login
      ->AddOption(
          "--token-file", options->token_file,
          "use the provider's token in this file, or from stdin with -, instead of a browser")
      ->TypeName("FILE");
  login
      ->AddOption("--provider", options->provider,
                  "start a new login at this provider, if the cluster has several")
      ->TypeName("NAME");
  login->AddFlag(
      "--print-token", options->print_token,
      "print the saved token for SQL, Kafka or HTTP clients, logging in first if needed");
  login->SetFooter(
      "Later commands for this cluster use the saved login until it expires. --user, "
      "COTERIE_TOKEN and COTERIE_TOKEN_FILE take precedence over it.");
  Command* logout =
      app.AddSubcommand("logout", "Revoke the saved login or COTERIE_TOKEN on every node.");
  MakeClusterCommand(*logout, run, options->cluster, options->format,
                     [options] { return RunLogout(*options); });
}

}  // namespace coterie::cli
