#include "cql/types/type.h"

#include <algorithm>

namespace coterie::cql {
namespace {

using enum TypeId;

constexpr ScalarName kScalars[] = {
    {"ascii", kAscii},         {"bigint", kBigint},     {"blob", kBlob},
    {"boolean", kBoolean},     {"counter", kCounter},   {"date", kDate},
    {"decimal", kDecimal},     {"double", kDouble},     {"duration", kDuration},
    {"float", kFloat},         {"inet", kInet},         {"int", kInt},
    {"smallint", kSmallint},   {"text", kText},         {"time", kTime},
    {"timestamp", kTimestamp}, {"timeuuid", kTimeuuid}, {"tinyint", kTinyint},
    {"uuid", kUuid},           {"varchar", kText},      {"varint", kVarint}};

constexpr std::string_view kReserved[] = {
    "add",      "allow",    "alter",    "and",          "apply",    "asc",    "authorize",
    "batch",    "begin",    "by",       "columnfamily", "create",   "delete", "desc",
    "describe", "drop",     "entries",  "execute",      "false",    "from",   "full",
    "grant",    "if",       "in",       "index",        "infinity", "insert", "into",
    "is",       "keyspace", "limit",    "materialized", "modify",   "nan",    "norecursive",
    "not",      "null",     "of",       "on",           "or",       "order",  "primary",
    "rename",   "revoke",   "schema",   "select",       "set",      "table",  "to",
    "token",    "true",     "truncate", "unlogged",     "update",   "use",    "using",
    "view",     "where",    "with"};
static_assert(std::ranges::is_sorted(kReserved));

std::string Quoted(std::string_view text, char quote) {
  std::string quoted(1, quote);
  for (const char c : text) quoted.append(c == quote ? 2 : 1, c);
  return quoted + quote;
}

}  // namespace

std::size_t Type::integer_bytes() const {
  if (id == kBigint || id == kCounter) return 8;
  return id == kInt ? 4 : id == kSmallint ? 2 : id == kTinyint ? 1 : 0;
}

bool Type::is_number() const {
  return integer_bytes() > 0 || id == kVarint || id == kDecimal || id == kFloat || id == kDouble;
}

bool Type::Contains(TypeId part) const {
  return id == part || std::ranges::any_of(parts, [&](const Type& t) { return t.Contains(part); });
}

std::optional<std::size_t> Type::FindField(std::string_view field) const {
  const auto found = std::ranges::find(fields, field);
  if (found == fields.end()) return std::nullopt;
  return static_cast<std::size_t>(found - fields.begin());
}

std::size_t Type::Size() const {
  std::size_t size = 1;
  for (const Type& part : parts) size += part.Size();
  return size;
}

std::span<const ScalarName> ScalarNames() { return kScalars; }

std::optional<TypeId> FindScalar(std::string_view name) {
  const auto* const found = std::ranges::find(kScalars, name, &ScalarName::name);
  return found == std::end(kScalars) ? std::nullopt : std::optional(found->id);
}

std::string ToText(const Type& type) {
  if (type.is_scalar()) {
    return std::string(std::ranges::find(kScalars, type.id, &ScalarName::id)->name);
  }
  std::string text;
  if (type.id == kUser) {
    const bool clashes = FindScalar(type.name) || type.name == "list" || type.name == "map" ||
                         type.name == "tuple" || type.name == "frozen" || type.name == "vector";
    text = clashes ? Quoted(type.name, '"') : QuoteName(type.name);
  } else {
    text = type.id == kList  ? "list<"
           : type.id == kSet ? "set<"
           : type.id == kMap ? "map<"
                             : "tuple<";
    for (const Type& part : type.parts)
      text += (&part == type.parts.data() ? "" : ", ") + ToText(part);
    text += '>';
  }
  return type.frozen ? "frozen<" + text + ">" : text;
}

bool IsAssignable(const Type& from, const Type& to) {
  if (from.id != to.id) {
    const auto is_long = [](TypeId id) { return id == kBigint || id == kCounter; };
    return to.id == kBlob || (from.id == kAscii && to.id == kText) ||
           (from.id == kTimeuuid && to.id == kUuid) || (is_long(from.id) && is_long(to.id)) ||
           (from.id == kBigint && to.id == kTimestamp) ||
           (from.id == kTimestamp && to.id == kBigint) ||
           ((from.id == kInt || from.id == kBigint) && to.id == kVarint);
  }
  return from.name == to.name && std::ranges::equal(from.parts, to.parts, IsAssignable);
}

bool IsReserved(std::string_view word) { return std::ranges::binary_search(kReserved, word); }

std::string QuoteName(std::string_view name) {
  const bool plain =
      !name.empty() && name.front() >= 'a' && name.front() <= 'z' && !IsReserved(name) &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string_view::npos;
  return plain ? std::string(name) : Quoted(name, '"');
}

std::string QuoteText(std::string_view text) { return Quoted(text, '\''); }

}  // namespace coterie::cql
