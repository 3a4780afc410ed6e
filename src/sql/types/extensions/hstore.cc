// The forms of an hstore: text, wire, JSON, sort key, and the keys of inverted indexes.
#include "sql/types/extensions/hstore.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/status.h"
#include "sql/types/extensions/methods.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/json.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr int kHstoreNumberBytes = 4;
/// Each pair takes about 100 bytes while a value is read.
constexpr std::size_t kHstorePairsMax = 4'000'000;

std::pair<std::size_t, std::string_view> HstoreKeyRank(std::string_view key) {
  return {key.size(), key};
}
std::pair<std::size_t, std::string_view> HstorePairRank(const HstorePair& pair) {
  return HstoreKeyRank(pair.key);
}

std::unexpected<SqlError> TooManyHstorePairs() {
  return Refuse(state::kTooLarge,
                fmt::format("number of pairs exceeds the maximum allowed ({})", kHstorePairsMax));
}

/// Nullopt: the key's length is negative, or the bytes end too soon.
std::optional<HstorePair> ReadHstorePair(WireReader& reader) {
  const std::int32_t key_bytes = reader.Int4();
  if (key_bytes < 0) return std::nullopt;
  HstorePair pair{.key = reader.Take(static_cast<std::size_t>(key_bytes)), .value = std::nullopt};
  const std::int32_t value_bytes = reader.Int4();
  if (value_bytes >= 0) pair.value = reader.Take(static_cast<std::size_t>(value_bytes));
  return reader.ok() ? std::optional(pair) : std::nullopt;
}

/// PostgreSQL 15 reports the syntax errors of an hstore as internal errors.
class HstoreParser {
 public:
  explicit HstoreParser(std::string_view text) : text_(text) {}

  SqlResult<std::string> Parse() {
    HstorePairs pairs;
    for (SkipBlanks(); !AtEnd(); SkipBlanks()) {
      if (pairs.size() == kHstorePairsMax) return TooManyHstorePairs();
      if (text_[at_] == '=') return Unexpected();
      COT_ASSIGN(const std::string_view key, ReadString('='));
      SkipBlanks();
      if (!Take('=') || !Take('>')) return Unexpected();
      SkipBlanks();
      if (AtEnd()) return Unexpected();
      const bool quoted = text_[at_] == '"';
      COT_ASSIGN(const std::string_view value, ReadString(','));
      const bool is_null = !quoted && value.size() == 4 && ToLower(value) == "null";
      pairs.push_back({.key = key, .value = is_null ? std::nullopt : std::optional(value)});
      SkipBlanks();
      if (!AtEnd() && !Take(',')) return Unexpected();
    }
    return HstoreOfPairs(pairs);
  }

 private:
  static bool IsBlank(char c) { return std::string_view(" \t\n\r\f").contains(c); }
  bool AtEnd() const { return at_ == text_.size(); }
  void SkipBlanks() {
    while (!AtEnd() && IsBlank(text_[at_])) ++at_;
  }
  bool Take(char c) {
    const bool found = !AtEnd() && text_[at_] == c;
    if (found) ++at_;
    return found;
  }

  std::unexpected<SqlError> Unexpected() const {
    const std::string_view rest = text_.substr(at_);
    SqlError error{.state = "XX000", .message = "Unexpected end of string"};
    if (!AtEnd()) {
      error.message = fmt::format("Syntax error near \"{}\" at position {}",
                                  rest.substr(0, PlaceOf(rest, 1)), at_);
    }
    // The input is at fault, so the node must not log it as a fault of its own.
    error.SetRaisedState("XX000");
    return std::unexpected(std::move(error));
  }

  /// Without quotes it ends at a blank, or at a `stop` that is not its first character.
  SqlResult<std::string_view> ReadString(char stop) {
    const bool quoted = Take('"');
    const std::size_t begin = at_;
    bool has_escapes = false;
    for (; !AtEnd(); ++at_) {
      const char c = text_[at_];
      if (quoted ? c == '"' : IsBlank(c) || (c == stop && at_ > begin)) break;
      if (c != '\\') continue;
      has_escapes = true;
      if (++at_ == text_.size()) return Unexpected();
    }
    const std::string_view written = text_.substr(begin, at_ - begin);
    if (quoted && !Take('"')) return Unexpected();
    if (!has_escapes) return written;
    std::string& plain = unescaped_.emplace_back();
    for (std::size_t i = 0; i < written.size(); ++i) plain += written[written[i] == '\\' ? ++i : i];
    return plain;
  }

  const std::string_view text_;
  std::size_t at_ = 0;
  std::deque<std::string> unescaped_;
};

void AppendHstoreString(std::string_view text, std::string& out) {
  out += '"';
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  out += '"';
}

