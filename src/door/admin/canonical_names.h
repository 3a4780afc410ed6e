#pragma once

#include <initializer_list>
#include <string>
#include <string_view>

namespace coterie::door::admin {

/// Where a definition has a name, as "/steps/http/method" (arrays add nothing to a path), and the
/// letter case in which it is stored.
struct NameCase {
  std::string_view path;
  bool uppercase = false;
};

/// A JSON definition in the one spelling that every release reads: without a BOM, and with its
/// names in the case of `rules`. Templates (`${...}`), numbers and malformed JSON are kept; if no
/// name changes, so is the layout.
std::string WithCanonicalNames(std::string_view text, std::initializer_list<NameCase> rules);

}  // namespace coterie::door::admin
