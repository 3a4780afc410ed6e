#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "json/writer.h"
#include "node/kind/ranges.h"
#include "runtime/memory_budget.h"

namespace coterie::node {

inline constexpr std::size_t kOperationsMax = 1000;
inline constexpr std::uint32_t kScanItemsMax = 10'000;

/// One step of a transaction over ranges, as JSON says it.
struct RangeOperation {
  enum class Kind : std::uint8_t {
    kGet,  ///< {"op":"get","key":K} answers {"value":V}, V null: there is none
    /// {"op":"scan","from":K,"to":K,"limit":N,"reverse":B}: [from, to) answers {"items":[..]}
    kScan,
    kPut,     ///< {"op":"put","key":K,"value":V}
    kDelete,  ///< {"op":"delete","key":K}
    kAdd,     ///< {"op":"add","key":K,"amount":N} answers {"value":V}; what is not there counts 0
    kExpect,  ///< {"op":"expect","key":K,"value":V}: unless it is so, nothing happens
  };
  Kind kind = Kind::kGet;
  std::string key;  ///< of a scan: where it begins
  std::string end;
  std::optional<std::string> value;
  std::int64_t amount = 0;
  std::uint32_t limit = 0;
  bool reverse = false;
};

/// Those of {"operations":[...]}. Errors: kInvalidArgument, naming the member; kTooManyOperations.
Result<std::vector<RangeOperation>> ParseOperations(std::string_view body);

/// The first key behind those of SQL, which begin with the byte 01.
inline constexpr std::string_view kAfterSqlKeys = "\2";
/// For a client that row-level security or SQL's privileges can limit. Error: kPermissionDenied.
Status CheckNotSqlKey(std::string_view key);
/// CheckNotSqlKey for each operation. A scan from the first key on begins behind SQL's instead.
Status KeepOffSqlKeys(std::vector<RangeOperation>& operations);

/// "at_ms" beside them: they only read, as it was then; 0: it is not there. Error kInvalidArgument.
Result<std::uint64_t> ParseAtMs(std::string_view body);

/// kAdd's: a number in decimal that holds `before` (nullopt: 0) and that more. Errors:
/// kNotAnInteger, kOverflow.
Result<std::string> SumOf(const std::optional<std::string>& before, std::int64_t amount);

/// The result of a scan that found `count` items. It says so if the default limit has ended it.
json::Object ScanResultOf(const RangeOperation& scan, const json::Array& items, std::size_t count);

/// What a transaction of such steps has come to.
struct RangeResults {
  json::Array list;        ///< one result for each operation
  std::string unexpected;  ///< the key that was not as expected; else ""
  /// For the results and the reply that is made of them. Without an account, nothing is refused.
  runtime::Reservation memory{};
};
/// Runs them one after the other; `results` begins anew. All outlive the call. Errors: those of
/// RangeTransaction; kOverloaded; kNotAnInteger, kOverflow; kCancelled: a key was not as expected.
runtime::Task<Status> RunOperations(RangeTransaction* transaction,
                                    const std::vector<RangeOperation>* operations,
                                    RangeResults* results);

/// Parses and runs the operations that a saga's step or a distributed transaction has stored, and
/// returns their results as a JSON array. Errors: as ParseOperations and RunOperations;
/// kInvalidArgument, a key is SQL's.
runtime::Task<Result<std::string>> RunStoredOperations(RangeTransaction* transaction,
                                                       std::string body);

}  // namespace coterie::node
