#include "sql/types/collation/builtin.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "sql/types/collation/locales.h"

namespace coterie::sql {

std::span<const BuiltInCollation> BuiltInCollations() {
  static const std::vector<BuiltInCollation> collations = [] {
    std::vector<BuiltInCollation> all = {{kDefaultCollation, "default", 'd', ""},
                                         {kCCollation, "C", 'c', "C"},
                                         {kPosixCollation, "POSIX", 'c', "POSIX"},
                                         {kUcsBasicCollation, "ucs_basic", 'c', "C"},
                                         {kCUtf8Collation, "C.utf8", 'c', "C.utf8"}};
    Oid oid = kFirstIcuCollation;
    for (const auto word : std::views::split(kIcuLocales, ' ')) {
      const std::string_view locale(word.begin(), word.end());
      if (!locale.empty()) all.push_back({oid++, std::string(locale) + "-x-icu", 'i', locale});
    }
    return all;
  }();
  return collations;
}

const BuiltInCollation* FindBuiltInCollation(Oid oid) {
  const std::span<const BuiltInCollation> all = BuiltInCollations();
  const auto found = std::ranges::lower_bound(all, oid, {}, &BuiltInCollation::oid);
  return found == all.end() || found->oid != oid ? nullptr : &*found;
}

const BuiltInCollation* FindBuiltInCollation(std::string_view name) {
  const std::span<const BuiltInCollation> all = BuiltInCollations();
  const auto found = std::ranges::find(all, name, &BuiltInCollation::name);
  return found == all.end() ? nullptr : &*found;
}

}  // namespace coterie::sql
