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

  // create.cc
  Done CreateTable(const PgQuery__CreateStmt* statement);
  Done CreateTableAs(const PgQuery__CreateTableAsStmt* statement);
  Done CreateView(const PgQuery__ViewStmt* statement);
  Done CreateSchema(const PgQuery__CreateSchemaStmt* statement);
  SqlStatus CheckSupported(const PgQuery__CreateStmt& statement);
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
  static SqlStatus AddColumns(const std::vector<Column>& columns, Nodes names, Relation* relation);
  /// Stores the query of a view or materialized view, and what its names mean.
  SqlStatus SetQuery(const Node* query, Relation* view);
  /// What is made from now on is the session's own (kTemporary).
  void BeTemporary();

  /// Inserts the rows of a query into a table whose storage is new, and returns their number.
  runtime::Task<SqlResult<std::uint64_t>> InsertAll(PlanPtr rows, Oid table);

  // columns.cc
  SqlStatus AddColumn(const PgQuery__ColumnDef& definition, Relation* table, Todo* todo);
  SqlStatus SetDefault(const Node* expression, int column, Relation* table);
  SqlStatus ConstrainColumn(const PgQuery__Constraint& constraint, int column, Relation* table,
                            Todo* todo);
  SqlStatus OwnSequence(Nodes options, int column, Relation* table);

  // binding.cc
  /// What the names in `text` mean when `bind` binds it, for a definition of `owner`. Nullopt: not
  /// all nodes can keep that yet. Errors: those of `bind`; 0A000, it names a temporary relation.
  SqlResult<std::optional<catalog::Bindings>> Record(const Relation& owner, std::string_view text,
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
  SqlStatus AddCheck(const PgQuery__Constraint& constraint, Relation* table, Todo* todo);
  SqlStatus AddForeignKey(const PgQuery__Constraint& constraint, const std::string& column,
                          Relation* table, Todo* todo);
  SqlResult<std::vector<std::uint32_t>> FindReferences(const PgQuery__Constraint& constraint,
                                                       const Relation& parent);
  /// What REFERENCES names: `table` itself, as it is by now, or another.
  SqlResult<Relation> FindParent(const PgQuery__RangeVar& name, const Relation& table);
  /// Error: 42804, its columns cannot be compared.
  static SqlStatus CheckComparable(const catalog::ForeignKey& key, const Relation& table,
                                   const Relation& parent);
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
  SqlStatus AddPart(const PgQuery__IndexElem& element, const Table& table, catalog::Index* index);

  // alter.cc
  Done AlterTable(const PgQuery__AlterTableStmt* statement);
  SqlStatus Alter(const PgQuery__AlterTableCmd& command, const TablePtr& old, Relation* table,
                  Todo* todo);
  SqlStatus KeepDefault(int column, Relation* table, Todo* todo);
  SqlStatus AlterColumn(const PgQuery__AlterTableCmd& command, const TablePtr& old, Relation* table,
                        Todo* todo);
  SqlStatus ChangeType(const PgQuery__AlterTableCmd& command, int column, const TablePtr& old,
                       Relation* table, Todo* todo);
  SqlStatus DropColumn(const PgQuery__AlterTableCmd& command, Relation* table, Todo* todo);
  /// With its indexes, constraints and sequences.
  SqlStatus RemoveColumn(int column, bool cascade, Relation* table, Todo* todo);
  SqlStatus ChangeIdentity(const PgQuery__AlterTableCmd& command, int column, Relation* table,
                           Todo* todo);
  /// What rests on a column that has a new type.
  SqlStatus FollowType(int column, Relation* table, Todo* todo);
  /// Whether defaults and foreign keys fit the new types, once all commands are applied.
  SqlStatus CheckNewTypes(const Relation& table, const Todo& todo);
  SqlStatus Validate(std::string_view constraint, Relation* table, Todo* todo);
  SqlStatus DropConstraint(const PgQuery__AlterTableCmd& command, Relation* table, Todo* todo);

  // sequences.cc
  SqlStatus CreateSequence(const PgQuery__CreateSeqStmt& statement);
  Done AlterSequence(const PgQuery__AlterSeqStmt* statement);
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
