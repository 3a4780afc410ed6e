#include "cql/types/type.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/coding.h"

namespace coterie::cql {
namespace {

using enum TypeId;

constexpr ScalarName kScalars[] = {{"ascii", kAscii, "AsciiType"},
                                   {"bigint", kBigint, "LongType"},
                                   {"blob", kBlob, "BytesType"},
                                   {"boolean", kBoolean, "BooleanType"},
                                   {"counter", kCounter, "CounterColumnType"},
                                   {"date", kDate, "SimpleDateType"},
                                   {"decimal", kDecimal, "DecimalType"},
                                   {"double", kDouble, "DoubleType"},
                                   {"duration", kDuration, "DurationType"},
                                   {"float", kFloat, "FloatType"},
                                   {"inet", kInet, "InetAddressType"},
                                   {"int", kInt, "Int32Type"},
                                   {"smallint", kSmallint, "ShortType"},
                                   {"text", kText, "UTF8Type"},
                                   {"time", kTime, "TimeType"},
                                   {"timestamp", kTimestamp, "TimestampType"},
                                   {"timeuuid", kTimeuuid, "TimeUUIDType"},
                                   {"tinyint", kTinyint, "ByteType"},
                                   {"uuid", kUuid, "UUIDType"},
                                   {"varchar", kText, "UTF8Type"},
                                   {"varint", kVarint, "IntegerType"}};

constexpr std::string_view kClassPackage = "org.apache.cassandra.db.marshal.";
constexpr std::string_view kLexicalUuidClass = "LexicalUUIDType";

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

std::string ClassOf(const Type& type) {
  std::string name(kClassPackage);
  if (type.is_scalar())
    return name.append(type.lexical_uuid
                           ? kLexicalUuidClass
                           : std::ranges::find(kScalars, type.id, &ScalarName::id)->class_name);
  if (type.id == kVector)
    return fmt::format("{}VectorType({} , {})", name, ClassOf(type.parts.front()), type.dimension);
  name += type.id == kUser   ? fmt::format("UserType({},{},", type.keyspace, Hex(type.name))
          : type.id == kList ? "ListType("
          : type.id == kSet  ? "SetType("
          : type.id == kMap  ? "MapType("
                             : "TupleType(";
  for (std::size_t i = 0; i < type.parts.size(); ++i) {
    if (type.id == kUser) name += Hex(type.fields[i]) + ':';
    name += ClassOf(type.parts[i]) + (i + 1 < type.parts.size() ? ',' : ')');
  }
  return name;
}

std::optional<Type> FindClass(std::string_view name) {
  if (name.starts_with(kClassPackage)) name.remove_prefix(kClassPackage.size());
  if (name == kLexicalUuidClass) return Type{.lexical_uuid = true};
  const auto* const found = std::ranges::find(kScalars, name, &ScalarName::class_name);
  return found == std::end(kScalars) ? std::nullopt : std::optional(Type{found->id});
}

std::string ToText(const Type& type) {
  if (type.lexical_uuid) return QuoteText(ClassOf(type));
  if (type.id == kVector)
    return fmt::format("vector<{}, {}>", ToText(type.parts.front()), type.dimension);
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
  return from.name == to.name && from.dimension == to.dimension &&
         std::ranges::equal(from.parts, to.parts, IsAssignable);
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
