#include "sql/run/sort_prefix.h"

#include <array>
#include <bit>
#include <cstdint>

#include "sql/types/forms.h"

namespace coterie::sql {

SortPrefix SortPrefixOf(const std::vector<SortKey>& keys, const Row& row) {
  if (keys.empty()) return 0;
  const SortKey& key = keys.front();
  const Datum& value = row[static_cast<std::size_t>(key.column)];
  // A value that gets the same prefix as NULL is told from it by the full comparison.
  if (value.is_null()) return key.nulls_first ? 0 : ~SortPrefix{0};
  SortPrefix prefix = 0;
  const Form form = FormOf(key.type);
  if (form == Form::kInteger) {
    prefix = static_cast<std::uint64_t>(value.integer()) ^ (std::uint64_t{1} << 63U);
  } else if (form == Form::kText && value.is_text()) {
    static_assert(std::endian::native == std::endian::little);
    std::array<char, sizeof(SortPrefix)> bytes{};
    value.text().copy(bytes.data(), bytes.size());
    const auto [high, low] = std::bit_cast<std::array<std::uint64_t, 2>>(bytes);
    prefix = (SortPrefix{__builtin_bswap64(high)} << 64U) | __builtin_bswap64(low);
  }
  return key.descending ? ~prefix : prefix;
}

}  // namespace coterie::sql
