// `coterie auth oidc`: the OpenID Connect provider, and the roles of its groups.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <memory>
#include <string>
#include <vector>

#include "cli/common/cluster_command.h"
#include "cli/common/exit_code.h"
#include "cli/security/login_commands.h"
#include "client/process_terminal.h"

namespace coterie::cli {
namespace {

constexpr Duration kOidcShowTimeout = 2s;

struct OidcOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string provider, issuer, client_id, client_secret_file;
  std::string device_client_id, device_client_secret_file, program_groups_claim;
  std::vector<std::string> audiences;
  std::string user_claim = "sub";
  std::string groups_claim = "groups";
  std::vector<std::string> scopes;
  std::string session;
  std::string group, role;
};

std::string JoinedTexts(const Json& array) {
  std::vector<std::string> texts;
  for (const Json& item : array.items()) texts.push_back(Printable(item.Text()));
  return fmt::to_string(fmt::join(texts, ", "));
}

void PrintProvider(const Json& oidc) {
  const auto row = [](const char* name, const std::string& value) {
    fmt::print("{:<16} {}\n", name, value.empty() ? "-" : Printable(value));
  };
  const std::int64_t session_s = oidc["session_s"].Int();
  const std::string provider = oidc["name"].Text();
  if (!provider.empty()) row("provider", provider);
  row("issuer", oidc["issuer"].Text());
  row("client ID", oidc["client_id"].Text());
  row("client secret", oidc["has_client_secret"].Bool() ? "set" : "none");
  row("device client", oidc["device_client_id"].Text());
  row("other audiences", JoinedTexts(oidc["audiences"]));
  row("user claim", oidc["user_claim"].Text());
  row("groups claim", oidc["groups_claim"].Text());
  row("program groups", oidc["program_groups_claim"].Text());
  row("scopes", oidc["scopes"].Text());
  row("session", session_s == 0 ? "until the ID token expires" : fmt::format("{} s", session_s));
  for (const Json& group : oidc["groups"].items())
    row("group", fmt::format("{} -> {}", group["name"].Text(), JoinedTexts(group["roles"])));
  if (oidc["groups"].items().empty())
    fmt::print(
        "No group is mapped, so every login is refused. Next: coterie auth oidc map GROUP ROLE{}\n",
        provider.empty() ? "" : " --provider " + Printable(provider));
}

void PrintOidcSettings(const Json& oidc) {
  bool printed = oidc["enabled"].Bool();
  if (printed) PrintProvider(oidc);
  for (const Json& provider : oidc["named_providers"].items()) {
    if (printed) fmt::print("\n");
    PrintProvider(provider);
    printed = true;
  }
  if (!printed) fmt::print("No OpenID Connect provider is configured.\n");
}

Result<Json> PostOidcChange(const OidcOptions& options, Json change) {
  change.Set("provider", options.provider);
  return AskCluster(
      options.cluster,
      {.method = "POST", .path = "/oidc-providers", .query = {}, .body = change.ToText()},
      kChangePatience);
}

Result<std::string> ReadClientSecret(const std::string& path) {
  if (path.empty()) return "";
  COT_ASSIGN(std::string secret, ReadSecret(path));
  if (secret.empty()) return Fail(ErrorCode::kInvalidArgument, "The client secret is empty.");
  return secret;
}

Result<Json> EnableProvider(const OidcOptions& options) {
  COT_ASSIGN(const std::string secret, ReadClientSecret(options.client_secret_file));
  COT_ASSIGN(const std::string device_secret, ReadClientSecret(options.device_client_secret_file));
  COT_ASSIGN(const std::string session_s, SecondsArgument(options.session));
  Json change = Json::Object();
  change.Set("do", "enable")
      .Set("issuer", options.issuer)
      .Set("client_id", options.client_id)
      .Set("client_secret", secret)
      .Set("device_client_id", options.device_client_id)
      .Set("device_client_secret", device_secret)
      .Set("program_groups_claim", options.program_groups_claim)
      .Set("audiences", fmt::to_string(fmt::join(options.audiences, " ")))
      .Set("user_claim", options.user_claim)
      .Set("groups_claim", options.groups_claim)
      .Set("scopes", fmt::to_string(fmt::join(options.scopes, " ")))
      .Set("session_s", session_s);
  return PostOidcChange(options, change);
}

void AddProviderOptions(Command& command, OidcOptions& options) {
  command.AddOption("--issuer", options.issuer, "the provider's URL, exactly as in its tokens")
      ->TypeName("URL")
      ->Required();
  command.AddOption("--client-id", options.client_id, "the cluster's client ID at the provider")
      ->TypeName("ID")
      ->Required();
  command
      .AddOption("--client-secret-file", options.client_secret_file,
                 "read the client secret from this file, or from stdin with - (default: none)")
      ->TypeName("FILE");
  command
      .AddOption("--device-client-id", options.device_client_id,
                 "a separate client for `coterie login` (default: the same client)")
      ->TypeName("ID");
  command
      .AddOption("--device-client-secret-file", options.device_client_secret_file,
                 "read that client's secret from this file (default: none)")
      ->TypeName("FILE");
  command
      .AddOption("--audience", options.audiences,
                 "also accept tokens for these audiences, besides the client ID")
      ->TypeName("NAME,...")
      ->Delimiter(',');
  command.AddOption("--user-claim", options.user_claim, "the claim that has the user's name")
      ->TypeName("CLAIM")
      ->ShowDefault();
  command
      .AddOption("--groups-claim", options.groups_claim,
                 "the claim that has the user's groups; dots reach into objects")
      ->TypeName("CLAIM")
      ->ShowDefault();
  command
      .AddOption("--program-groups-claim", options.program_groups_claim,
                 "the claim to use if a program's token has no groups claim, such as roles or sub")
      ->TypeName("CLAIM");
  command
      .AddOption("--scopes", options.scopes,
                 "what the console and `coterie login` request (default: openid,profile,email)")
      ->TypeName("SCOPE,...")
      ->Delimiter(',');
  command
      .AddOption("--session", options.session,
                 "how long their logins last (default: until the ID token expires)")
      ->TypeName("DURATION");
}

}  // namespace

