#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/no_parameters.h"
#include "sql/external/object_url.h"
#include "sql/parse/fields.h"
#include "sql/plan/planner.h"
#include "sql/run/copy/copy_characters.h"
#include "sql/serve/commands.h"
#include "sql/types/encodings/encoding.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using Format = CopyOrder::Format;

SqlResult<std::string> OptionText(const PgQuery__DefElem& option) {
  const Node* const value = option.arg;
  const auto kind = value == nullptr ? COT_NODE(LIST) : value->node_case;
  if (kind == COT_NODE(STRING)) return std::string(WordOf(value));
  if (kind == COT_NODE(INTEGER)) return std::to_string(value->integer->ival);
  if (kind == COT_NODE(FLOAT)) return std::string(value->float_->fval);
  if (kind == COT_NODE(BOOLEAN)) return value->boolean->boolval != 0 ? "true" : "false";
  return Refuse("42601", fmt::format("{} requires a parameter", option.defname));
}

SqlResult<char> LetterIn(const PgQuery__DefElem& option) {
  COT_ASSIGN(const std::string text, OptionText(option));
  if (text.size() == 1) return text[0];
  return Refuse("0A000",
                fmt::format("COPY {} must be a single one-byte character", option.defname));
}

/// FORCE_QUOTE and its like: a list of columns, or *.
SqlResult<std::vector<bool>> ColumnsIn(const PgQuery__DefElem& option,
                                       const std::vector<Column>& columns) {
  const bool all = option.arg != nullptr && option.arg->node_case == COT_NODE(A_STAR);
  std::vector<bool> out(columns.size(), all);
  if (all) return out;
  if (option.arg == nullptr || option.arg->node_case != COT_NODE(LIST)) {
    return Refuse("22023", fmt::format("argument to option \"{}\" must be a list of column names",
                                       option.defname));
  }
  for (const Node* node : COT_NODES(option.arg->list, items)) {
    const auto found = std::ranges::find(columns, WordOf(node), &Column::name);
    if (found == columns.end())
      return Refuse("42703", fmt::format("column \"{}\" does not exist", WordOf(node)));
    out[static_cast<std::size_t>(found - columns.begin())] = true;
  }
  return out;
}

SqlStatus ReadOption(const PgQuery__DefElem& option, CopyOrder* order) {
  const std::string_view name = option.defname;
  if (name == "format") {
    const std::string_view format = WordOf(option.arg);
    if (format != "text" && format != "csv" && format != "binary") {
      return Refuse("22023", fmt::format("COPY format \"{}\" not recognized", format));
    }
    order->format = format == "text"  ? Format::kText
                    : format == "csv" ? Format::kCsv
                                      : Format::kBinary;
    if (format == "csv") order->delimiter = ',';
  } else if (name == "delimiter") {
    COT_ASSIGN(order->delimiter, LetterIn(option));
  } else if (name == "quote") {
    COT_ASSIGN(order->quote, LetterIn(option));
  } else if (name == "escape") {
    COT_ASSIGN(order->escape, LetterIn(option));
  } else if (name == "null") {
    COT_ASSIGN(order->null, OptionText(option));
  } else if (name == "header") {
    order->match_header = ToLower(WordOf(option.arg)) == "match";
    COT_ASSIGN(order->header, order->match_header ? true : IsOptionOn(option));
  } else if (name == "force_quote") {
    COT_ASSIGN(order->force_quote, ColumnsIn(option, order->columns));
  } else if (name == "force_not_null") {
    COT_ASSIGN(order->force_not_null, ColumnsIn(option, order->columns));
  } else if (name == "force_null") {
    COT_ASSIGN(order->force_null, ColumnsIn(option, order->columns));
  } else if (name == "encoding") {
    COT_ASSIGN(const std::string encoding, OptionText(option));
    COT_ASSIGN(order->encoding, Encoding::Find(encoding));
  } else if (name == "freeze") {
    COT_TRY(IsOptionOn(option));
  } else {
    return Refuse("42601", fmt::format("option \"{}\" not recognized", name));
  }
  return {};
}

/// Options that the format or the direction has no use for, and characters that could not be told
/// apart [PG15 COPY].
SqlStatus CheckCopyOptions(const CopyOrder& order, const std::set<std::string_view>& given) {
  const bool csv = order.format == Format::kCsv;
  if (order.format == Format::kBinary && (given.contains("delimiter") || given.contains("null")))
    return Refuse("42601", "cannot specify DELIMITER or NULL in BINARY mode");
  if (order.format == Format::kBinary && order.header)
    return Refuse("0A000", "cannot specify HEADER in BINARY mode");
  if (order.match_header && !order.from_client)
    return Refuse("0A000", "cannot use \"match\" with HEADER in COPY TO");
  for (const std::string_view name :
       {"quote", "escape", "force_quote", "force_not_null", "force_null"}) {
    if (!given.contains(name)) continue;
    if (!csv) return Refuse("0A000", fmt::format("COPY {} available only in CSV mode", name));
    if (name.starts_with("force_") && (name == "force_quote") == order.from_client) {
      return Refuse("0A000", fmt::format("COPY {} only available using COPY {}", name,
                                         order.from_client ? "TO" : "FROM"));
    }
  }
  return CheckCopyCharacters(order);
}

