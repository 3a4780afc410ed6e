// ARSCAN, ARGREP and AROP: the elements of a range of an array, without its gaps.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/array.h"
#include "model/redis/commands/value_matcher.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// words[2] and words[3]. ARGREP's "+" is Array::kEnd. Returns nullopt after writing an error.
std::optional<std::array<std::uint64_t, 2>> ParseArrayEnds(const Call& call) {
  const bool symbols = call.command.id == CommandId::kArgrep;
  std::array<std::uint64_t, 2> ends{};
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const std::string_view text = call[2 + i];
    if (symbols && (text == "-" || text == "+")) {
      ends[i] = text == "-" ? 0 : Array::kEnd;
      continue;
    }
    const auto index = ParseArrayIndex(call, text);
    if (!index) return std::nullopt;
    ends[i] = *index;
  }
  return ends;
}

std::optional<std::uint64_t> ParseArrayLimit(const Call& call, std::string_view text) {
  const auto limit = ParseInteger(text);
  if (!limit) return call.NotInteger(), std::nullopt;
  if (*limit <= 0) return call.reply.Error("ERR LIMIT must be positive"), std::nullopt;
  return static_cast<std::uint64_t>(*limit);
}

/// Writes the indexes, or pairs with the values, of up to `limit` elements that `accepts`.
template <class Accepts>
void ReplyFound(const Call& call, std::array<std::uint64_t, 2> ends, std::uint64_t limit,
                bool with_values, Accepts accepts) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kArray)) return;
  const Array array(call.objects(), call[1]);
  for (std::uint64_t& end : ends) {
    if (end == Array::kEnd) end = array.Length() - 1;
  }
  call.reply.Counted(&Reply::Array, [&] {
    std::size_t found = 0;
    array.Visit(ends[0], ends[1], limit, [&](std::uint64_t index, std::string& value) {
      if (!accepts(value)) return true;
      if (with_values) call.reply.Array(2);
      ReplyUnsigned(call.reply, index);
      if (with_values) call.reply.Bulk(value);
      return ++found < limit;
    });
    return found;
  });
}

void ArScan(const Call& call) {
  const auto ends = ParseArrayEnds(call);
  if (!ends) return;
  if (call.size() != 4 && call.size() != 6) return call.WrongArity();
  if (call.size() == 6 && !IsWord(call[4], "limit")) return call.SyntaxError();
  const auto limit = call.size() == 6 ? ParseArrayLimit(call, call[5]) : Array::kEnd;
  if (limit) ReplyFound(call, *ends, *limit, true, [](std::string_view) { return true; });
}

struct GrepRequest {
  std::vector<std::pair<ValueMatcher::Kind, std::string_view>> predicates;
  std::uint64_t limit = Array::kEnd;
  bool all = false, ignore_case = false, with_values = false;
};

