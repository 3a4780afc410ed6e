#include <cstddef>
#include <string_view>

#include "sql/types/extensions/extension.h"

namespace coterie::sql {

// run/index/amcheck.h implements the functions.
ExtensionDefinition AmcheckExtension() {
  ExtensionDefinition out{.name = "amcheck",
                          .version = "1.3",
                          .comment = "functions that compare an index with its table",
                          .older_versions = {"1.0", "1.1", "1.2"},
                          .trusted = false};
  const auto add_overloads = [&out](std::string_view name, std::size_t count) {
    constexpr std::string_view kArguments[] = {"index", "heapallindexed", "rootdescend"};
    ExtensionFunction function{.name = name,
                               .arguments = {},
                               .result = type_oid::kVoid,
                               .volatility = 'v',
                               .is_public = false};
    for (std::size_t i = 0; i < count; ++i) {
      function.oid = kAmcheckOids + static_cast<Oid>(out.functions.size());
      function.arguments.push_back(i == 0 ? type_oid::kRegclass : type_oid::kBool);
      function.names.push_back(kArguments[i]);
      out.functions.push_back(function);
    }
  };
  add_overloads("bt_index_check", 2);
  add_overloads("bt_index_parent_check", 3);
  return out;
}

}  // namespace coterie::sql
