#include "sql/catalog/view_options.h"

#include "sql/types/type.h"

namespace coterie::sql {

std::string_view CheckOptionOf(const catalog::Relation& view) {
  for (const std::string_view option : view.options()) {
    const std::size_t sign = option.find('=');
    if (option.substr(0, sign) == kCheckOption) return option.substr(sign + 1);
  }
  return "";
}

bool IsViewOptionOn(const catalog::Relation& view, std::string_view name) {
  for (const std::string_view option : view.options()) {
    const std::size_t sign = option.find('=');
    if (option.substr(0, sign) != name) continue;
    const SqlResult<Datum> on = FromText(type_oid::kBool, -1, option.substr(sign + 1), {});
    return on && on->boolean();
  }
  return false;
}

}  // namespace coterie::sql
