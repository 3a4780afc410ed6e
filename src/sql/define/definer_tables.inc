// The members of Definer (definer.h) that create and alter tables, indexes and sequences.

  /// Of a table, or of one of its columns.
  struct Constraint {
    PgQuery__Constraint written;
    std::string column{};
  };
  /// What a change of a table leaves to do with its rows.
  struct Todo {
    bool rebuild = false;                           // their keys or their values change
    std::vector<std::pair<int, ExprPtr>> values{};  // that columns get, over the old rows
    std::set<Oid> indexes{};                        // that are new
    std::vector<Violation> checks{};                // that there must not be
    std::vector<Constraint> constraints{};          // that wait until all columns are there
  };

  // create_table.cc
  Done CreateTable(const PgQuery__CreateStmt* statement);

  // create.cc
  Done CreateTableAs(const PgQuery__CreateTableAsStmt* statement);
  Done CreateView(const PgQuery__ViewStmt* statement);
  Done CreateSchema(const PgQuery__CreateSchemaStmt* statement);
  Done CreateSchemaElements(std::string schema, Nodes elements);
  void Notice(std::string message, std::string_view state = "00000") {
    session_.Notice("NOTICE", {.state = state, .message = std::move(message)});
  }
  /// In which a new relation of the name lies. Errors: 3F000, 42501, 42P16, 0A000.
  SqlResult<Oid> SchemaFor(const PgQuery__RangeVar& name);
  SqlResult<Relation> NewRelation(const PgQuery__RangeVar& name, std::string_view kind);
  /// IF NOT EXISTS: whether NewRelation has found the name taken; the client is told so.
  bool SkipsExisting(const SqlResult<Relation>& fresh);
  /// IF EXISTS: the same of Find, which has not found it.
  bool SkipsMissing(const SqlResult<TablePtr>& found);
  /// With an oid of its own, and nothing looked up.
  Relation EmptyRelation(std::string_view name, Oid schema, std::string_view kind);
  SqlStatus SetAtCommit(PgQuery__OnCommitAction action, const PgQuery__RangeVar& name);
  /// Those of a query, the first of them by other `names`. Errors: 42601, 42701.
  SqlStatus AddColumns(const std::vector<Column>& columns, Nodes names, Relation* relation);
  /// Stores the query of a view or materialized view, and what its names mean.
  SqlStatus SetQuery(const Node* query, Relation* view);
  /// What is made from now on is the session's own (kTemporary).
  void BeTemporary();

  /// Inserts the rows of a query into a table whose storage is new, and returns their number.
  runtime::Task<SqlResult<std::uint64_t>> InsertAll(PlanPtr rows, Oid table);

  // columns.cc
  SqlStatus AddColumn(const PgQuery__ColumnDef& definition, Relation* table, Todo* todo);
  /// Its name and type; the type is 0 if none is written.
  SqlResult<catalog::Column> ReadColumn(const PgQuery__ColumnDef& definition);
  /// Gives a column of the table the default and the constraints that are written.
  SqlStatus DefineColumn(const PgQuery__ColumnDef& definition, int column, Relation* table,
                         Todo* todo);
  /// Whether the relation can have a column of the type. Errors: 42P16, 0A000.
  SqlStatus CheckColumnOf(const Relation& relation, std::string_view name, Oid type);
  /// Makes a sequence that the column does not own its default.
  void DrawFrom(const Relation& sequence, catalog::Column* column) const;
  SqlStatus SetDefault(const Node* expression, int column, Relation* table);
  SqlStatus ConstrainColumn(const PgQuery__Constraint& constraint, int column, Relation* table,
                            Todo* todo);
  SqlStatus OwnSequence(Nodes options, int column, Relation* table);

  // binding.cc
  /// What the names in `text` mean when `bind` binds it, for a definition of `owner`. Errors: those
  /// of `bind`; 0A000, it names a temporary relation.
  SqlResult<catalog::Bindings> Record(const Relation& owner, std::string_view text,
                                      const std::function<SqlStatus(Binder&)>& bind);
  /// The generated columns, checks and index expressions that `old`, which may be null, lacks.
  SqlStatus BindExpressions(const Table* old, Relation* table);

  // constraints.cc
  /// Those that `todo` has: keys first, foreign keys last, which may refer to them.
  SqlStatus AddConstraints(Relation* table, Todo* todo);
  SqlStatus AddConstraint(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlStatus AddUnique(const PgQuery__Constraint& constraint, const std::string& column,
                      Relation* table, Todo* todo);
  SqlStatus AddUniqueUsingIndex(const PgQuery__Constraint& constraint, Relation* table, Todo* todo);
  /// Gives it its OIDs, and a name unless it has one. Returns its OID.
  SqlResult<Oid> AddIndex(catalog::Index index, Relation* table, Todo* todo);
  /// Names it unless it has a name. `todo` null: the rows are known to pass.
  SqlStatus AddCheck(catalog::Check check, Relation* table, Todo* todo);
  std::string ForeignKeyName(const catalog::ForeignKey& key, const Relation& table);
  Violation ViolationOfKey(const catalog::ForeignKey& key, const Relation& table,
                           const Relation& referenced) const;
  /// What FROM needs to read the table without its descendants.
  std::string OnlyNameOf(const Relation& table) const { return "ONLY " + NameOf(table); }
  /// Error: 42704, its values cannot be in an index.
  SqlStatus CheckOrdered(Oid type) const;
  SqlStatus AddForeignKey(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlResult<std::vector<std::uint32_t>> FindReferences(const PgQuery__Constraint& constraint,
                                                       const Relation& parent);
  /// What REFERENCES names: `table` itself, as it is by now, or another.
  SqlResult<Relation> FindParent(const PgQuery__RangeVar& name, const Relation& table);
  /// Error: 42804, its columns cannot be compared.
  SqlStatus CheckComparable(const catalog::ForeignKey& key, const Relation& table,
                            const Relation& parent) const;
  /// From 1; 0: there is none of that name.
  static std::uint32_t NumberOf(std::string_view column, const Relation& table);
  SqlResult<std::vector<std::uint32_t>> NumbersOf(Nodes names, const Relation& table);
  /// "table_columns_label", with a number behind it if that is taken.
  std::string FreeName(const Relation& table, std::string_view columns,
                       std::string_view label) const;
  /// By a relation or an index in the table's schema. Error: 42P07.
  SqlStatus RefuseTakenName(const Relation& table, std::string_view name) const;
  /// Error: 42710.
  static SqlStatus RefuseTakenConstraint(const Relation& table, std::string_view name);

  // indexes.cc
  Done CreateIndex(const PgQuery__IndexStmt* statement);

  // alter.cc
  Done AlterTable(const PgQuery__AlterTableStmt* statement);

  // alter_columns.cc
  /// With its indexes, constraints and sequences.
  SqlStatus RemoveColumn(int column, bool cascade, Relation* table, Todo* todo);

  // sequences.cc
  SqlStatus CreateSequence(const PgQuery__CreateSeqStmt& statement);
  Done AlterSequence(const PgQuery__AlterSeqStmt* statement);
  Done ChangeSequence(TablePtr old, Nodes options);
  /// It is not saved yet.
  SqlResult<Relation> NewSequence(const std::string& name, Oid schema, Oid type, Nodes options);
  /// `fresh`: what is not said gets its default, instead of staying.
  SqlStatus ReadOptions(Nodes options, bool fresh, Relation* sequence,
                        std::optional<std::int64_t>* restart);
  /// OWNED BY.
  SqlStatus SetOwner(Nodes column, Relation* sequence);
  /// Its column keeps drawing from it, like from any other sequence.
  SqlStatus Disown(const Relation& sequence);
  /// Bounds that were those of its type follow. Error: 22023, it is no integer type.
  static SqlStatus SetSequenceType(Oid type, catalog::Sequence* sequence);

 private:
  // Indexes that the statement has named, by schema. Their tables may not be saved yet.
  std::set<std::pair<Oid, std::string>> new_index_names_;

 public:
