#pragma once

#include <string>

namespace coterie {

/// The first key behind all that begin with `prefix`, in the order of unsigned bytes. "": there is
/// none, as `prefix` is empty or all 0xff.
inline std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) ++prefix.back();
  return prefix;
}

}  // namespace coterie
