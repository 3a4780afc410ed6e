#pragma once

#include <optional>

#include "sql/stats/record.h"

namespace coterie::sql {

/// What is assumed without statistics, as in PostgreSQL.
namespace default_share {
inline constexpr double kEqual = 0.005;
inline constexpr double kInequality = 1.0 / 3;
inline constexpr double kRange = 0.005;
inline constexpr double kUnknown = 0.5;
}  // namespace default_share

/// How the values of a column or an index expression are spread over a table's rows. Shares are of
/// all rows. Values that it is asked about are held as its type's are, and are not NULL.
struct Distribution {
  Oid type = 0;
  const ColumnStatistics* statistics = nullptr;  ///< null: there are none
  double rows = 1;
  double added_share = 0;  ///< of rows that are newer than the statistics
  bool unique = false;
  bool not_null = false;

  struct Bound {
    Datum value;
    bool inclusive = false;
  };

  /// Whether any values are known.
  bool has_values() const;
  double NullShare() const;
  /// Nullopt: it is not known.
  std::optional<double> Distinct() const;
  /// Of the rows that are neither NULL nor have a common value.
  double UncommonShare() const;
  /// Of a value that is not known.
  double AverageShare() const;
  /// Whether the share of a value may be far from that.
  bool IsSkewed() const;
  double ShareOf(const Datum& value) const;
  /// Nullopt: that side has no bound. Requires: has_values().
  double ShareBetween(const std::optional<Bound>& low, const std::optional<Bound>& high) const;
  /// The value as this type holds it, or one near it; nullopt: there is none.
  std::optional<Datum> Convert(Oid from, const Datum& value) const;
};

/// The share of all pairs of rows in which the two are equal.
double JoinShare(const Distribution& a, const Distribution& b);

}  // namespace coterie::sql
