// The text format of the plugin test_decoding [PG15 §F.45], which pg_recvlogical uses by default.
#include <fmt/format.h>

#include "sql/replication/output_plugin.h"

namespace coterie::sql {
namespace {

std::string DecodedLiteral(Oid type, const Datum& value, const TextStyle& style) {
  using namespace type_oid;
  if (value.is_null()) return "null";
  if (type == kBool) return value.boolean() ? "true" : "false";
  std::string text = ToText(type, value, style);
  for (const Oid number : {kInt2, kInt4, kInt8, kOid, kFloat4, kFloat8, kNumeric}) {
    if (type == number) return text;
  }
  std::string out = type == kBit || type == kVarbit ? "B'" : "'";
  for (const char c : text) out.append(c == '\'' ? 2 : 1, c);
  return out + '\'';
}

class TestDecoding final : public OutputPlugin {
 public:
  SqlStatus ReadOptions(const PluginOptions& options) {
    for (const auto& option : options) {
      const std::string& name = option.first;
      // Empty transactions are never sent, nor are changes before their commit.
      const bool has_no_effect = name == "skip-empty-xacts" || name == "only-local" ||
                                 name == "include-rewrites" || name == "stream-changes";
      if (name == "include-xids") {
        COT_ASSIGN(includes_xids_, IsPluginOptionOn(option));
      } else if (name == "include-timestamp") {
        COT_ASSIGN(includes_time_, IsPluginOptionOn(option));
      } else if (name == "force-binary") {
        COT_ASSIGN(is_binary_, IsPluginOptionOn(option));
      } else if (has_no_effect) {
        COT_TRY(IsPluginOptionOn(option));
      } else {
        return UnknownPluginOption(option);
      }
    }
    return {};
  }

  bool is_binary() const override { return is_binary_; }

  void Begin(const TransactionLsns& lsns, std::string& out) override {
    out += includes_xids_ ? fmt::format("BEGIN {}", lsns.xid()) : "BEGIN";
  }

  void Commit(const TransactionLsns& lsns, std::string& out) override {
    out += includes_xids_ ? fmt::format("COMMIT {}", lsns.xid()) : "COMMIT";
    if (!includes_time_) return;
    const Datum time(TimestampOfLsn(lsns.commit()));
    out += fmt::format(" (at {})", ToText(type_oid::kTimestamptz, time, *context.style));
  }

  SqlStatus Change(const SentRelation& relation, const SentRow* before, const SentRow* after,
                   std::string& out) override {
    std::string line = "table " + NameOf(relation);
    line += before == nullptr ? ": INSERT:" : (after == nullptr ? ": DELETE:" : ": UPDATE:");
    if (before != nullptr && after == nullptr) {
      AppendRow(relation, *before, /*is_old=*/true, line);
    } else if (before != nullptr && SendsOldRow(relation, *before, *after)) {
      line += " old-key:";
      AppendRow(relation, *before, /*is_old=*/true, line);
      line += " new-tuple:";
    }
    if (after != nullptr) AppendRow(relation, *after, /*is_old=*/false, line);
    return AppendEncoded(line, out);
  }

  SqlStatus Truncate(const std::vector<const SentRelation*>& relations, std::string& out) override {
    std::string names;
    for (const SentRelation* relation : relations)
      names += (names.empty() ? "" : ", ") + NameOf(*relation);
    return AppendEncoded(fmt::format("table {}: TRUNCATE: (no-flags)", names), out);
  }

  void Message(Lsn /*lsn*/, const catalog::LogicalMessage& message, std::string& out) override {
    out += fmt::format("message: transactional: {:d} prefix: {}, sz: {} content:{}",
                       message.transactional(), message.prefix(), message.content().size(),
                       message.content());
  }

 private:
  static std::string NameOf(const SentRelation& relation) {
    return Quoted(relation.schema) + "." + Quoted(relation.table->name());
  }

  void AppendRow(const SentRelation& relation, const SentRow& row, bool is_old,
                 std::string& out) const {
    for (std::size_t i = 0; i < row.values.size(); ++i) {
      if (is_old && (row.values[i].is_null() || !relation.columns[i].is_key)) continue;
      const catalog::Column& column = relation.table->stored.columns(relation.columns[i].at);
      out +=
          fmt::format(" {}[{}]:{}", Quoted(column.name()), context.names->TypeName(column.type()),
                      DecodedLiteral(row.types[i], row.values[i], *context.style));
    }
  }

  bool includes_xids_ = true;
  bool includes_time_ = false;
  bool is_binary_ = false;
};

}  // namespace

SqlResult<std::unique_ptr<OutputPlugin>> NewTestDecoding(const PluginOptions& options) {
  auto plugin = std::make_unique<TestDecoding>();
  COT_TRY(plugin->ReadOptions(options));
  return plugin;
}

}  // namespace coterie::sql
