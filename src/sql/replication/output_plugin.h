#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/catalog/names.h"
#include "sql/change_stream.h"
#include "sql/replication/lsn.h"

// Output plugins turn a transaction's changes into the messages that a consumer reads. Pure.
namespace coterie::sql {

/// A table as a consumer sees it.
struct SentRelation {
  TablePtr table;
  std::string schema;
  struct Column {
    int at = 0;  ///< in `table`, from 0
    bool is_key = false;
  };
  std::vector<Column> columns;
  /// As pg_class.relreplident. With 'f' all columns are keys.
  char identity = 'd';
  /// Whether the consumer has been sent this description.
  mutable bool described = false;
};

/// A version of a row, in the order of SentRelation::columns.
struct SentRow {
  Row values;
  std::vector<Oid> types;
};

struct PluginContext {
  const TextStyle* style = nullptr;  ///< its names are those of the transaction's catalog
  const CatalogNames* names = nullptr;
  const Encoding* encoding = nullptr;  ///< the consumer's; null: UTF-8
};

/// Each method appends one message to `out`. Error: 22P05, a text is not in the client's encoding.
class OutputPlugin {
 public:
  virtual ~OutputPlugin() = default;

  /// Null: it takes every table, with its generated columns.
  virtual const std::vector<std::string>* publications() const { return nullptr; }
  virtual bool takes_messages() const { return true; }
  /// False: its messages are text.
  virtual bool is_binary() const = 0;

  virtual void Begin(const TransactionLsns& lsns, std::string& out) = 0;
  virtual void Commit(const TransactionLsns& lsns, std::string& out) = 0;
  /// The messages that must precede the relation's first change.
  virtual SqlResult<std::vector<std::string>> Describe(const SentRelation& /*relation*/) {
    return std::vector<std::string>();
  }
  /// `before` null: an insert. `after` null: a delete.
  virtual SqlStatus Change(const SentRelation& relation, const SentRow* before,
                           const SentRow* after, std::string& out) = 0;
  virtual SqlStatus Truncate(const std::vector<const SentRelation*>& relations,
                             std::string& out) = 0;
  virtual void Message(Lsn lsn, const catalog::LogicalMessage& message, std::string& out) = 0;

  PluginContext context;

 protected:
  /// Appends a text in the consumer's encoding.
  SqlStatus AppendEncoded(std::string_view text, std::string& out) const;
  /// Whether an update must carry the old key, or with identity 'f' the old row.
  static bool SendsOldRow(const SentRelation& relation, const SentRow& before,
                          const SentRow& after);
};

/// Names and values; a value that was left out is "true".
using PluginOptions = std::vector<std::pair<std::string, std::string>>;

/// Error: 58P01.
SqlStatus CheckOutputPlugin(std::string_view name);
/// Errors: 58P01, 22023, 0A000.
SqlResult<std::unique_ptr<OutputPlugin>> NewOutputPlugin(std::string_view name,
                                                         const PluginOptions& options);

// For the plugins.

SqlResult<std::unique_ptr<OutputPlugin>> NewPgoutput(const PluginOptions& options);
SqlResult<std::unique_ptr<OutputPlugin>> NewTestDecoding(const PluginOptions& options);
/// Error: 22023.
SqlResult<bool> IsPluginOptionOn(const PluginOptions::value_type& option);
std::unexpected<SqlError> UnknownPluginOption(const PluginOptions::value_type& option);
/// Whether two values are the same in every detail.
bool IsSameValue(Oid type, const Datum& a, const Datum& b);

}  // namespace coterie::sql
