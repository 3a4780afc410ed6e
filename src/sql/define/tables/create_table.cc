// CREATE TABLE with its columns from parents, a type, LIKE and its own list.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/define/clauses.h"
#include "sql/define/extended_statistics.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/tables/table_placement.h"
#include "sql/parse/fields.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The bits of TableLikeClause.options.
constexpr std::uint32_t kLikeComments = 1, kLikeCompression = 2, kLikeConstraints = 4,
                        kLikeDefaults = 8, kLikeGenerated = 16, kLikeIdentity = 32,
                        kLikeIndexes = 64, kLikeStatistics = 128, kLikeStorage = 256;

SqlStatus CheckCreateClauses(const PgQuery__CreateStmt& s) {
  if (s.partspec != nullptr && s.partbound == nullptr && s.n_inh_relations > 0)
    return Refuse("42P17", "cannot create partitioned table as inheritance child");
  COT_TRY(CheckFields(s.base,
                      "relation table_elts inh_relations partbound partspec of_typename options "
                      "oncommit tablespacename access_method if_not_exists"));
  COT_TRY(CheckPlacement(s.tablespacename, s.access_method));
  return CheckStorageOptions(COT_NODES(&s, options), s.partspec != nullptr ? 'p' : 'r');
}

/// As pg_attribute.attstorage.
char StorageModeOf(const catalog::Column& column) {
  if (!column.storage().empty()) return column.storage()[0];
  return HasVariableLength(column.type()) ? 'x' : 'p';
}

class TableCreation {
 public:
  TableCreation(Definer& definer, const PgQuery__CreateStmt& statement, catalog::Relation table)
      : definer_(definer),
        s_(statement),
        drafts_(definer),
        draft_(drafts_.Add(std::move(table))),
        table_(draft_.table) {}

  Task<SqlStatus> Run() {
    SetStoredOptions(COT_NODES(&s_, options), table_.mutable_options());
    if (s_.partbound != nullptr) table_.mutable_partition_bound();
    for (const Node* node : COT_NODES(&s_, inh_relations)) COT_CO_TRY(Inherit(*node->range_var));
    if (s_.of_typename != nullptr) COT_CO_TRY(AddColumnsOfType());
    COT_CO_TRY(AddElements());
    if (s_.partspec != nullptr) {
      COT_CO_ASSIGN(auto key, ReadPartitionKey(definer_, *s_.partspec, table_));
      *table_.mutable_partition_key() = std::move(key);
    }
    if (s_.partbound != nullptr) {
      const TablePtr parent = definer_.current().Find(table_.parents(0));
      COT_CO_ASSIGN(auto bound, co_await ReadPartitionBound(&definer_, s_.partbound, parent));
      COT_CO_TRY(CheckPartitionBound(definer_.current(), *parent, bound, table_.name()));
      *table_.mutable_partition_bound() = std::move(bound);
      COT_CO_TRY(InheritPlacement(parent->stored, &table_));
      COT_CO_TRY(CompletePartition(drafts_, *parent, table_.oid()));
    }
    COT_CO_TRY(AddConstraints());
    COT_CO_TRY(co_await drafts_.Finish());
    for (const Oid parent : table_.parents()) FollowOnCommit(drafts_, parent, table_.oid());
    for (const Like& like : likes_) {
      if (!like.Has(kLikeStatistics)) continue;
      COT_CO_TRY(
          CopyStatisticsObjects(definer_, *like.table, table_.oid(), like.Has(kLikeComments)));
    }
    co_return SqlStatus();
  }

 private:
  struct Like {
    TablePtr table;
    std::uint32_t options;
    bool Has(std::uint32_t option) const { return (options & option) != 0; }
  };

  SqlStatus CheckPartitionParent(const Table& parent) const {
    if ((table_.schema() == kTemporary) != parent.is_temporary()) {
      return Refuse("42809",
                    fmt::format("cannot create a {} relation as partition of {} relation \"{}\"",
                                parent.is_temporary() ? "permanent" : "temporary",
                                parent.is_temporary() ? "temporary" : "permanent", parent.name()));
    }
    if (parent.is_partitioned()) return {};
    return Refuse("42P17", fmt::format("\"{}\" is not partitioned", parent.name()));
  }

  SqlStatus Inherit(const PgQuery__RangeVar& name) {
    COT_ASSIGN(const TablePtr parent, definer_.Find(name, "r"));
    COT_TRY(CheckOwner(definer_.session(), *parent));
    COT_TRY(s_.partbound != nullptr ? CheckPartitionParent(*parent) : CheckParent(*parent, table_));
    table_.add_parents(parent->oid());
    for (const catalog::Column& column : parent->stored.columns()) {
      if (!column.dropped()) COT_TRY(InheritColumn(InheritedColumn(definer_, column)));
    }
    for (catalog::Check check : parent->stored.checks()) {
      if (check.no_inherit()) continue;
      check.set_only_inherited(true);
      check.clear_comment();
      COT_TRY(AddOrMergeCheck(definer_, std::move(check), &table_));
    }
    return {};
  }

