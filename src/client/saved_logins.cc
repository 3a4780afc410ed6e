#include "client/saved_logins.h"

#include <algorithm>
#include <utility>

#include "client/contexts.h"
#include "client/json.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

std::string LoginsPath() { return ConfigDirectory() + "/logins.json"; }

/// A damaged file counts as empty, since logging in again repairs it.
std::vector<Json> UnexpiredLogins() {
  const Result<std::string> text = ReadTextFile(LoginsPath());
  if (!text) return {};
  const Json document = Json::Parse(*text).value_or(Json());
  std::vector<Json> logins = document["logins"].items();
  std::erase_if(logins, [](const Json& login) { return login["until_s"].Int() <= DateNow(); });
  return logins;
}

/// Its address, and the endpoint as it was given, since a host name's address may change. Plain
/// node names such as "n1" occur in many clusters.
std::vector<std::string> EndpointsOfNode(const NodeView& node) {
  std::vector<std::string> endpoints = {ToText(node.admin)};
  if (node.name.contains(':') && node.name != endpoints.front()) endpoints.push_back(node.name);
  return endpoints;
}

bool LoginCovers(const Json& login, const NodeView& node) {
  const std::vector<std::string> endpoints = EndpointsOfNode(node);
  return std::ranges::any_of(login["endpoints"].items(), [&](const Json& saved) {
    return std::ranges::count(endpoints, saved.Text()) > 0;
  });
}

bool LoginIsFor(const Json& login, const std::vector<NodeView>& nodes) {
  return std::ranges::any_of(nodes, [&](const NodeView& node) { return LoginCovers(login, node); });
}

}  // namespace

std::optional<SavedLogin> FindSavedLogin(const std::vector<NodeView>& nodes) {
  for (const Json& login : UnexpiredLogins()) {
    if (LoginIsFor(login, nodes))
      return SavedLogin{login["user"].Text(), login["token"].Text(), login["until_s"].Int()};
  }
  return std::nullopt;
}

Status SaveLogin(const std::vector<NodeView>& nodes, const std::optional<SavedLogin>& login) {
  KeepFilesPrivate();
  COT_TRY(MakeDirectories(ConfigDirectory()));
  COT_ASSIGN(const FileLock lock, FileLock::Take(LoginsPath() + ".lock"));
  Json logins = Json::Array();
  for (Json& other : UnexpiredLogins()) {
    if (!LoginIsFor(other, nodes)) logins.Push(std::move(other));
  }
  if (login) {
    Json endpoints = Json::Array();
    for (const NodeView& node : nodes) {
      for (std::string& endpoint : EndpointsOfNode(node)) endpoints.Push(std::move(endpoint));
    }
    Json entry = Json::Object();
    entry.Set("endpoints", std::move(endpoints))
        .Set("user", login->user)
        .Set("token", login->token)
        .Set("until_s", login->until_s);
    logins.Push(std::move(entry));
  }
  Json document = Json::Object();
  document.Set("logins", std::move(logins));
  return WriteTextFile(LoginsPath(), document.ToText(/*indented=*/true) + "\n");
}

}  // namespace coterie::cli
