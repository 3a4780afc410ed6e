#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// What `coterie login` keeps in logins.json, beside the contexts. A login is used only for nodes
/// that its cluster had, so that no other cluster sees the token.
struct SavedLogin {
  std::string user;
  std::string token;
  std::int64_t until_s = 0;  ///< in seconds since 1970
};

/// The login for these nodes; nullopt: there is none, or it has expired.
std::optional<SavedLogin> FindSavedLogin(const std::vector<NodeView>& nodes);
/// Replaces the login for these nodes, or removes it if `login` is nullopt. The file is readable
/// by its owner alone. Error kIo.
Status SaveLogin(const std::vector<NodeView>& nodes, const std::optional<SavedLogin>& login);

}  // namespace coterie::cli
