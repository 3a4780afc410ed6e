#include "client/contexts.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/user_text.h"
#include "client/json.h"
#include "client/listed.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

constexpr std::string_view kFile = "/contexts.json";

}  // namespace

std::string ConfigDirectory() {
  const auto config = Environment("XDG_CONFIG_HOME");
  if (config && !config->empty()) return *config + "/coterie";
  return Environment("HOME").value_or("") + "/.config/coterie";
}

Context* Contexts::Find(std::string_view name) {
  const auto found = std::ranges::find(all, name, &Context::name);
  return found == all.end() ? nullptr : &*found;
}

Result<Contexts> ReadContexts() {
  const std::string path = ConfigDirectory() + std::string(kFile);
  const Result<std::string> text = ReadTextFile(path);
  if (!text && text.error().code == ErrorCode::kNotFound) return Contexts();
  if (!text) return std::unexpected(text.error());
  const Result<Json> document = Json::Parse(std::string(user_text::WithoutBom(*text)));
  if (!document || document->kind() != Json::Kind::kObject) {
    return Fail(ErrorCode::kInvalidConfig, path + " is not a JSON object with contexts.");
  }
  Contexts contexts{.in_use = (*document)["in_use"].Text(), .all = {}};
  for (const Json& one : (*document)["contexts"].items()) {
    Context context{.name = one["name"].Text(),
                    .endpoints = {},
                    .certs = one["certs"].Text(),
                    .user = one["user"].Text()};
    for (const Json& endpoint : one["endpoints"].items()) {
      context.endpoints.push_back(endpoint.Text());
    }
    contexts.all.push_back(std::move(context));
  }
  return contexts;
}

Status WriteContexts(const Contexts& contexts) {
  Json all = Json::Array();
  for (const Context& context : contexts.all) {
    Json endpoints = Json::Array();
    for (const std::string& endpoint : context.endpoints) endpoints.Push(endpoint);
    Json one = Json::Object();
    one.Set("name", context.name)
        .Set("endpoints", std::move(endpoints))
        .Set("certs", context.certs)
        .Set("user", context.user);
    all.Push(std::move(one));
  }
  Json document = Json::Object();
  document.Set("in_use", contexts.in_use).Set("contexts", std::move(all));
  COT_TRY(MakeDirectories(ConfigDirectory()));
  return WriteTextFile(ConfigDirectory() + std::string(kFile),
                       document.ToText(/*indented=*/true) + "\n");
}

Result<std::optional<Context>> ChooseContext(const std::string& named) {
  COT_ASSIGN(Contexts contexts, ReadContexts());
  std::string name = named.empty() ? Environment("COTERIE_CONTEXT").value_or("") : named;
  if (name.empty()) name = contexts.in_use;
  if (name.empty()) return std::nullopt;
  if (const Context* const found = contexts.Find(name)) return *found;
  std::vector<std::string> names;
  for (const Context& context : contexts.all) names.push_back(context.name);
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("There is no context '{}'{}.", name,
                          names.empty() ? "" : "; the contexts are " + Listed(names)));
}

}  // namespace coterie::cli