std::string HstoreToText(Oid /*type*/, std::string_view hstore, const TextStyle& /*style*/) {
  std::string out;
  for (const HstorePair& pair : PairsOfHstore(hstore)) {
    if (!out.empty()) out += ", ";
    AppendHstoreString(pair.key, out);
    out += pair.value ? "=>" : "=>NULL";
    if (pair.value) AppendHstoreString(*pair.value, out);
  }
  return out;
}

SqlResult<std::string> HstoreFromBinary(Oid /*type*/, std::string_view bytes,
                                        const TextStyle& /*style*/) {
  WireReader reader(bytes);
  const std::uint64_t count = reader.BigEndian(kHstoreNumberBytes);
  if (count > kHstorePairsMax) return TooManyHstorePairs();
  HstorePairs pairs;
  while (pairs.size() < count) {
    const std::optional<HstorePair> pair = ReadHstorePair(reader);
    if (!reader.ok()) break;
    if (!pair) return Refuse(state::kNullNotAllowed, "null value not allowed for hstore key");
    COT_TRY(CheckText(pair->key));
    COT_TRY(CheckText(pair->value.value_or("")));
    pairs.push_back(*pair);
  }
  COT_TRY(reader.Finish());
  return HstoreOfPairs(pairs);
}

bool IsValidHstore(Oid /*type*/, std::string_view hstore) {
  WireReader reader(hstore);
  for (std::uint64_t left = reader.BigEndian(kHstoreNumberBytes); left > 0; --left) {
    if (!ReadHstorePair(reader)) return false;
  }
  return reader.ok() && reader.rest().empty();
}

// PostgreSQL orders by all strings joined, then by the number of pairs, and then by where each
// string ends, with a NULL after an empty string.
std::string HstoreSortKey(Oid /*type*/, std::string_view hstore) {
  const HstorePairs pairs = PairsOfHstore(hstore);
  std::string strings, ends;
  for (const HstorePair& pair : pairs) {
    strings += pair.key;
    AppendBigEndian(strings.size(), kHstoreNumberBytes, ends);
    strings += pair.value.value_or("");
    AppendBigEndian(strings.size(), kHstoreNumberBytes, ends);
    ends += pair.value ? '\0' : '\1';
  }
  strings += '\0';
  AppendBigEndian(pairs.size(), kHstoreNumberBytes, strings);
  return strings + ends;
}

std::optional<std::string> HstoreOfSortKey(Oid /*type*/, std::string_view key) {
  WireReader reader(key);
  const std::string_view strings = reader.TakeUntilZero();
  HstorePairs pairs;
  std::uint64_t begin = 0;
  for (std::uint64_t left = reader.BigEndian(kHstoreNumberBytes); left > 0; --left) {
    const std::uint64_t middle = reader.BigEndian(kHstoreNumberBytes);
    const std::uint64_t end = reader.BigEndian(kHstoreNumberBytes);
    const bool is_null = reader.BigEndian(1) != 0;
    if (!reader.ok() || middle < begin || end < middle || end > strings.size()) return std::nullopt;
    pairs.push_back({.key = strings.substr(begin, middle - begin), .value = std::nullopt});
    if (!is_null) pairs.back().value = strings.substr(middle, end - middle);
    begin = end;
  }
  if (!reader.Finish()) return std::nullopt;
  return HstoreOfPairs(pairs);
}

bool IsJsonNumberText(std::string_view text) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  return !text.empty() && (text.front() == '-' || is_digit(text.front())) &&
         is_digit(text.back()) && CheckJson(text).has_value();
}

// An inverted index has a key for each of the hstore's keys, and another for each pair.
std::string IndexKeyOfHstoreKey(std::string_view key) { return "k" + std::string(key); }
std::string IndexKeyOfHstorePair(const HstorePair& pair) {
  if (!pair.value) return "n" + std::string(pair.key);
  return ("v" + std::string(pair.key) + '\0').append(*pair.value);
}

SqlStatus AddHstoreIndexKeys(const Datum& value, Oid /*type*/, std::vector<std::string>& keys) {
  for (const HstorePair& pair : PairsOfHstore(value.text())) {
    keys.push_back(IndexKeyOfHstoreKey(pair.key));
    keys.push_back(IndexKeyOfHstorePair(pair));
  }
  return {};
}

KeyQuery HasHstorePairs(const KeyOperand& operand) {
  std::vector<std::string> keys;
  for (const HstorePair& pair : PairsOfHstore(operand.value.text()))
    keys.push_back(IndexKeyOfHstorePair(pair));
  return KeyQuery::AllKeys(std::move(keys));
}

KeyQuery HasHstoreKey(const KeyOperand& operand) {
  return KeyQuery::Key(IndexKeyOfHstoreKey(operand.value.text()));
}

template <KeyQuery (*kCombine)(std::vector<std::string>)>
KeyQuery HasHstoreKeys(const KeyOperand& operand) {
  std::vector<std::string> keys;
  for (const Datum& key : operand.value.array().elements) {
    if (!key.is_null()) keys.push_back(IndexKeyOfHstoreKey(key.text()));
  }
  return kCombine(std::move(keys));
}

