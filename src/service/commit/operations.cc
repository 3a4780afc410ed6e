// Transactions over ranges as JSON.
#include "service/commit/operations.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <set>
#include <utility>

namespace coterie::node {
namespace {

using simdjson::dom::element;
using OperationKind = RangeOperation::Kind;

struct OperationName {
  std::string_view op;
  OperationKind kind;
};
constexpr std::array kOperationNames = {
    OperationName{"get", OperationKind::kGet}, OperationName{"scan", OperationKind::kScan},
    OperationName{"put", OperationKind::kPut}, OperationName{"delete", OperationKind::kDelete},
    OperationName{"add", OperationKind::kAdd}, OperationName{"expect", OperationKind::kExpect}};

std::unexpected<Error> BadOperation(std::string message) {
  return Fail(ErrorCode::kInvalidArgument, std::move(message));
}

Status SetMember(std::string_view name, const element& value, RangeOperation& operation) {
  std::string_view text;
  if (name == "value" && value.is_null()) return Ok();
  if (name == "amount") {
    if (value.get(operation.amount) == simdjson::SUCCESS) return Ok();
    return BadOperation("'amount' must be a whole number.");
  }
  if (name == "reverse") {
    if (value.get(operation.reverse) == simdjson::SUCCESS) return Ok();
    return BadOperation("'reverse' must be true or false.");
  }
  if (name == "limit") {
    std::uint64_t limit = 0;
    if (value.get(limit) != simdjson::SUCCESS || limit > kScanItemsMax) {
      return BadOperation(fmt::format("'limit' must be a number up to {}.", kScanItemsMax));
    }
    operation.limit = static_cast<std::uint32_t>(limit);
    return Ok();
  }
  if (value.get(text) != simdjson::SUCCESS)
    return BadOperation(fmt::format("'{:.64}' must be a string.", name));
  if (name == "op") {
    const auto* word = std::ranges::find(kOperationNames, text, &OperationName::op);
    if (word == kOperationNames.end()) {
      return BadOperation(fmt::format(
          "Unknown operation '{:.64}'; use get, scan, put, delete, add or expect.", text));
    }
    operation.kind = word->kind;
  } else if (name == "key" || name == "from") {
    operation.key = text;
  } else if (name == "to") {
    operation.end = text;
  } else if (name == "value") {
    operation.value = text;
  } else {
    return BadOperation(fmt::format("Unknown field '{:.64}' in an operation.", name));
  }
  return Ok();
}

/// Below it are records of the cluster's own (service/commit/records.h).
constexpr std::string_view kFirstKey = "\1";

Status CheckOperation(RangeOperation& operation) {
  if (operation.kind == OperationKind::kScan && operation.key < kFirstKey)
    operation.key = kFirstKey;
  if (!operation.key.empty() && operation.key < kFirstKey) {
    return BadOperation("Keys that begin with a zero byte are reserved for the cluster.");
  }
  if (operation.kind != OperationKind::kScan && operation.key.empty()) {
    return Fail(ErrorCode::kEmptyKey, "'key' is missing.");
  }
  if (operation.kind == OperationKind::kPut && !operation.value)
    return BadOperation("'value' is missing.");
  return Ok();
}

/// What the keys hold by now that are not only scanned.
using KnownValues = std::map<std::string, std::optional<std::string>>;

/// All that is read before it is written, in one round.
runtime::Task<Result<KnownValues>> ReadKeysAhead(RangeTransaction* transaction,
                                                 const std::vector<RangeOperation>* operations) {
  std::vector<std::string> keys;
  std::set<std::string_view> met;
  for (const RangeOperation& operation : *operations) {
    const bool reads = operation.kind == OperationKind::kGet ||
                       operation.kind == OperationKind::kAdd ||
                       operation.kind == OperationKind::kExpect;
    const bool first = operation.kind != OperationKind::kScan && met.insert(operation.key).second;
    if (reads && first) keys.push_back(operation.key);
  }
  KnownValues known;
  if (keys.empty()) co_return known;
  // A counter by itself: who wants it, too, stands in line.
  const auto adds = [&](const RangeOperation& operation) {
    return operation.kind == OperationKind::kAdd && operation.key == keys.front();
  };
  if (keys.size() == 1 && std::ranges::any_of(*operations, adds)) {
    COT_CO_ASSIGN(auto locked, co_await transaction->Lock(keys, txn::LockMode::kExclusive,
                                                          txn::IfLocked::kWait));
    known[keys.front()] = std::move(locked.front().value);
    co_return known;
  }
  COT_CO_ASSIGN(auto values, co_await transaction->GetMany(keys));
  for (std::size_t n = 0; n < keys.size(); ++n) known[std::move(keys[n])] = std::move(values[n]);
  co_return known;
}

/// A result exists in the list, in the reply's object and in its body.
Status ReserveResult(RangeResults& results, std::size_t bytes) {
  constexpr std::size_t kResultCopies = 3;
  if (!results.memory.TryGrow(kResultCopies * bytes)) return results.memory.Refuse();
  return Ok();
}

runtime::Task<Result<json::Object>> RunOperation(RangeTransaction* transaction,
                                                 const RangeOperation* operation,
                                                 KnownValues* known, RangeResults* results) {
  const std::string& key = operation->key;
  if (operation->kind == OperationKind::kPut) {
    COT_CO_TRY(transaction->Put(key, *operation->value));
    (*known)[key] = operation->value;
    co_return json::Object();
  }
  if (operation->kind == OperationKind::kDelete) {
    COT_CO_TRY(transaction->Remove(key));
    (*known)[key] = std::nullopt;
    co_return json::Object();
  }
  if (operation->kind == OperationKind::kScan) {
    const std::uint32_t limit = operation->limit == 0 ? kScanItemsMax : operation->limit;
    ScanPart part{
        .begin = key, .end = operation->end, .limit = limit, .reverse = operation->reverse};
    std::vector<txn::Item> items;
    do {
      part.limit = limit - static_cast<std::uint32_t>(items.size());
      COT_CO_ASSIGN(ScanPage page, co_await transaction->ScanSome(part));
      constexpr std::size_t kItemJsonBytes = 22;
      std::size_t bytes = 0;
      for (txn::Item& item : page.items) {
        bytes += kItemJsonBytes + item.key().size() + item.value().size();
        items.push_back(std::move(item));
      }
      COT_CO_TRY(ReserveResult(*results, bytes));
      (part.reverse ? part.end : part.begin) = page.next;
      if (page.next.empty()) break;
    } while (items.size() < limit);
    json::Array list;
    for (const txn::Item& item : items) list.Add({{"key", item.key()}, {"value", item.value()}});
    co_return ScanResultOf(*operation, list, items.size());
  }
  std::optional<std::string>& value = (*known)[key];
  if (operation->kind == OperationKind::kExpect && value != operation->value) {
    results->unexpected = key;
    co_return Fail(ErrorCode::kCancelled, fmt::format("'{:.256}' is not as expected", key));
  }
  if (operation->kind == OperationKind::kAdd) {
    COT_CO_ASSIGN(value, SumOf(value, operation->amount));
    COT_CO_TRY(transaction->Put(key, *value));
  }
  COT_CO_TRY(ReserveResult(*results, value ? value->size() : 0));
  co_return json::Object{{"value", value}};
}

}  // namespace

json::Object ScanResultOf(const RangeOperation& scan, const json::Array& items, std::size_t count) {
  json::Object result{{"items", items}};
  if (scan.limit == 0 && count >= kScanItemsMax) result.Add("limit_reached", true);
  return result;
}

Result<std::string> SumOf(const std::optional<std::string>& before, std::int64_t amount) {
  std::int64_t number = 0;
  const std::string text = before.value_or("0");
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size()) {
    return Fail(ErrorCode::kNotAnInteger);
  }
  if (__builtin_add_overflow(number, amount, &number)) return Fail(ErrorCode::kOverflow);
  return std::to_string(number);
}

