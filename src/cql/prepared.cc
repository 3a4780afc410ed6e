#include "cql/prepared.h"

#include <openssl/evp.h>

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "cql/parse/parse.h"
#include "cql/parse/tokens.h"

namespace coterie::cql {
namespace {

/// Half of a SHA-256. An ID must resist collisions, as all users share the prepared statements.
std::string Digest(std::string_view bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  EVP_Digest(bytes.data(), bytes.size(), digest, nullptr, EVP_sha256(), nullptr);
  return {digest, digest + 16};
}

std::vector<std::uint16_t> MarkersOfKey(const Where& where) {
  std::vector<std::uint16_t> markers;
  for (const Restriction& restriction : where.partition) {
    if (!where.Fixes(restriction.column()) ||
        restriction.values.front().kind != Expression::Kind::kMarker)
      return {};
    markers.push_back(static_cast<std::uint16_t>(restriction.values.front().index));
  }
  return markers;
}

class Planner {
 public:
  Planner(const Catalog& catalog, std::string_view keyspace, Prepared& prepared)
      : catalog_(catalog), keyspace_(keyspace), prepared_(prepared) {}

  CqlStatus operator()(const ast::Select& select) {
    COT_ASSIGN(KeyspacePtr keyspace, KeyspaceOf(select.table));
    COT_ASSIGN(SelectPlan plan, BindSelect(std::move(keyspace), select, prepared_.variables));
    prepared_.columns = plan.columns;
    prepared_.partition_key = MarkersOfKey(plan.where);
    prepared_.plan = std::move(plan);
    return {};
  }
  CqlStatus operator()(const ast::Modify& modify) {
    COT_ASSIGN(prepared_.plan, Bind(modify));
    return {};
  }
  CqlStatus operator()(const ast::Batch& batch) {
    BatchPlan plan{.type = batch.type};
    for (const ast::Modify& modify : batch.statements) {
      COT_ASSIGN(ModifyPlan statement, Bind(modify));
      plan.statements.push_back(std::move(statement));
    }
    if (batch.timestamp) {
      const Keyspace no_keyspace;
      const Table no_table;
      const bool empty = plan.statements.empty();
      Binder binder(empty ? no_keyspace : *plan.statements.front().keyspace,
                    empty ? no_table : *plan.statements.front().table, prepared_.variables);
      COT_ASSIGN(plan.timestamp, binder.Bind(*batch.timestamp, {TypeId::kBigint}, "[timestamp]"));
    }
    prepared_.plan = std::move(plan);
    return {};
  }
  /// The others are checked when they run.
  template <class Statement>
  CqlStatus operator()(const Statement& statement) {
    prepared_.keyspace = keyspace_;
    prepared_.plan = statement;
    return {};
  }

 private:
  CqlResult<KeyspacePtr> KeyspaceOf(const ast::Name& name) {
    if (name.keyspace.empty()) prepared_.keyspace = keyspace_;
    COT_ASSIGN(KeyspacePtr keyspace,
               catalog_.Get(name.keyspace.empty() ? keyspace_ : name.keyspace));
    if (!RangeContains(prepared_.bound_to, keyspace)) prepared_.bound_to.push_back(keyspace);
    return keyspace;
  }
  CqlResult<ModifyPlan> Bind(const ast::Modify& modify) {
    COT_ASSIGN(KeyspacePtr keyspace, KeyspaceOf(modify.table));
    COT_ASSIGN(ModifyPlan plan, BindModify(std::move(keyspace), modify, prepared_.variables));
    if (prepared_.partition_key.empty()) prepared_.partition_key = MarkersOfKey(plan.where);
    return plan;
  }

  const Catalog& catalog_;
  const std::string_view keyspace_;
  Prepared& prepared_;
};

void PutType(std::string& out, const Type& type) {
  PutLengthPrefixed(out, ToText(type));
  for (const std::string& field : type.fields) PutLengthPrefixed(out, field);
  for (const Type& part : type.parts) PutType(out, part);
}

}  // namespace

bool Prepared::IsCurrent(const Catalog& catalog) const {
  return std::ranges::all_of(
      bound_to, [&](const KeyspacePtr& known) { return catalog.Find(known->name) == known; });
}

std::string_view Prepared::verb() const {
  constexpr std::string_view kModifications[] = {"INSERT", "UPDATE", "DELETE"};
  if (const auto* const modify = std::get_if<ModifyPlan>(&plan))
    return kModifications[static_cast<int>(modify->kind)];
  return std::holds_alternative<SelectPlan>(plan)  ? "SELECT"
         : std::holds_alternative<BatchPlan>(plan) ? "BATCH"
                                                   : "other";
}

CqlResult<std::shared_ptr<Prepared>> PrepareStatement(const Catalog& catalog,
                                                      std::string_view keyspace, std::string text) {
  COT_ASSIGN(const ast::Statement statement, Parse(text));
  auto prepared = std::make_shared<Prepared>();
  prepared->text = std::move(text);
  prepared->variables.resize(statement.markers);
  COT_TRY(std::visit(Planner(catalog, keyspace, *prepared), statement.body));
  return prepared;
}

std::size_t PlanBytesOf(std::string_view text) {
  constexpr std::size_t kCountedAboveBytes = 256;
  constexpr std::size_t kShortTextFactor = 24;
  constexpr std::size_t kTokenBytes = 256;
  if (text.size() <= kCountedAboveBytes) return kShortTextFactor * text.size();
  // A long text is either a few large literals or very many terms.
  return (kTokenBytes * Tokens(text).size()) + text.size();
}

void Identify(Prepared& prepared) {
  prepared.bytes = sizeof prepared + prepared.text.size() + PlanBytesOf(prepared.text);
  std::string named;
  PutLengthPrefixed(named, prepared.keyspace);
  prepared.id = Digest(named + prepared.text);
  std::string columns;
  for (const ColumnSpec& column : prepared.columns == nullptr ? ColumnSpecs() : *prepared.columns) {
    PutLengthPrefixed(columns, column.name);
    PutType(columns, column.type);
  }
  prepared.columns_id = Digest(columns);
}

}  // namespace coterie::cql