  SqlStatus InheritColumn(catalog::Column column) {
    const std::uint32_t number = Definer::NumberOf(column.name(), table_);
    if (number == 0) return Append(std::move(column));
    catalog::Column& earlier = *table_.mutable_columns(static_cast<int>(number) - 1);
    definer_.Notice(
        fmt::format("merging multiple inherited definitions of column \"{}\"", column.name()));
    COT_TRY(CheckMerges(earlier, column));
    if (StorageModeOf(earlier) != StorageModeOf(column) ||
        earlier.generated() != column.generated()) {
      return Refuse("42804",
                    fmt::format("inherited column \"{}\" has a {} conflict", column.name(),
                                earlier.generated() != column.generated() ? "generation"
                                                                          : "storage parameter"));
    }
    earlier.set_not_null(earlier.not_null() || column.not_null());
    if (earlier.default_text().empty()) {
      CopyDefault(definer_, column, &earlier);
    } else if (!column.default_text().empty() && column.default_text() != earlier.default_text()) {
      conflicting_defaults_.insert(column.name());
    }
    return {};
  }

  static SqlStatus CheckMerges(const catalog::Column& a, const catalog::Column& b) {
    if (a.type() == b.type() && a.modifier() == b.modifier()) return CheckSameCollation(a, b);
    return Refuse("42804", fmt::format("column \"{}\" has a type conflict", a.name()));
  }

  SqlStatus Append(catalog::Column column) {
    if (static_cast<std::size_t>(table_.columns_size()) >= kColumnsMax)
      return Refuse("54011", "tables can have at most 1600 columns");
    COT_TRY(CheckColumnName(column.name()));
    COT_TRY(definer_.CheckColumnOf(table_, column.name(), column.type()));
    *table_.add_columns() = std::move(column);
    return {};
  }

  static catalog::Column NameAndTypeOf(const catalog::Column& column) {
    catalog::Column out;
    out.set_name(column.name());
    out.set_type(column.type());
    out.set_modifier(column.modifier());
    out.set_collation(column.collation());
    return out;
  }

  SqlStatus AddColumnsOfType() {
    COT_ASSIGN(const TablePtr type, FindTableType(definer_, *s_.of_typename));
    table_.set_of_type(type->stored.row_type());
    for (const catalog::Column& column : type->stored.columns()) {
      if (!column.dropped()) COT_TRY(Append(NameAndTypeOf(column)));
    }
    return {};
  }

  /// Adds a column of the table's own, or merges it with the inherited one. `define` gives the
  /// column at a position its default and constraints. A column without a type must exist.
  SqlStatus Declare(catalog::Column column, const std::function<SqlStatus(int)>& define) {
    const std::string name = column.name();
    if (!declared_.insert(name).second)
      return Refuse("42701", fmt::format("column \"{}\" specified more than once", name));
    const int at = static_cast<int>(Definer::NumberOf(name, table_)) - 1;
    if (at < 0) {
      if (column.type() == 0)
        return Refuse("42703", fmt::format("column \"{}\" does not exist", name));
      COT_TRY(Append(std::move(column)));
      return define(table_.columns_size() - 1);
    }
    const catalog::Column inherited = table_.columns(at);
    catalog::Column& own = *table_.mutable_columns(at);
    if (column.type() != 0) {
      definer_.Notice(fmt::format("merging column \"{}\" with inherited definition", name));
      COT_TRY(CheckMerges(inherited, column));
      own.clear_only_inherited();
    }
    CopyDefault(definer_, {}, &own);
    COT_TRY(define(at));
    if (own.default_text().empty() && own.identity().empty()) {
      CopyDefault(definer_, inherited, &own);
      return {};
    }
    conflicting_defaults_.erase(name);
    if (inherited.generated()) {
      return Refuse("42611", fmt::format("column \"{}\" inherits from generated column but "
                                         "specifies its own value",
                                         name));
    }
    if (column.type() != 0 || (!own.generated() && own.identity().empty())) return {};
    return Refuse("0A000", fmt::format("{} columns are not supported on {}",
                                       own.generated() ? "generated" : "identity",
                                       s_.partbound != nullptr ? "partitions" : "typed tables"));
  }

  SqlStatus AddElements() {
    for (const Node* node : COT_NODES(&s_, table_elts)) {
      if (node->node_case == COT_NODE(TABLE_LIKE_CLAUSE))
        COT_TRY(AddLike(*node->table_like_clause));
      if (node->node_case == COT_NODE(CONSTRAINT))
        draft_.todo.constraints.push_back({.written = *node->constraint});
      if (node->node_case != COT_NODE(COLUMN_DEF)) continue;
      COT_ASSIGN(catalog::Column column, definer_.ReadColumn(*node->column_def));
      COT_TRY(Declare(std::move(column), [&](int at) {
        return definer_.DefineColumn(*node->column_def, at, &table_, &draft_.todo);
      }));
    }
    if (conflicting_defaults_.empty()) return {};
    return Refuse("42611", fmt::format("column \"{}\" inherits conflicting default values",
                                       *conflicting_defaults_.begin()));
  }

