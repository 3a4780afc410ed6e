#include "cql/schema/index_options.h"

#include "base/user_text.h"
#include "base/utf8.h"

namespace coterie::cql {
namespace {

struct IndexOptionInfo {
  bool of_sasi;
  std::string_view name;
  std::string_view values;  ///< that are supported, between spaces; "": any
};
constexpr IndexOptionInfo kIndexOptions[] = {
    {false, "ascii", " true false "},
    {false, "case_sensitive", " true false "},
    {false, "normalize", " true false "},
    {false, "similarity_function", " cosine dot_product euclidean "},
    {true, "analyzed", " true false "},
    {true, "analyzer_class", " noopanalyzer nontokenizinganalyzer delimiteranalyzer "},
    {true, "case_sensitive", " true false "},
    {true, "delimiter", ""},
    {true, "mode", " prefix contains sparse "},
    {true, "normalize_lowercase", " true false "},
    // These tune structures that Coterie does not have.
    {false, "construction_beam_width", ""},
    {false, "maximum_node_connections", ""},
    {false, "optimize_for", ""},
    {true, "max_compaction_flush_memory_in_mb", ""}};

CqlStatus CheckIndexOption(const Index& index, const std::string& name) {
  std::string value = IndexOption(index, name);
  if (name == "analyzer_class") value.erase(0, value.rfind('.') + 1);
  for (const IndexOptionInfo& known : kIndexOptions) {
    if (known.of_sasi != IsSasi(index) || known.name != name) continue;
    if (known.values.empty() || (!value.contains(' ') && known.values.contains(' ' + value + ' ')))
      return {};
    return Invalid("Coterie supports only these values of the index option {}: {}", name,
                   user_text::Trimmed(known.values));
  }
  return Refuse(Code::kConfiguration, "Coterie does not support the index option {}", name);
}

}  // namespace

bool IsSasi(const Index& index) { return index.custom_class.ends_with("SASIIndex"); }

std::string IndexOption(const Index& index, const std::string& name) {
  const auto found = index.options.find(name);
  return found == index.options.end() ? "" : user_text::Lowercase(found->second);
}

Analyzer::Analyzer(const Index& index) {
  if (index.options.empty()) return;
  const std::string kind = IndexOption(index, "analyzer_class");
  if (kind.ends_with("delimiteranalyzer")) {
    delimiter = index.options.contains("delimiter") ? index.options.at("delimiter") : ",";
  } else if (!IsSasi(index) || kind.ends_with("nontokenizinganalyzer")) {
    lowercases = IndexOption(index, "case_sensitive") == "false" ||
                 IndexOption(index, "normalize_lowercase") == "true";
    folds = IndexOption(index, "ascii") == "true";
    normalizes = IndexOption(index, "normalize") == "true";
  }
}

CqlStatus ConfigureIndex(const Column& column, const ast::Definition& definition, Index& index) {
  const std::string kind = user_text::Lowercase(definition.index_class);
  if (kind.empty() || kind == "legacy_local_table") {
    if (definition.options.empty()) return {};
    return Invalid("Cannot specify options for a non-CUSTOM index");
  }
  index.custom_class = definition.index_class;
  if (kind != "sai" && !kind.ends_with("storageattachedindex") && !IsSasi(index))
    return Invalid("Coterie does not support custom index classes");
  for (const auto& [name, option] : definition.options) {
    if (name != "options" || !option.map)
      return Refuse(Code::kSyntax, "Unknown property '{}'", name);
    index.options = *option.map;
  }
  for (const auto& [name, value] : index.options) COT_TRY(CheckIndexOption(index, name));
  if (IsSasi(index) && (!column.type.is_scalar() || column.kind == Column::Kind::kPartitionKey))
    return Refuse(Code::kConfiguration, "SASI does not support complex or partition key columns");
  if (IndexOption(index, "analyzed") == "true" && !index.options.contains("analyzer_class"))
    return Invalid("Coterie does not support SASI's StandardAnalyzer");
  const Analyzer analyzer(index);
  const std::string& delimiter = analyzer.delimiter;
  if (index.options.contains("delimiter") &&
      (delimiter.empty() || utf8::CharacterBytes(delimiter) != delimiter.size()))
    return Refuse(Code::kConfiguration,
                  "A delimiter is one character, and needs the DelimiterAnalyzer");
  if (!analyzer.is_identity() && (!column.type.is_text() || column.is_key()))
    return Invalid("Coterie analyzes only text columns outside the primary key");
  index.scans = column.type.id == TypeId::kVector || !delimiter.empty();
  index.built = index.scans;
  return {};
}

}  // namespace coterie::cql