SqlStatus ReadOptions(Nodes options, CopyOrder* order) {
  std::set<std::string_view> given;
  // The format first: it decides what the others are by default.
  for (const bool format : {true, false}) {
    for (const Node* node : options) {
      const PgQuery__DefElem& option = *node->def_elem;
      if ((std::string_view(option.defname) == "format") != format) continue;
      if (!given.insert(option.defname).second)
        return Refuse("42601", "conflicting or redundant options");
      COT_TRY(ReadOption(option, order));
    }
  }
  if (order->format == Format::kCsv && !given.contains("null")) order->null.clear();
  if (!given.contains("escape")) order->escape = order->quote;
  return CheckCopyOptions(*order, given);
}

}  // namespace

SqlResult<bool> IsOptionOn(const PgQuery__DefElem& option) {
  if (option.arg == nullptr) return true;
  const std::string word = ToLower(OptionText(option).value_or(""));
  if (word == "true" || word == "on" || word == "1") return true;
  if (word == "false" || word == "off" || word == "0") return false;
  return Refuse("42601", fmt::format("{} requires a Boolean value", option.defname));
}

SqlStatus PrepareCopy(SqlSession& session, Statement* statement) {
  const PgQuery__CopyStmt& s = *statement->node()->copy_stmt;
  const std::string_view file = s.filename;
  if (s.is_program || (!file.empty() && !HasObjectScheme(file))) {
    return std::unexpected(
        SqlError{.state = "0A000",
                 .message = "COPY cannot use the files or programs of a node",
                 .hint = "Use STDIN, STDOUT, or an object of this cluster: 's3://bucket/key'."});
  }
  COT_TRY(CheckFields(s.base, "relation query attlist is_from filename options where_clause"));
  auto order = std::make_shared<CopyOrder>();
  order->from_client = s.is_from;
  Binder binder(session.state(), statement->text, {});
  if (s.query != nullptr) {
    COT_ASSIGN(Query query, binder.BindStatement(s.query));
    if (query.columns.empty() && s.query->node_case != COT_NODE(SELECT_STMT))
      return Refuse("0A000", "COPY query must have a RETURNING clause");
    COT_TRY(RefuseParameters(binder));
    statement->locks = binder.locks();
    statement->has_effects = binder.has_effects();
    statement->calls_redis = binder.calls_redis();
    COT_ASSIGN(statement->plan, PlanQuery(query, binder.column_ids(), session.state()));
    order->columns = std::move(query.columns);
  } else {
    COT_ASSIGN(const TablePtr table,
               s.is_from ? binder.FindWritten(*s.relation) : binder.FindTable(*s.relation));
    statement->table_locks = LocksOfStatement(*statement->catalog, binder.uses());
    COT_ASSIGN(std::vector<int> columns, binder.ColumnsOf(COT_NODES(&s, attlist), *table));
    if (s.n_attlist == 0) {
      std::erase_if(columns, [&](int column) { return table->stored.columns(column).generated(); });
    }
    for (const int column : columns) {
      const catalog::Column& from = table->stored.columns(column);
      if (from.generated())
        return Refuse("42P10", fmt::format("column \"{}\" is a generated column", from.name()));
      order->columns.push_back({.name = from.name(),
                                .type = from.type(),
                                .modifier = from.modifier(),
                                .table = table->oid(),
                                .attribute = static_cast<std::int16_t>(column + 1)});
    }
    if (s.is_from) {
      COT_ASSIGN(statement->copy_plan, binder.BindCopy(table, std::move(columns), s.where_clause));
    } else {
      COT_ASSIGN(const Query query, binder.BindReading(table, std::move(columns)));
      COT_ASSIGN(statement->plan, PlanQuery(query, binder.column_ids(), session.state()));
    }
  }
  statement->uses = binder.uses();
  statement->table_locks = LocksOfStatement(*statement->catalog, binder.uses());
  COT_TRY(ReadOptions(COT_NODES(&s, options), order.get()));
  if (!file.empty() && order->format == Format::kBinary)
    return Refuse("0A000", "COPY with an object supports the formats text and csv, but not binary");
  statement->copy_object = file;
  statement->tag = "COPY";
  statement->writes = s.is_from || binder.writes() || binder.has_effects();
  statement->copy = std::move(order);
  return {};
}

}  // namespace coterie::sql