  SqlStatus AddLike(const PgQuery__TableLikeClause& clause) {
    COT_ASSIGN(TablePtr source, definer_.NewBinder().FindTable(*clause.relation));
    if (source->kind() == 'S')
      return Refuse("42809",
                    fmt::format("relation \"{}\" is invalid in LIKE clause", source->name()));
    const Like& like = likes_.emplace_back(std::move(source), clause.options);
    for (const catalog::Column& column : like.table->stored.columns()) {
      if (column.dropped()) continue;
      COT_TRY(Declare(NameAndTypeOf(column), [&](int at) { return DefineLike(like, column, at); }));
    }
    return {};
  }

  SqlStatus DefineLike(const Like& like, const catalog::Column& from, int at) {
    catalog::Column& column = *table_.mutable_columns(at);
    column.set_not_null(column.not_null() || from.not_null());
    if (like.Has(from.generated() ? kLikeGenerated : kLikeDefaults))
      CopyDefault(definer_, from, &column);
    if (like.Has(kLikeComments)) column.set_comment(from.comment());
    if (like.Has(kLikeCompression)) column.set_compression(from.compression());
    if (like.Has(kLikeStorage)) {
      const auto has_column = [&](Oid parent) {
        return definer_.current().Find(parent)->ColumnOf(from.name()) >= 0;
      };
      if (std::ranges::any_of(table_.parents(), has_column) &&
          StorageModeOf(column) != StorageModeOf(from)) {
        return Refuse("42804",
                      fmt::format("column \"{}\" has a storage parameter conflict", from.name()));
      }
      column.set_storage(from.storage());
    }
    if (!like.Has(kLikeIdentity) || from.identity().empty()) return {};
    column.set_identity(from.identity());
    COT_TRY(definer_.OwnSequence({}, at, &table_));
    catalog::Relation sequence = definer_.current().Find(column.sequence())->stored;
    catalog::Sequence rules = definer_.current().Find(from.sequence())->stored.sequence();
    rules.set_owner_table(table_.oid());
    rules.set_owner_column(sequence.sequence().owner_column());
    *sequence.mutable_sequence() = std::move(rules);
    return definer_.Save(std::move(sequence));
  }

  SqlStatus CopyConstraints(const Like& like) {
    for (catalog::Check check : like.table->stored.checks()) {
      if (!like.Has(kLikeConstraints)) break;
      check.clear_only_inherited();
      if (!like.Has(kLikeComments)) check.clear_comment();
      COT_TRY(AddOrMergeCheck(definer_, std::move(check), &table_));
    }
    for (const catalog::Index& index : like.table->stored.indexes()) {
      if (!like.Has(kLikeIndexes)) break;
      COT_ASSIGN(const Oid oid, CopyIndex(definer_, like.table->stored, index, &draft_));
      if (!like.Has(kLikeComments)) continue;
      std::ranges::find(*table_.mutable_indexes(), oid, &catalog::Index::oid)
          ->set_comment(index.comment());
    }
    return {};
  }

  /// Foreign keys come last, since they may reference an index that LIKE copies.
  SqlStatus AddConstraints() {
    auto& written = draft_.todo.constraints;
    std::vector<Definer::Constraint> keys;
    for (Definer::Constraint& one : std::exchange(written, {})) {
      const bool is_key = one.written.contype == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN;
      (is_key ? keys : written).push_back(std::move(one));
    }
    COT_TRY(definer_.AddConstraints(&table_, &draft_.todo));
    for (const Like& like : likes_) COT_TRY(CopyConstraints(like));
    written = std::move(keys);
    COT_TRY(definer_.AddConstraints(&table_, &draft_.todo));
    for (const catalog::Index& index : table_.indexes())
      COT_TRY(CheckCoversPartitionKey(table_, index));
    return {};
  }

  Definer& definer_;
  const PgQuery__CreateStmt& s_;
  TableDrafts drafts_;
  TableDraft& draft_;
  catalog::Relation& table_;
  std::set<std::string> declared_;
  std::set<std::string> conflicting_defaults_;  // of parents, unless the table has its own
  std::vector<Like> likes_;
};

}  // namespace

Task<SqlStatus> Definer::CreateTable(const PgQuery__CreateStmt* s) {
  tag_ = "CREATE TABLE";
  COT_CO_TRY(CheckCreateClauses(*s));
  COT_CO_TRY(SetAtCommit(s->oncommit, *s->relation));
  auto fresh = NewRelation(*s->relation, "r");
  if (s->if_not_exists && SkipsExisting(fresh)) co_return SqlStatus();
  COT_CO_TRY(fresh);
  TableCreation creation(*this, *s, std::move(*fresh));
  co_return co_await creation.Run();
}

}  // namespace coterie::sql
