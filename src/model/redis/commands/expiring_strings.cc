// MSETEX and INCREX: conditional writes of strings that also set their deadlines.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>
#include <string>

#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::ordered {
namespace {

void MSetEx(const Call& call) {
  const std::int64_t pairs = ParseInteger(call[1]).value_or(0);
  if (pairs < 1 || pairs > std::numeric_limits<std::int32_t>::max()) {
    return call.reply.Error("ERR invalid numkeys value");
  }
  const std::size_t end = 2 + (2 * static_cast<std::size_t>(pairs));
  if (end > call.size()) return call.reply.Error("ERR wrong number of key-value pairs");
  const auto options = types::ParseStringOptions(call, end);
  if (!options) return;
  const auto at =
      options->timing ? types::ParseInstant(call, options->instant, *options->timing) : 0;
  if (!at) return;
  for (std::size_t i = 2; (options->nx || options->xx) && i < end; i += 2) {
    const bool exists = call.view.TypeOf(call[i]) != ObjectType::kNone;
    if (exists == options->nx) return call.reply.Integer(0);
  }
  const auto at_ms = static_cast<std::uint64_t>(*at);
  for (std::size_t i = 2; i < end; i += 2) {
    const std::string_view key = call[i];
    NotifyReplaced(call.view, key, call.view.TypeOf(key), ObjectType::kString);
    call.view.PutString(key, std::string(call[i + 1]),
                        options->keep_ttl ? call.view.ExpiryOf(key) : at_ms);
    if (at_ms != 0) Notify(call.view, 'g', "expire", key);
    Notify(call.view, '$', "set", key);
    if (call.view.Past(at_ms)) TellExpired(call.view, key);
  }
  call.reply.Integer(1);
}

/// The options of INCREX. Numbers stay text until it is known whether they are integers.
struct IncrementOptions {
  std::optional<std::string_view> amount, lower, upper;
  bool floating = false, saturate = false, persist = false;
  bool keep_deadline = false;  ///< ENX: only a key without a deadline gets one
  std::optional<types::Timing> timing;
  std::string_view instant;
};

/// Returns the error if the amount is no number of its kind; else "".
std::string_view AmountError(std::string_view text, bool floating) {
  if (!floating) return ParseInteger(text) ? "" : "ERR Increment is not an integer or out of range";
  const auto amount = ParseLongDouble(text);
  if (!amount) return "ERR Increment is not a valid float";
  return std::isinf(*amount) ? "ERR BYFLOAT increment cannot be Infinity" : "";
}

std::optional<IncrementOptions> ParseIncrement(const Call& call) {
  IncrementOptions options;
  for (std::size_t i = 2; i < call.size(); ++i) {
    const std::string_view word = call[i];
    const bool more = i + 1 < call.size();
    const auto timing = types::TimingOf(word);
    if (more && !options.amount && (IsWord(word, "byint") || IsWord(word, "byfloat"))) {
      options.floating = IsWord(word, "byfloat");
      options.amount = call[++i];
      const std::string_view error = AmountError(call[i], options.floating);
      if (!error.empty()) return call.reply.Error(error), std::nullopt;
    } else if (more && !options.lower && IsWord(word, "lbound")) {
      options.lower = call[++i];
    } else if (more && !options.upper && IsWord(word, "ubound")) {
      options.upper = call[++i];
    } else if (more && timing && !options.timing && !options.persist) {
      options.timing = timing;
      options.instant = call[++i];
    } else if (!options.saturate && IsWord(word, "saturate")) {
      options.saturate = true;
    } else if (!options.keep_deadline && !options.persist && IsWord(word, "enx")) {
      options.keep_deadline = true;
    } else if (!options.timing && !options.keep_deadline && !options.persist &&
               IsWord(word, "persist")) {
      options.persist = true;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  return options;
}

// The two kinds of numbers. Add and Subtract return nullopt for a result that is out of range.
struct IntegerArithmetic {
  using Number = std::int64_t;
  static constexpr std::string_view kInvalid = "is not an integer or out of range";
  static constexpr std::string_view kTooLarge = "ERR applied increment would overflow";
  static constexpr std::string_view kEvent = "incrby";

  static std::optional<Number> Parse(std::string_view text) { return ParseInteger(text); }
  static std::string Format(Number number) { return std::to_string(number); }
  static std::optional<Number> Add(Number a, Number b) {
    return __builtin_add_overflow(a, b, &a) ? std::nullopt : std::optional(a);
  }
  static std::optional<Number> Subtract(Number a, Number b) {
    return __builtin_sub_overflow(a, b, &a) ? std::nullopt : std::optional(a);
  }
  static void Write(Reply& reply, Number number) { reply.Integer(number); }
};

struct FloatArithmetic {
  using Number = long double;
  static constexpr std::string_view kInvalid = "is not a valid float";
  static constexpr std::string_view kTooLarge = "ERR applied increment would be Infinity";
  static constexpr std::string_view kEvent = "incrbyfloat";

  static std::optional<Number> Parse(std::string_view text) { return ParseLongDouble(text); }
  static std::string Format(Number number) { return FormatLongDouble(number); }
  static std::optional<Number> Add(Number a, Number b) {
    return std::isfinite(a + b) ? std::optional(a + b) : std::nullopt;
  }
  static std::optional<Number> Subtract(Number a, Number b) { return Add(a, -b); }
  static void Write(Reply& reply, Number number) {
    if (reply.protocol() < 3) return reply.Bulk(Format(number));
    reply.out().append(",").append(Format(number)).append("\r\n");
  }
};

/// `at_ms` is the deadline that the options name, or 0.
void StoreCounter(const Call& call, const IncrementOptions& options, std::uint64_t at_ms,
                  std::string text, std::string_view event) {
  View& view = call.view;
  const bool existed = view.TypeOf(call[1]) != ObjectType::kNone;
  const std::uint64_t old_ms = view.ExpiryOf(call[1]);
  const bool expires = at_ms != 0 && !(options.keep_deadline && old_ms != 0);
  if (expires && view.Past(at_ms)) {
    view.Remove(call[1]);
    if (existed) Notify(view, 'g', "del", call[1]);
    return;
  }
  view.PutString(call[1], std::move(text), expires || options.persist ? at_ms : old_ms);
  if (!existed) Notify(view, 'n', "new", call[1]);
  Notify(view, '$', event, call[1]);
  if (expires) Notify(view, 'g', "expire", call[1]);
  if (options.persist && old_ms != 0) Notify(view, 'g', "persist", call[1]);
}

template <class Arithmetic>
void IncrementWith(const Call& call, const IncrementOptions& options) {
  using Number = Arithmetic::Number;
  using Limits = std::numeric_limits<Number>;
  const auto invalid = [&call](std::string_view what) {
    call.reply.Error(fmt::format("ERR {} {}", what, Arithmetic::kInvalid));
  };
  const auto lower = options.lower ? Arithmetic::Parse(*options.lower) : Limits::lowest();
  if (!lower) return invalid("LBOUND");
  const auto upper = options.upper ? Arithmetic::Parse(*options.upper) : Limits::max();
  if (!upper) return invalid("UBOUND");
  if (*lower > *upper) return call.reply.Error("ERR LBOUND can't be greater than UBOUND");
  if (options.keep_deadline && !options.timing) {
    return call.reply.Error("ERR ENX flag requires an expiration");
  }
  const auto at = options.timing ? types::ParseInstant(call, options.instant, *options.timing) : 0;
  if (!at || !call.Accepts(call.view.Find(call[1]), ObjectType::kString)) return;
  const auto old = Arithmetic::Parse(call.view.StringOf(call[1]).value_or("0"));
  if (!old) return invalid("value");
  if (std::isinf(*old)) return call.reply.Error("ERR value cannot be Infinity");

  const Number amount = Arithmetic::Parse(options.amount.value_or("1")).value_or(0);
  const auto sum = Arithmetic::Add(*old, amount);
  const Number reached = amount > 0 ? *upper : *lower;  // by a sum that overflows
  const Number bounded = sum ? std::clamp(*sum, *lower, *upper) : reached;
  const bool applies = options.saturate || sum == bounded;
  const Number result = applies ? bounded : *old;
  const auto applied = Arithmetic::Subtract(result, *old);
  if (!applied) return call.reply.Error(Arithmetic::kTooLarge);
  if (applies) {
    StoreCounter(call, options, static_cast<std::uint64_t>(*at), Arithmetic::Format(result),
                 Arithmetic::kEvent);
  }
  call.reply.Array(2);
  Arithmetic::Write(call.reply, result);
  Arithmetic::Write(call.reply, *applied);
}

void IncrEx(const Call& call) {
  const auto options = ParseIncrement(call);
  if (!options) return;
  if (options->floating) return IncrementWith<FloatArithmetic>(call, *options);
  IncrementWith<IntegerArithmetic>(call, *options);
}

}  // namespace

Handler ExpiringStringHandler(CommandId id) {
  if (id == CommandId::kMsetex) return MSetEx;
  return id == CommandId::kIncrex ? IncrEx : nullptr;
}

}  // namespace coterie::redis::ordered