constexpr IndexedOperator kHstoreIndexedOperators[] = {
    {"hs_contains", 0, HasHstorePairs},
    {"hs_contained", 1, HasHstorePairs},
    {"=", 0, HasHstorePairs},
    {"=", 1, HasHstorePairs},
    {"exist", 0, HasHstoreKey},
    {"exists_any", 0, HasHstoreKeys<KeyQuery::AnyKey>},
    {"exists_all", 0, HasHstoreKeys<KeyQuery::AllKeys>},
};

}  // namespace

constinit const KeyScheme kHstoreKeys{.add_keys = AddHstoreIndexKeys,
                                      .operators = kHstoreIndexedOperators};

constinit const TypeMethods kHstoreMethods{
    .from_text = [](Oid, std::string_view text,
                    const TextStyle&) { return HstoreParser(text).Parse(); },
    .to_text = HstoreToText,
    .from_binary = HstoreFromBinary,
    .to_binary = [](Oid, std::string_view hstore) { return std::string(hstore); },
    .is_valid = IsValidHstore,
    .sort_key = HstoreSortKey,
    .from_sort_key = HstoreOfSortKey,
    .to_json = [](Oid, std::string_view hstore) { return HstoreToJson(hstore, false); }};

HstorePairs PairsOfHstore(std::string_view hstore) {
  WireReader reader(hstore);
  const std::uint64_t count = reader.BigEndian(kHstoreNumberBytes);
  HstorePairs pairs;
  pairs.reserve(std::min<std::size_t>(count, hstore.size()));
  while (pairs.size() < count) {
    const std::optional<HstorePair> pair = ReadHstorePair(reader);
    if (!pair) break;
    pairs.push_back(*pair);
  }
  return pairs;
}

const HstorePair* FindHstoreKey(const HstorePairs& pairs, std::string_view key) {
  const auto found = std::ranges::lower_bound(pairs, HstoreKeyRank(key), {}, HstorePairRank);
  return found != pairs.end() && found->key == key ? &*found : nullptr;
}

std::string HstoreOfPairs(const HstorePairs& pairs) {
  std::vector<const HstorePair*> sorted;
  sorted.reserve(pairs.size());
  for (const HstorePair& pair : pairs) sorted.push_back(&pair);
  std::ranges::sort(sorted, {},
                    [](const HstorePair* one) { return std::pair(HstorePairRank(*one), one); });
  sorted.erase(std::ranges::unique(sorted, {}, &HstorePair::key).begin(), sorted.end());
  std::string out;
  AppendBigEndian(sorted.size(), kHstoreNumberBytes, out);
  for (const HstorePair* const pair : sorted) {
    AppendBigEndian(pair->key.size(), kHstoreNumberBytes, out);
    out += pair->key;
    AppendBigEndian(pair->value ? pair->value->size() : UINT32_MAX, kHstoreNumberBytes, out);
    out += pair->value.value_or("");
  }
  return out;
}

SqlResult<Datum> HstoreResult(const HstorePairs& pairs, const CallContext& context) {
  if (pairs.size() > kHstorePairsMax) return TooManyHstorePairs();
  std::size_t bytes = 0;
  for (const HstorePair& pair : pairs) bytes += pair.key.size() + pair.value.value_or("").size();
  COT_TRY(CheckSize(bytes, context));
  return Datum(HstoreOfPairs(pairs));
}

std::string HstoreToJson(std::string_view hstore, bool loose) {
  std::string out = "{";
  for (const HstorePair& pair : PairsOfHstore(hstore)) {
    if (out.size() > 1) out += ", ";
    AppendJsonString(pair.key, out);
    out += ": ";
    if (!pair.value) {
      out += "null";
    } else if (loose && (pair.value == "t" || pair.value == "f")) {
      out += pair.value == "t" ? "true" : "false";
    } else if (loose && IsJsonNumberText(*pair.value)) {
      out += *pair.value;
    } else {
      AppendJsonString(*pair.value, out);
    }
  }
  return out + "}";
}

std::string HstoreOfJson(const Json& object) {
  HstorePairs pairs;
  for (std::size_t i = 0; i < object.keys.size(); ++i) {
    pairs.push_back({.key = object.keys[i], .value = std::nullopt});
    if (object.items[i].kind != Json::Kind::kNull) pairs.back().value = object.items[i].text;
  }
  return HstoreOfPairs(pairs);
}

SqlResult<Datum> WithHstoreValue(const Datum& hstore, std::string_view key, const Datum& value,
                                 const CallContext& context) {
  HstorePairs pairs = hstore.is_null() ? HstorePairs() : PairsOfHstore(hstore.text());
  pairs.insert(pairs.begin(), {.key = key, .value = std::nullopt});
  if (!value.is_null()) pairs.front().value = value.text();
  return HstoreResult(pairs, context);
}

}  // namespace coterie::sql
