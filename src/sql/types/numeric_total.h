#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/numeric.h"
#include "sql/types/small_numeric.h"

namespace coterie::sql {

/// A sum of many: small ones are added without an allocation.
class NumericTotal {
 public:
  void Add(std::int64_t value) { AddSmall(value, 0); }
  void Add(SmallNumeric value) {
    if (value.scale != scale_) return AddSmall(value.units, value.scale);
    small_ += value.units;
  }
  void Add(std::string_view packed);
  void Add(const NumericTotal& other);
  Numeric Value() const;
  /// The same as a Datum holds it, though it may have too many digits unless it is_small().
  std::string Packed() const;
  bool is_small() const;

 private:
  void AddSmall(std::int64_t units, int scale);

  __int128 small_ = 0;  // times 10^scale_
  int scale_ = 0;       // never gets less
  Numeric rest_{};
};

}  // namespace coterie::sql
