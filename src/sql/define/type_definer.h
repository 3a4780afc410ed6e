#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sql/define/definer.h"

namespace coterie::sql {

/// The statements about enums, domains, ranges and composite types, and what their changes mean for
/// stored values and definitions.
class TypeDefiner {
 public:
  using Done = runtime::Task<SqlStatus>;

  /// The definer outlives it.
  explicit TypeDefiner(Definer* definer) : definer_(*definer), session_(definer->session()) {}

  // types.cc
  /// A user's type or its array. Errors: 42704, 3F000; 42501, it is built in.
  SqlResult<Oid> Find(Nodes name) const;
  SqlStatus CreateEnum(const PgQuery__CreateEnumStmt& statement);
  Done AlterEnum(const PgQuery__AlterEnumStmt* statement);
  SqlStatus Rename(const PgQuery__RenameStmt& statement);
  SqlStatus SetSchema(const PgQuery__AlterObjectSchemaStmt& statement);
  SqlStatus Comment(const PgQuery__CommentStmt& statement);
  SqlStatus Drop(const PgQuery__DropStmt& statement);

  // domains.cc
  SqlStatus CreateDomain(const PgQuery__CreateDomainStmt& statement);
  Done AlterDomain(const PgQuery__AlterDomainStmt* statement);
  SqlStatus RenameDomainConstraint(const PgQuery__RenameStmt& statement);
  SqlStatus CommentOnDomainConstraint(const PgQuery__CommentStmt& statement);

  // composite_types.cc
  SqlStatus CreateComposite(const PgQuery__CompositeTypeStmt& statement);
  Done AlterComposite(const PgQuery__AlterTableStmt* statement);
  SqlStatus RenameAttribute(const PgQuery__RenameStmt& statement);
  /// Whether the relation may have a column of the type. Errors: 42P16, 54000, 0A000.
  SqlStatus CheckMember(const catalog::Relation& relation, Oid type) const;

  // range_types.cc
  SqlStatus CreateRange(const PgQuery__CreateRangeStmt& statement);
  /// Before `member` becomes a part of `type`, or `type` itself changes. Error: 0A000, a range
  /// type contains `type`, and cannot contain `member`.
  SqlStatus CheckRangesOver(Oid type, Oid member) const;

  // type_changes.cc
  /// Rewrites the stored values of a relation's row type after its columns have changed. Error:
  /// 0A000, some value or definition cannot follow.
  Done FollowRowType(TablePtr was);
  /// Before that: has the definitions that list the former fields record them, which those of
  /// earlier releases and row constructors have not done. Returns whether any has changed.
  /// Error: 0A000, one reads a field whose type has changed.
  SqlResult<bool> RecordFormerFields(const Table& was, const Table& is);

  // For the migration, and for coterie_outdated_objects.

  /// An expression or a query in a catalog entry.
  struct StoredText {
    std::string* text;
    catalog::Bindings* bindings;  ///< null: it has none
    std::function<SqlStatus(Binder& binder, const std::string& text)> bind;
    google::protobuf::RepeatedField<std::uint32_t>* offsets = nullptr;  ///< of a policy
  };
  static std::vector<StoredText> TextsOf(const TablePtr& table, catalog::Relation* copy);
  /// Those of a relation, a domain or a function, of which `copy` gets a copy.
  static std::vector<StoredText> TextsOfEntry(const Catalog& catalog, Oid entry,
                                              catalog::Entry* copy);
  /// Calls `change` with each text of the entry, and stores the entry if any call returns true.
  SqlResult<bool> ChangeTexts(Oid entry, const std::function<bool(const StoredText&)>& change);
  /// Tests the stored values of a domain against a check, or against NOT NULL if that is null.
  Done ValidateDomain(Oid domain, const catalog::Check* check);

 private:
  /// A table or a materialized view, and its columns that hold values of some types.
  struct Holder {
    TablePtr table;
    std::vector<int> columns;
  };
  /// The function that converts a column's value, and its arguments after that value.
  struct Conversion {
    const Function* function;
    std::vector<ExprPtr> arguments;
  };