Result<std::vector<RangeOperation>> ParseOperations(std::string_view body) {
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  simdjson::dom::array list;
  if (parser.parse(body.data(), body.size()).get(members) != simdjson::SUCCESS ||
      members["operations"].get(list) != simdjson::SUCCESS) {
    return BadOperation("The body must be a JSON object with 'operations'.");
  }
  std::vector<RangeOperation> operations;
  for (const element one : list) {
    if (operations.size() == kOperationsMax) {
      return Fail(ErrorCode::kTooManyOperations,
                  fmt::format("A transaction may have at most {} operations.", kOperationsMax));
    }
    simdjson::dom::object parts;
    if (one.get(parts) != simdjson::SUCCESS)
      return BadOperation("An operation must be a JSON object.");
    RangeOperation& operation = operations.emplace_back();
    for (const auto& [name, value] : parts) COT_TRY(SetMember(name, value, operation));
    COT_TRY(CheckOperation(operation));
  }
  return operations;
}

Status CheckNotSqlKey(std::string_view key) {
  if (key >= kAfterSqlKeys) return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              "Keys that begin with the byte 01 are SQL's. They need BYPASSRLS or admin permission "
              "on the keyspace.");
}

Status KeepOffSqlKeys(std::vector<RangeOperation>& operations) {
  for (RangeOperation& operation : operations) {
    const bool reaches_others = operation.end.empty() || operation.end > kAfterSqlKeys;
    if (operation.kind == OperationKind::kScan && operation.key == kFirstKey && reaches_others)
      operation.key = kAfterSqlKeys;
    COT_TRY(CheckNotSqlKey(operation.key));
  }
  return Ok();
}

Result<std::uint64_t> ParseAtMs(std::string_view body) {
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  element at;
  if (parser.parse(body.data(), body.size()).get(members) != simdjson::SUCCESS ||
      members["at_ms"].get(at) != simdjson::SUCCESS) {
    return 0;
  }
  std::uint64_t at_ms = 0;
  if (at.get(at_ms) == simdjson::SUCCESS && at_ms >> 48 == 0) return at_ms;
  return BadOperation("'at_ms' must be milliseconds since 1970.");
}

runtime::Task<Status> RunOperations(RangeTransaction* transaction,
                                    const std::vector<RangeOperation>* operations,
                                    RangeResults* results) {
  results->list = {};
  results->unexpected.clear();
  results->memory.Resize(0);
  COT_CO_ASSIGN(KnownValues known, co_await ReadKeysAhead(transaction, operations));
  std::size_t known_bytes = 0;
  for (const auto& [key, value] : known) known_bytes += value ? value->size() : 0;
  if (!results->memory.TryGrow(known_bytes)) co_return results->memory.Refuse();
  for (const RangeOperation& operation : *operations) {
    COT_CO_ASSIGN(const json::Object result,
                  co_await RunOperation(transaction, &operation, &known, results));
    results->list.Add(result);
  }
  co_return Ok();
}

runtime::Task<Result<std::string>> RunStoredOperations(RangeTransaction* transaction,
                                                       std::string body) {
  COT_CO_ASSIGN(auto operations, ParseOperations(body));
  // A saga takes keys from its input, and does not know who has started it.
  if (!KeepOffSqlKeys(operations))
    co_return BadOperation("Keys that begin with the byte 01 are reserved for SQL.");
  RangeResults results;
  COT_CO_TRY(co_await RunOperations(transaction, &operations, &results));
  co_return results.list.text();
}

}  // namespace coterie::node
