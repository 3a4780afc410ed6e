#pragma once

#include <string>

namespace coterie::node {

/// Who changes users, as the audit log names them. All empty: the node itself.
struct Author {
  std::string door{};
  std::string client{};  ///< its address
  std::string user{};    ///< empty without a login
};

}  // namespace coterie::node
