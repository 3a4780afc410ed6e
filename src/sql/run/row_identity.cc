#include "sql/run/row_identity.h"

#include <bit>
#include <cmath>
#include <string>
#include <utility>

#include "sql/expr/row_tid.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/types/hashing/value_hash.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

SqlResult<Datum> TidOfPrimaryKey(std::span<const Datum> arguments, Execution& /*execution*/) {
  const Array& record = arguments[0].array();
  if (record.elements[0].is_null()) return Datum();
  std::string tid(kFirstTid);
  for (std::size_t i = 0; i < record.elements.size(); ++i)
    AppendKey(record.fields[i], record.elements[i], false, tid);
  return Datum(std::move(tid));
}

SqlResult<Datum> TidOfStoredKey(std::span<const Datum> arguments, Execution& /*execution*/) {
  return Datum(std::string(kFirstTid) + arguments[0].text());
}

/// It depends only on the row and the seed, so a scan that is repeated gives the same sample.
SqlResult<Datum> IsRowInSample(std::span<const Datum> arguments, Execution& x) {
  if (arguments[1].is_null()) return Refuse("2202H", "TABLESAMPLE parameter cannot be null");
  const bool repeatable = arguments.size() > 3;
  if (repeatable && arguments[3].is_null())
    return Refuse("2202G", "TABLESAMPLE REPEATABLE parameter cannot be null");
  const double percent = arguments[1].real();
  if (std::isnan(percent) || percent < 0 || percent > 100)
    return Refuse("2202H", "sample percentage must be between 0 and 100");
  if (!repeatable && x.sample_seed == 0) x.sample_seed = x.world.random().Next() | 1U;
  const std::uint64_t seed =
      repeatable ? std::bit_cast<std::uint64_t>(arguments[3].real() + 0.0)  // -0 becomes 0
                 : x.sample_seed + static_cast<std::uint64_t>(arguments[2].integer());
  const std::uint64_t hash = PostgresHashOfBytes(arguments[0].text(), seed);
  return Datum(std::ldexp(static_cast<std::uint32_t>(hash), -32) < percent / 100);
}

SqlResult<Datum> XminOfCatalog(std::span<const Datum> /*arguments*/, Execution& x) {
  constexpr std::uint64_t kFirstNormalXid = 3;
  const auto xid = static_cast<std::uint32_t>(x.session.catalog->version() + kFirstNormalXid);
  return Datum(std::int64_t{xid});
}

}  // namespace

const SessionFunction& CatalogVersionFunction() {
  static const SessionFunction function{
      .name = "xmin", .arguments = {}, .result = type_oid::kXid, .call = XminOfCatalog};
  return function;
}

const SessionFunction& TidOfPrimaryKeyFunction() {
  static const SessionFunction function{.name = "ctid",
                                        .arguments = {type_oid::kRecord},
                                        .result = type_oid::kTid,
                                        .call = TidOfPrimaryKey};
  return function;
}

const SessionFunction& TidOfKeyFunction() {
  static const SessionFunction function{.name = "ctid",
                                        .arguments = {type_oid::kBytea},
                                        .result = type_oid::kTid,
                                        .call = TidOfStoredKey};
  return function;
}

const SessionFunction& SampleFunction() {
  static const SessionFunction function{
      .name = "tablesample",
      .arguments = {type_oid::kTid, type_oid::kFloat4, type_oid::kInt4, type_oid::kFloat8},
      .result = type_oid::kBool,
      .strict = false,
      .defaults = 1,
      .call = IsRowInSample};
  return function;
}

}  // namespace coterie::sql