std::optional<GrepRequest> ParseGrep(const Call& call) {
  constexpr std::size_t kPredicatesMax = 250, kRegexBytesMax = 2048;
  GrepRequest request;
  for (std::size_t i = 4; i < call.size(); ++i) {
    const bool more = i + 1 < call.size();
    const auto kind = ValueMatcher::KindOf(call[i]);
    if (kind && more) {
      request.predicates.emplace_back(*kind, call[++i]);
      if (request.predicates.size() > kPredicatesMax) {
        call.reply.Error(fmt::format("ERR too many predicates, maximum is {}", kPredicatesMax));
        return std::nullopt;
      }
      if (*kind == ValueMatcher::Kind::kRegex && call[i].size() > kRegexBytesMax) {
        call.reply.Error(
            fmt::format("ERR regular expression is too long, maximum is {} bytes", kRegexBytesMax));
        return std::nullopt;
      }
    } else if (more && IsWord(call[i], "limit")) {
      const auto limit = ParseArrayLimit(call, call[++i]);
      if (!limit) return std::nullopt;
      request.limit = *limit;
    } else if (IsWord(call[i], "withvalues")) {
      request.with_values = true;
    } else if (IsWord(call[i], "nocase")) {
      request.ignore_case = true;
    } else if (IsWord(call[i], "and") || IsWord(call[i], "or")) {
      request.all = IsWord(call[i], "and");
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  if (request.predicates.empty()) return call.SyntaxError(), std::nullopt;
  return request;
}

void ArGrep(const Call& call) {
  constexpr std::size_t kBytesPerRecord = 256;  // that are searched in the time of one read
  const auto ends = ParseArrayEnds(call);
  if (!ends) return;
  const auto request = ParseGrep(call);
  if (!request) return;
  ValueMatcher matcher(request->all, request->ignore_case);
  for (const auto& [kind, pattern] : request->predicates) {
    const std::string error = matcher.Add(kind, pattern);
    if (!error.empty()) return call.reply.Error(error);
  }
  KvTransaction& kv = call.objects().kv();
  ReplyFound(call, *ends, request->limit, request->with_values, [&](std::string_view value) {
    kv.AddWork(value.size() * request->predicates.size() / kBytesPerRecord);
    kv.Charge(0);  // a long search starts again as a large job
    return matcher.Matches(value);
  });
}

/// SUM, MIN or MAX of the values that are numbers.
void ReplyArithmetic(const Call& call, std::string_view operation, const auto& for_each) {
  std::optional<long double> result;
  for_each([&](std::string_view value) {
    const auto number = ParseLongDouble(value);
    if (!number) return;
    if (!result) {
      result = number;
    } else if (operation == "sum") {
      *result += *number;
    } else {
      result = operation == "min" ? std::min(*result, *number) : std::max(*result, *number);
    }
  });
  if (!result) return call.reply.Null();
  std::array<char, 48> text{};
  std::snprintf(text.data(), text.size(), "%.17Lg", *result);
  call.reply.Bulk(text.data());
}

/// AND, OR or XOR of the whole parts of the values that are numbers of at most 64 bits.
void ReplyBitwise(const Call& call, std::string_view operation, const auto& for_each) {
  using Limits = std::numeric_limits<std::int64_t>;
  std::optional<std::int64_t> result;
  for_each([&](std::string_view value) {
    const auto number = ParseLongDouble(value);
    if (!number || *number < static_cast<long double>(Limits::min()) ||
        *number > static_cast<long double>(Limits::max())) {
      return;
    }
    const auto bits = static_cast<std::int64_t>(*number);
    if (!result) {
      result = bits;
    } else if (operation == "and") {
      *result &= bits;
    } else {
      result = operation == "or" ? *result | bits : *result ^ bits;
    }
  });
  result ? call.reply.Integer(*result) : call.reply.Null();
}

void ArOp(const Call& call) {
  const auto ends = ParseArrayEnds(call);
  if (!ends) return;
  const std::string operation = ToLower(call[4]);
  const bool arithmetic = operation == "sum" || operation == "min" || operation == "max";
  const bool bitwise = operation == "and" || operation == "or" || operation == "xor";
  const bool matches = operation == "match";
  if (!arithmetic && !bitwise && !matches && operation != "used") {
    return call.reply.Error("ERR unknown operation");
  }
  if (matches && call.size() != 6) return call.reply.Error("ERR MATCH requires a value argument");
  if (!matches && call.size() != 5) return call.WrongArity();
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kArray)) return;
  const auto for_each = [&](const auto& take) {
    Array(call.objects(), call[1])
        .Visit((*ends)[0], (*ends)[1], Array::kEnd, [&take](std::uint64_t, std::string& value) {
          take(value);
          return true;
        });
  };
  if (arithmetic) return ReplyArithmetic(call, operation, for_each);
  if (bitwise) return ReplyBitwise(call, operation, for_each);
  std::int64_t count = 0;
  for_each([&](std::string_view value) { count += !matches || value == call[5] ? 1 : 0; });
  call.reply.Integer(count);
}

}  // namespace

Handler ArraySearchHandler(CommandId id) {
  if (id == CommandId::kArscan) return ArScan;
  if (id == CommandId::kArgrep) return ArGrep;
  return id == CommandId::kArop ? ArOp : nullptr;
}

}  // namespace coterie::redis::ordered