  // types.cc
  /// The schema of a new type. Errors: 42710, 3F000.
  SqlResult<Oid> SchemaOfNew(Nodes name) const;
  /// As Find, for ALTER TYPE or ALTER DOMAIN. Error: 42809.
  SqlResult<Oid> FindAltered(Nodes name, PgQuery__ObjectType as) const;
  SqlStatus AddValue(catalog::Enum type, const PgQuery__AlterEnumStmt& statement);
  Done RenameValue(catalog::Enum type, std::string from, std::string to);
  /// Calls `change` with a copy of the type's entry, and stores that.
  template <class Change>
  SqlStatus ChangeEntry(Oid type, Change change);
  SqlStatus RenameInUnboundDefaults(Oid type, const std::string& old_name);

  // domains.cc
  SqlResult<catalog::Domain> FindDomain(Nodes name) const;
  SqlStatus ReadDomainConstraints(Nodes constraints, catalog::Domain* domain);
  /// `expression` null: it has none.
  SqlStatus SetDomainDefault(const Node* expression, catalog::Domain* domain);
  SqlStatus AddDomainCheck(const PgQuery__Constraint& constraint, catalog::Domain* domain);
  SqlStatus DropDomainCheck(const PgQuery__AlterDomainStmt& statement, catalog::Domain* domain);
  SqlStatus StoreDomain(catalog::Domain domain);

  // composite_types.cc
  SqlResult<TablePtr> FindComposite(const PgQuery__RangeVar& name, bool cascade) const;
  SqlStatus SetAttributeType(const PgQuery__ColumnDef& definition, int at, catalog::Relation* type);
  SqlStatus AddAttribute(const PgQuery__ColumnDef& definition, catalog::Relation* type);
  SqlStatus AlterAttribute(const PgQuery__AlterTableCmd& command, catalog::Relation* type);

  // range_types.cc
  /// The bounds of a range are neither checked against domains nor searched for other ranges.
  /// Error: 0A000.
  SqlStatus CheckMayBeInRange(Oid type) const;

  // type_changes.cc
  std::vector<Holder> HoldersOf(const std::set<Oid>& types) const;
  /// "cannot alter type ... because column ... uses it".
  std::unexpected<SqlError> RefuseHeld(Oid type, const Holder& holder) const;
  bool HasIndexOfType(const TablePtr& table, const std::set<Oid>& types) const;
  /// Those with values of `types` in a column or an index. Error: 0A000.
  SqlResult<std::vector<Holder>> TablesToRewrite(Oid type, const std::set<Oid>& types) const;
  /// Applies the conversion to all columns that hold a value of `types`, which contain `type`.
  Done RewriteValues(Oid type, std::set<Oid> types, Conversion conversion);
  /// Changes the literals in stored definitions that are read as the enum, and the stored values.
  Done FollowLabel(Oid type, catalog::EnumValue was, std::string label);
  static std::vector<StoredText> TextsOf(catalog::Domain* copy);
  SqlStatus Rebind(const StoredText& stored, const std::string& text) const;
  /// The first error in binding the texts of an entry.
  SqlStatus RebindEntry(Oid entry) const;
  /// Whether the text can be bound, after its literals of an enum have got the new label.
  bool RelabelText(const StoredText& stored, const std::string& from, const std::string& to) const;
  SqlResult<bool> RelabelEntry(Oid entry, const std::string& from, const std::string& to);

  // stored_texts.cc
  /// Those of the table's triggers and policies.
  static void AddConditions(const TablePtr& table, catalog::Relation* copy,
                            std::vector<StoredText>* out);
  static std::vector<StoredText> TextsOf(catalog::Function* copy);
  /// Adds the fields that the text used before the statement. False: its bindings had them all.
  bool RecordFieldsIn(const StoredText& stored) const;

  Definer& definer_;
  SessionState& session_;
};

}  // namespace coterie::sql
