// `coterie user key`: a user's access keys for S3 and SQS.
#include <fmt/format.h>

#include <memory>
#include <string>

#include "base/text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/exit_code.h"
#include "cli/security/login_commands.h"
#include "client/process_terminal.h"
#include "security/authority.h"

namespace coterie::cli {
namespace {

struct AccessKeyOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name, id, secret_file, valid_for;
  std::string overlap = "24h";
};

std::string KeyDateText(const Json& date, const char* absent) {
  return date.IsNull() ? absent : security::DateText(date.Int());
}

Result<Json> RequestKeys(const AccessKeyOptions& options, const std::string& action) {
  AdminRequest request{.method = "GET", .path = "/access-keys", .query = {}, .body = {}};
  if (action == "list") {
    request.query = "user=" + text::PercentEncode(options.name);
    return AskCluster(options.cluster, request, kChangePatience);
  }
  COT_ASSIGN(const std::string valid_for_s, SecondsArgument(options.valid_for));
  COT_ASSIGN(const std::string overlap_s, SecondsArgument(options.overlap));
  Json change = Json::Object();
  change.Set("do", action)
      .Set("user", options.name)
      .Set("access_key_id", options.id)
      .Set("valid_for_s", valid_for_s)
      .Set("overlap_s", overlap_s);
  if (action == "import") {
    COT_ASSIGN(const std::string secret, options.secret_file.empty()
                                             ? AskSecret("Secret access key: ")
                                             : ReadSecret(options.secret_file));
    change.Set("secret_access_key", secret);
  }
  request.method = "POST";
  request.body = change.ToText();
  return AskCluster(options.cluster, request, kChangePatience);
}

void PrintKeyResponse(const Json& response, const std::string& action) {
  const std::string& id = response["access_key_id"].Text();
  if (action == "list") {
    fmt::print("{:<24} {:<24} {}\n", "access key ID", "created", "expires");
    for (const Json& key : response["access_keys"].items()) {
      fmt::print("{:<24} {:<24} {}\n", Printable(key["access_key_id"].Text()),
                 KeyDateText(key["created_s"], "(derived)"), KeyDateText(key["until_s"], "never"));
    }
  } else if (action == "import" || action == "remove") {
    fmt::print("{} access key {}.\n", action == "import" ? "Imported" : "Removed", id);
  } else {
    fmt::print("aws_access_key_id = {}\naws_secret_access_key = {}\n", id,
               response["secret_access_key"].Text());
  }
  if (action == "rotate") {
    fmt::print(stderr, "Switch your clients to the new key before {}.\n",
               KeyDateText(response["old_until_s"], ""));
  }
}

int RunKeyCommand(const AccessKeyOptions& options, const std::string& action) {
  const Result<Json> response = RequestKeys(options, action);
  if (!response) return Complain(response.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", response->ToText(/*indented=*/true));
  } else {
    PrintKeyResponse(*response, action);
  }
  return kExitOk;
}

}  // namespace

void AddAccessKeyCommands(Command& user, Run& run) {
  Command* key = user.AddSubcommand("key", "Manage a user's access keys for S3 and SQS.");
  key->RequireSubcommand();
  const auto options = std::make_shared<AccessKeyOptions>();
  const auto add = [&](const std::string& action, const char* help) {
    Command* command = key->AddSubcommand(action, help);
    MakeClusterCommand(*command, run, options->cluster, options->format,
                       [options, action] { return RunKeyCommand(*options, action); });
    command->AddOption("name", options->name, "user name")->Required();
    return command;
  };
  Command* create = add("create", "Create an access key, and print its secret.");
  Command* imported = add("import", "Add an access key that clients already have.");
  imported->AddOption("id", options->id, "access key ID")->Required();
  imported
      ->AddOption("--secret-file", options->secret_file,
                  "read the secret key from this file, or from stdin with - (default: prompt)")
      ->TypeName("FILE");
  Command* rotate = add("rotate", "Create an access key, and expire old ones after an overlap.");
  rotate->AddOption("id", options->id, "the key to replace (default: all of the user's keys)");
  rotate->AddOption("--overlap", options->overlap, "how long the old keys stay valid")
      ->TypeName("DURATION")
      ->ShowDefault();
  for (Command* command : {create, imported, rotate}) {
    command
        ->AddOption("--valid-for", options->valid_for,
                    "how long the new key is valid (default: no expiry)")
        ->TypeName("DURATION");
  }
  add("remove", "Remove an access key at once.")
      ->AddOption("id", options->id, "access key ID")
      ->Required();
  add("list", "List a user's valid access keys, without their secrets.");
}

}  // namespace coterie::cli
