#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/catalog/privileges.h"
#include "sql/types/type.h"

namespace coterie::sql {

/// A name as SQL text has it: "s.t", "\"S\".t". Errors: 42602.
SqlResult<std::vector<std::string>> SplitName(std::string_view text);
/// With quotes where it would not be read back without.
std::string Quoted(std::string_view name);

/// What the resolver (resolver.h) needs beside a catalog and a path. It refers to no session, since
/// long literals are read on another thread.
struct NameRules {
  std::string database{};
  /// Whether the user has USAGE. Empty: the text is stored or generated, so nothing is checked.
  std::function<bool(const catalog::Schema&)> may_use{};
  /// The text is stored without bindings. It can use no operator or cast of a user.
  bool is_unbound_definition = false;
  /// The session has the settings with which pg_dump's scripts begin.
  bool restores_dump = false;
};

/// What regclass and its like say and read, in one catalog and along one search path. An enum's
/// number in the place of a reg type means its values: each has a number from 1, in their order, a
/// label to be found by, and is told as Datums hold it ("": there are no more).
class CatalogNames final : public ObjectNames {
 public:
  /// `path`: schemas, in the order in which they are looked into.
  CatalogNames(CatalogPtr catalog, std::vector<Oid> path, NameRules its_rules = {})
      : rules(std::move(its_rules)), catalog_(std::move(catalog)), path_(std::move(path)) {}

  /// The same, which also adds to `out` what each name that is looked up means. It outlives this.
  static std::shared_ptr<CatalogNames> Recording(CatalogPtr catalog, std::vector<Oid> path,
                                                 catalog::Bindings* out);
  /// In which names mean what they did when `bound` was recorded. It outlives this.
  /// `fields`, if not null, gets the fields that the text uses.
  static std::shared_ptr<CatalogNames> Replaying(CatalogPtr catalog, const catalog::Bindings& bound,
                                                 catalog::Bindings* fields = nullptr);
  /// For regrole. It outlives this; null: only `postgres` is known.
  const RoleNames* roles = nullptr;
  NameRules rules;
  /// Whether it replays bindings from before format version 12. Those lack the schemas of columns
  /// and of quantified operators.
  bool has_old_bindings() const { return bound_ != nullptr && !bound_->exact_names(); }
  const Catalog& objects() const { return *catalog_; }
  const std::vector<Oid>& path() const { return path_; }
  /// Null: it does not replay.
  const catalog::Bindings* bound() const { return bound_; }

  std::string NameOf(Oid reg_type, Oid object) const override;
  SqlResult<Oid> Find(Oid reg_type, std::string_view text) const override;
  TypeRef BaseOfDomain(Oid domain) const override;
  RowShapePtr ShapeOf(Oid type) const override;
  Oid SubtypeOfRange(Oid type) const override;
  bool HasImplicitCast(Oid from, Oid to) const override;
  bool HidesBuiltInType(Oid type) const override;
  std::shared_ptr<SearchConfiguration> SearchConfigurationOf(Oid oid) const override;
  std::shared_ptr<const SearchDictionary> SearchDictionaryOf(Oid oid) const override;
  /// Whether its values can be sorted and compared. Unlike sql::IsOrdered, it looks into row types.
  bool IsOrdered(Oid type) const;

  /// A table, view, sequence or index; 0: there is none.
  Oid FindRelation(const std::vector<std::string>& name) const;
  /// Whether its name alone means it.
  bool IsVisible(Oid relation) const;
  /// A type of a user or an extension, or the array of one; 0: there is none.
  Oid FindType(const std::vector<std::string>& name) const;
  /// The same without recording it.
  Oid PeekType(const std::vector<std::string>& name) const {
    return bound_ != nullptr ? BoundTo("t", name) : LookUpType(name);
  }
  bool IsTypeVisible(Oid type) const;
  /// As format_type tells it, also of types that only the catalog has.
  std::string TypeName(Oid type, std::int32_t modifier = -1) const;
  /// A text in which FormatType had to say such a type by its number.
  std::string WithNames(std::string text) const;

  // For the binder (bindings.cc).

  /// A relation in FROM; null: there is none. Requires: it replays.
  TablePtr BoundTable(std::string_view schema, std::string_view name) const;
  /// The text names the table at `offset`, with `schema` before it or with "".
  void NoteTable(std::string_view schema, const Table& table, int offset) const;
  /// The text reads a column, from 0, of a table that it has named.
  void NoteColumn(const Table& table, int column) const;
  /// What the text calls a column; "": it cannot see it.
  std::string_view ColumnName(const Table& table, int column) const;
  /// The fields of a row type that the text can see, as it calls them.
  struct VisibleField {
    std::string_view name;
    int position;  ///< in a value
    int column;    ///< of the relation, from 0
  };
  std::vector<VisibleField> FieldsOf(const Table& relation) const;
  /// The same with those that were dropped since, whose position is -1.
  std::vector<VisibleField> OriginalFieldsOf(const Table& relation) const;
  /// The text relies on which fields the relation's row type has. Null: it does not record.
  catalog::Bindings::Name* NoteFields(const Table& relation) const;
  /// The present name of the index or constraint that the text calls so.
  std::string CurrentIndexName(const std::string& written) const;
  /// The text selects a field, by its column, from a value of the relation's row type.
  void NoteField(const Table& relation, int column) const;
  /// Whether a call by that name may be of the function, given fitting arguments.
  bool MayMean(const std::vector<std::string>& name, const catalog::Function& function) const;
  void NoteFunction(const std::vector<std::string>& name, Oid function) const;
  /// 0: nothing. `kind`: as catalog::Bindings::Name has it.
  Oid BoundTo(std::string_view kind, const std::vector<std::string>& words) const;
  /// Null: it does not record, or the object is built in.
  catalog::Bindings::Name* Record(std::string_view kind, const std::vector<std::string>& words,
                                  Oid oid) const;

 private:
  struct Name {
    Oid schema;
    std::string name;
  };
  Name Of(Oid relation) const;
  /// Find and FindType along the path, whatever is recorded or replayed.
  SqlResult<Oid> LookUp(Oid reg_type, std::string_view text) const;
  Oid LookUpType(const std::vector<std::string>& name) const;
  /// Of a type that is not an array; its schema is 0 if there is none.
  Name OfType(Oid type) const;
  SqlResult<Oid> LookUpProcedure(std::string_view text) const;

  const CatalogPtr catalog_;
  const std::vector<Oid> path_;
  const catalog::Bindings* bound_ = nullptr;
  catalog::Bindings* recorded_ = nullptr;
  catalog::Bindings* recorded_fields_ = nullptr;
};

}  // namespace coterie::sql
