#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "client/contexts.h"
#include "client/json.h"
#include "client/listed.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

struct ContextOptions {
  Context context;
  OutputFormat format = OutputFormat::kText;
};

/// Reads them, has `change` change them, and writes them.
template <class Change>
int Edit(Change change) {
  Result<Contexts> contexts = ReadContexts();
  if (!contexts) return Complain(contexts.error());
  const Status changed = change(*contexts);
  if (!changed) return Complain(changed.error());
  const Status written = WriteContexts(*contexts);
  return written ? static_cast<int>(kExitOk) : Complain(written.error());
}

Status Unknown(const std::string& name) {
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("There is no context '{}'. See `coterie context list`.", name));
}

int AddOne(const ContextOptions& options) {
  return Edit([&](Contexts& contexts) {
    Context context = options.context;
    if (!context.certs.empty()) context.certs = AbsolutePath(context.certs);
    if (Context* const known = contexts.Find(context.name)) {
      *known = std::move(context);
    } else {
      contexts.all.push_back(std::move(context));
    }
    return Ok();
  });
}

int UseOne(const ContextOptions& options) {
  return Edit([&](Contexts& contexts) -> Status {
    const std::string& name = options.context.name;
    if (name != "none" && contexts.Find(name) == nullptr) return Unknown(name);
    contexts.in_use = name == "none" ? "" : name;
    return Ok();
  });
}

int RemoveOne(const ContextOptions& options) {
  return Edit([&](Contexts& contexts) -> Status {
    const std::string& name = options.context.name;
    if (contexts.Find(name) == nullptr) return Unknown(name);
    std::erase_if(contexts.all, [&](const Context& one) { return one.name == name; });
    if (contexts.in_use == name) contexts.in_use.clear();
    return Ok();
  });
}

int ListAll(const ContextOptions& options) {
  const Result<Contexts> contexts = ReadContexts();
  if (!contexts) return Complain(contexts.error());
  if (options.format == OutputFormat::kText) {
    fmt::print("  {:<16} {:<40} {:<12} {}\n", "context", "endpoints", "user", "certificates");
  }
  Json all = Json::Array();
  for (const Context& one : contexts->all) {
    const bool in_use = one.name == contexts->in_use;
    if (options.format == OutputFormat::kText) {
      fmt::print("{} {:<16} {:<40} {:<12} {}\n", in_use ? '*' : ' ', one.name,
                 Listed(one.endpoints), one.user, one.certs);
      continue;
    }
    Json row = Json::Object();
    row.Set("name", one.name)
        .Set("in_use", in_use)
        .Set("endpoints", Listed(one.endpoints))
        .Set("user", one.user)
        .Set("certs", one.certs);
    all.Push(std::move(row));
  }
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", all.ToText(/*indented=*/true));
  return kExitOk;
}

std::shared_ptr<ContextOptions> AddContextAction(Command& parent, Run& run, const std::string& name,
                                                 const std::string& help,
                                                 int (*perform)(const ContextOptions&)) {
  Command* command = parent.AddSubcommand(name, help);
  const auto options = std::make_shared<ContextOptions>();
  if (perform == ListAll) {
    AddOutput(*command, options->format);
  } else {
    command->AddOption("name", options->context.name, "context name, such as prod")->Required();
  }
  if (perform == AddOne) {
    command
        ->AddOption("--endpoints", options->context.endpoints,
                    "admin addresses of the cluster's nodes")
        ->TypeName("HOST:PORT,...")
        ->Delimiter(',')
        ->Required();
    command
        ->AddOption("--certs", options->context.certs,
                    "directory with ca.crt and, for a client certificate, tls.crt and tls.key")
        ->TypeName("DIRECTORY");
    command->AddOption("--user", options->context.user, "user to log in as")->TypeName("NAME");
  }
  command->OnChosen(
      [&run, options, perform] { run = [options, perform] { return perform(*options); }; });
  return options;
}

}  // namespace

void AddContexts(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "context", "Save cluster connection settings under a name, and select the current one.");
  command->RequireSubcommand();
  command->SetFooter(R"(Examples:
  coterie context add prod --endpoints 10.0.0.1:7070,10.0.0.2:7070 --user alice
  coterie context list
  coterie context use none

A command uses the first of these that is set: --endpoints, --dir or --context; COTERIE_ENDPOINTS;
COTERIE_CONTEXT; the current context. Otherwise it uses the local cluster.)");
  AddContextAction(*command, run, "add", "Add or replace a context.", AddOne);
  AddContextAction(*command, run, "use",
                   "Select the current context, or clear it with the name none.", UseOne);
  AddContextAction(*command, run, "list", "List contexts; * marks the current one.", ListAll);
  AddContextAction(*command, run, "remove", "Remove a context.", RemoveOne);
}

}  // namespace coterie::cli