void AddOidcCommands(Command& auth, Run& run) {
  Command* oidc =
      auth.AddSubcommand("oidc", "Let users log in through an OpenID Connect provider.");
  oidc->RequireSubcommand();
  const auto options = std::make_shared<OidcOptions>();
  const auto add = [&](const char* name, const char* help, auto request) -> Command& {
    Command* command = oidc->AddSubcommand(name, help);
    MakeClusterCommand(*command, run, options->cluster, options->format, [options, request] {
      const Result<Json> settings = request(*options);
      if (!settings) return Complain(settings.error());
      if (options->format == OutputFormat::kJson) {
        fmt::print("{}\n", settings->ToText(/*indented=*/true));
      } else {
        PrintOidcSettings(*settings);
      }
      return kExitOk;
    });
    return *command;
  };
  const auto change = [&](const char* name, const char* help, auto request) -> Command& {
    Command& command = add(name, help, request);
    command
        .AddOption("--provider", options->provider,
                   "a provider other than the default one; its users are called NAME:USER")
        ->TypeName("NAME");
    return command;
  };
  const auto post = [](const char* action) {
    return [action](const OidcOptions& given) {
      return PostOidcChange(
          given,
          Json::Object().Set("do", action).Set("group", given.group).Set("role", given.role));
    };
  };
  AddProviderOptions(
      change("enable", "Set the provider, or replace its settings and keep the mapped groups.",
             EnableProvider),
      *options);
  change("disable", "Remove the provider and its mapped groups, and end its users' logins.",
         post("disable"));
  add("show", "Show each provider's settings and mapped groups.",
      [](const OidcOptions& given) { return NewestMap(given.cluster, "/oidc", kOidcShowTimeout); });
  for (Command* command :
       {&change("map", "Give the members of a provider's group a role.", post("map")),
        &change("unmap", "Stop giving the members of a group a role.", post("unmap"))}) {
    command->AddOption("group", options->group, "the group's name in tokens")->Required();
    command->AddOption("role", options->role, "role name")->Required();
  }
}

}  // namespace coterie::cli
