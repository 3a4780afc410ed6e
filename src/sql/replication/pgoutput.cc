// The logical replication message formats [PG15 §55.9].
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <set>

#include "base/text.h"
#include "sql/replication/output_plugin.h"

namespace coterie::sql {
namespace {

template <class Unsigned>
void PutNetworkOrder(std::string& out, Unsigned value) {
  value = std::byteswap(value);
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

/// The names of a list, which are quoted as identifiers are. Error: 42602.
SqlResult<std::vector<std::string>> SplitPublicationNames(std::string_view list) {
  std::vector<std::string> out;
  bool quoted = false;
  for (std::size_t begin = 0, i = 0; i <= list.size(); ++i) {
    if (i < list.size() && list[i] == '"') quoted = !quoted;
    if (i < list.size() && (quoted || list[i] != ',')) continue;
    const SqlResult<std::vector<std::string>> words = SplitName(list.substr(begin, i - begin));
    if (!words || words->empty()) return Refuse("42602", "invalid publication_names syntax");
    out.push_back(fmt::to_string(fmt::join(*words, ".")));
    begin = i + 1;
  }
  return out;
}

/// The schema, or "" for pg_catalog, and the name that pg_type has.
std::pair<std::string, std::string> SchemaAndNameOfType(const CatalogNames& names, Oid type) {
  if (const Type* const built_in = type < kFirstUserOid ? FindType(type) : nullptr)
    return {"", std::string(built_in->name)};
  std::string shown = names.TypeName(type);
  const bool is_array = shown.ends_with("[]");
  if (is_array) shown.resize(shown.size() - 2);
  const std::vector<std::string> words = SplitName(shown).value_or(std::vector{shown});
  return {words.size() > 1 ? words.front() : "", (is_array ? "_" : "") + words.back()};
}

class Pgoutput final : public OutputPlugin {
 public:
  SqlStatus ReadOptions(const PluginOptions& options) {
    std::set<std::string_view> seen;
    std::uint64_t version = 0;
    for (const auto& option : options) {
      const auto& [name, value] = option;
      if (!seen.insert(name).second) return Refuse("42601", "conflicting or redundant options");
      if (name == "proto_version") {
        version = text::ParseUnsigned(value).value_or(0);
      } else if (name == "publication_names") {
        COT_ASSIGN(publications_, SplitPublicationNames(value));
      } else if (name == "binary") {
        COT_ASSIGN(binary_values_, IsPluginOptionOn(option));
      } else if (name == "messages") {
        COT_ASSIGN(takes_messages_, IsPluginOptionOn(option));
      } else if (name == "streaming") {
        // It only permits sending a transaction before its commit.
        COT_TRY(IsPluginOptionOn(option));
      } else if (name == "two_phase") {
        COT_ASSIGN(const bool on, IsPluginOptionOn(option));
        if (on) return Refuse("0A000", "decoding of prepared transactions is not supported");
      } else {
        return UnknownPluginOption(option);
      }
    }
    constexpr std::uint64_t kVersionMax = 3;
    if (version < 1 || version > kVersionMax)
      return Refuse("0A000", fmt::format("proto_version must be from 1 to {}", kVersionMax));
    if (publications_.empty()) return Refuse("22023", "publication_names parameter missing");
    return {};
  }

  const std::vector<std::string>* publications() const override { return &publications_; }
  bool takes_messages() const override { return takes_messages_; }
  bool is_binary() const override { return true; }

  void Begin(const TransactionLsns& lsns, std::string& out) override {
    out += 'B';
    PutNetworkOrder(out, lsns.commit());
    PutNetworkOrder(out, static_cast<std::uint64_t>(TimestampOfLsn(lsns.commit())));
    PutNetworkOrder(out, lsns.xid());
  }

  void Commit(const TransactionLsns& lsns, std::string& out) override {
    out += 'C';
    out += '\0';
    PutNetworkOrder(out, lsns.commit());
    PutNetworkOrder(out, lsns.end());
    PutNetworkOrder(out, static_cast<std::uint64_t>(TimestampOfLsn(lsns.commit())));
  }

  SqlResult<std::vector<std::string>> Describe(const SentRelation& relation) override {
    std::vector<std::string> all;
    std::string out = "R";
    PutNetworkOrder(out, relation.table->oid());
    COT_TRY(PutName(relation.schema, out));
    COT_TRY(PutName(relation.table->name(), out));
    out += relation.identity;
    PutNetworkOrder(out, static_cast<std::uint16_t>(relation.columns.size()));
    for (const SentRelation::Column& sent : relation.columns) {
      const catalog::Column& column = relation.table->stored.columns(sent.at);
      out += sent.is_key ? '\1' : '\0';
      COT_TRY(PutName(column.name(), out));
      PutNetworkOrder(out, column.type());
      PutNetworkOrder(out, static_cast<std::uint32_t>(column.modifier()));
      if (column.type() < kFirstUserOid) continue;
      const auto [schema, name] =
          SchemaAndNameOfType(*context.names, BaseType(column.type(), context.names));
      std::string& type = all.emplace_back("Y");
      PutNetworkOrder(type, column.type());
      COT_TRY(PutName(schema, type));
      COT_TRY(PutName(name, type));
    }
    all.push_back(std::move(out));
    return all;
  }

  SqlStatus Change(const SentRelation& relation, const SentRow* before, const SentRow* after,
                   std::string& out) override {
    out += before == nullptr ? 'I' : (after == nullptr ? 'D' : 'U');
    PutNetworkOrder(out, relation.table->oid());
    if (before != nullptr && (after == nullptr || SendsOldRow(relation, *before, *after))) {
      out += relation.identity == 'f' ? 'O' : 'K';
      COT_TRY(PutTuple(relation, *before, /*only_keys=*/true, out));
    }
    if (after == nullptr) return {};
    out += 'N';
    return PutTuple(relation, *after, /*only_keys=*/false, out);
  }

  SqlStatus Truncate(const std::vector<const SentRelation*>& relations, std::string& out) override {
    out += 'T';
    PutNetworkOrder(out, static_cast<std::uint32_t>(relations.size()));
    out += '\0';  // neither CASCADE nor RESTART IDENTITY
    for (const SentRelation* relation : relations) PutNetworkOrder(out, relation->table->oid());
    return {};
  }

  void Message(Lsn lsn, const catalog::LogicalMessage& message, std::string& out) override {
    out += 'M';
    out += message.transactional() ? '\1' : '\0';
    PutNetworkOrder(out, lsn);
    out += message.prefix();
    out += '\0';
    PutNetworkOrder(out, static_cast<std::uint32_t>(message.content().size()));
    out += message.content();
  }

 private:
  SqlStatus PutName(std::string_view name, std::string& out) const {
    COT_TRY(AppendEncoded(name, out));
    out += '\0';
    return {};
  }

  SqlStatus PutTuple(const SentRelation& relation, const SentRow& row, bool only_keys,
                     std::string& out) const {
    PutNetworkOrder(out, static_cast<std::uint16_t>(row.values.size()));
    for (std::size_t i = 0; i < row.values.size(); ++i) {
      if (row.values[i].is_null() || (only_keys && !relation.columns[i].is_key)) {
        out += 'n';
        continue;
      }
      // The binary form of a record or of a user's array has OIDs, which differ at the subscriber.
      // Only texts are converted to its encoding.
      const bool binary =
          binary_values_ && context.encoding == nullptr && !IsOfCatalog(row.types[i]);
      out += binary ? 'b' : 't';
      const std::size_t begin = out.size() + sizeof(std::uint32_t);
      out.resize(begin);
      if (binary) {
        out += ToBinary(row.types[i], row.values[i]);
      } else {
        COT_TRY(AppendEncoded(ToText(row.types[i], row.values[i], *context.style), out));
      }
      StoreFixed32(&out[begin - sizeof(std::uint32_t)],
                   std::byteswap(static_cast<std::uint32_t>(out.size() - begin)));
    }
    return {};
  }

  std::vector<std::string> publications_;
  bool binary_values_ = false;
  bool takes_messages_ = false;
};

}  // namespace

SqlResult<std::unique_ptr<OutputPlugin>> NewPgoutput(const PluginOptions& options) {
  auto plugin = std::make_unique<Pgoutput>();
  COT_TRY(plugin->ReadOptions(options));
  return plugin;
}

}  // namespace coterie::sql
