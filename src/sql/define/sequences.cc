#include <fmt/format.h>

#include <charconv>
#include <limits>
#include <map>
#include <optional>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/layout.h"
#include "sql/define/definer.h"
#include "sql/define/tables/table_placement.h"
#include "sql/state/old_grants.h"
#include "sql/state/sequences.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlResult<std::int64_t> NumberIn(const PgQuery__DefElem& option) {
  const Node* const node = option.arg;
  if (node != nullptr && node->node_case == COT_NODE(INTEGER)) return node->integer->ival;
  if (node != nullptr && node->node_case == COT_NODE(FLOAT)) {
    const std::string_view text = node->float_->fval;
    std::int64_t out = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), out);
    if (read.ec == std::errc() && read.ptr == text.data() + text.size()) return out;
  }
  return Refuse("22023", fmt::format("invalid value for sequence option \"{}\"", option.defname));
}

/// 0: it is no integer type.
std::int64_t GreatestOf(Oid type) {
  return type == type_oid::kInt2   ? std::numeric_limits<std::int16_t>::max()
         : type == type_oid::kInt4 ? std::numeric_limits<std::int32_t>::max()
         : type == type_oid::kInt8 ? std::numeric_limits<std::int64_t>::max()
                                   : 0;
}

using SequenceOptions = std::map<std::string_view, const PgQuery__DefElem*>;

SqlStatus ReadNumbers(const SequenceOptions& options, bool fresh, catalog::Sequence* out) {
  // What was said; what was not stays as it is, but in a new sequence.
  const auto number = [&](std::string_view name, std::int64_t now,
                          std::int64_t by_default) -> SqlResult<std::int64_t> {
    const auto option = options.find(name);
    if (option == options.end()) return fresh ? by_default : now;
    return option->second->arg == nullptr ? by_default : NumberIn(*option->second);
  };
  const std::int64_t most = GreatestOf(out->type());
  COT_ASSIGN(const std::int64_t increment, number("increment", out->increment(), 1));
  const bool up = increment > 0;
  COT_ASSIGN(const std::int64_t min, number("minvalue", out->min(), up ? 1 : -most - 1));
  COT_ASSIGN(const std::int64_t max, number("maxvalue", out->max(), up ? most : -1));
  COT_ASSIGN(const std::int64_t start, number("start", out->start(), up ? min : max));
  COT_ASSIGN(const std::int64_t cache, number("cache", out->cache(), 1));
  if (increment == 0) return Refuse("22023", "INCREMENT must not be zero");
  if (max > most || min < -most - 1) {
    return Refuse("22023",
                  fmt::format("{} is out of range for sequence data type {}",
                              max > most ? "MAXVALUE" : "MINVALUE", FormatType(out->type(), -1)));
  }
  if (min >= max) return Refuse("22023", "MINVALUE must be less than MAXVALUE");
  if (start < min || start > max) return Refuse("22023", "START value is out of bounds");
  if (cache <= 0) return Refuse("22023", "CACHE must be greater than zero");
  out->set_increment(increment);
  out->set_min(min);
  out->set_max(max);
  out->set_start(start);
  out->set_cache(cache);
  return {};
}

}  // namespace

SqlStatus Definer::SetSequenceType(Oid type, catalog::Sequence* sequence) {
  const std::int64_t was = GreatestOf(sequence->type());
  const std::int64_t most = GreatestOf(type);
  if (most == 0) return Refuse("22023", "sequence type must be smallint, integer, or bigint");
  if (sequence->max() == was) sequence->set_max(most);
  if (sequence->min() == -was - 1) sequence->set_min(-most - 1);
  sequence->set_type(type);
  return {};
}

SqlStatus Definer::ReadOptions(Nodes list, bool fresh, Relation* sequence,
                               std::optional<std::int64_t>* restart) {
  catalog::Sequence* const out = sequence->mutable_sequence();
  SequenceOptions options;
  for (const Node* node : list) {
    const PgQuery__DefElem& option = *node->def_elem;
    const std::string_view name = option.defname;
    if (!options.emplace(name, &option).second)
      return Refuse("42601", "conflicting or redundant options");
    if (name == "sequence_name") return Refuse("42601", "invalid sequence option SEQUENCE NAME");
    if (name == "cycle") out->set_cycle(option.arg == nullptr || option.arg->boolean->boolval);
    if (name == "owned_by") COT_TRY(SetOwner(COT_NODES(option.arg->list, items), sequence));
    if (name != "as") continue;
    COT_ASSIGN(const Binder::TypeRef type, NewBinder().FindTypeOf(*option.arg->type_name));
    COT_TRY(SetSequenceType(type.type, out));
  }
  COT_TRY(ReadNumbers(options, fresh, out));
  const auto said = options.find("restart");
  if (said == options.end()) return {};
  COT_ASSIGN(*restart, said->second->arg == nullptr ? out->start() : NumberIn(*said->second));
  if (*restart < out->min() || *restart > out->max())
    return Refuse("22023", "RESTART value is out of bounds");
  return {};
}

SqlStatus Definer::SetOwner(Nodes name, Relation* sequence) {
  Oid table = 0;
  std::uint32_t column = 0;
  if (name.size() == 1 && WordOf(name[0]) != "none")
    return Refuse("42601", "invalid OWNED BY option");
  if (name.size() > 1) {
    const std::string_view relation = WordOf(name[name.size() - 2]);
    COT_ASSIGN(const TablePtr owner,
               ResolveTable(session_.names(), DottedNameOf(name.first(name.size() - 1))));
    if (owner == nullptr)
      return Refuse("42P01", fmt::format("relation \"{}\" does not exist", relation));
    if (owner->kind() != 'r' || owner->is_system())
      return Refuse("42809", fmt::format("sequence cannot be owned by relation \"{}\"", relation));
    if (owner->stored.schema() != sequence->schema())
      return Refuse("55000", "sequence must be in same schema as table it is linked to");
    table = owner->oid();
    column = NumberOf(LastWord(name), owner->stored);
    if (column == 0) {
      return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist",
                                         LastWord(name), relation));
    }
  }
  catalog::Sequence& rules = *sequence->mutable_sequence();
  if (rules.owner_table() != table || rules.owner_column() != column) COT_TRY(Disown(*sequence));
  rules.set_owner_table(table);
  rules.set_owner_column(column);
  return {};
}

SqlStatus Definer::Disown(const Relation& sequence) {
  const TablePtr owner = catalog_->Find(sequence.sequence().owner_table());
  if (owner == nullptr) return {};
  Relation changed = owner->stored;
  catalog::Column& column =
      *changed.mutable_columns(static_cast<int>(sequence.sequence().owner_column()) - 1);
  if (column.sequence() != sequence.oid()) return {};
  if (!column.identity().empty())
    return Refuse("0A000", "cannot change ownership of identity sequence");
  if (IsSerial(*catalog_, column)) DrawFrom(sequence, &column);
  column.clear_sequence();
  return Save(std::move(changed));
}

SqlResult<catalog::Relation> Definer::NewSequence(const std::string& name, Oid schema, Oid type,
                                                  Nodes options) {
  Relation sequence = EmptyRelation(name, schema, "S");
  COT_TRY(SetSequenceType(type, sequence.mutable_sequence()));
  std::optional<std::int64_t> restart;
  COT_TRY(ReadOptions(options, /*fresh=*/true, &sequence, &restart));
  if (restart) return Refuse("0A000", "RESTART is not supported in a new sequence: use START");
  // A transaction that was rolled back may have had the oid.
  session_.sequence_values.erase(sequence.oid());
  return sequence;
}

SqlStatus Definer::CreateSequence(const PgQuery__CreateSeqStmt& s) {
  COT_ASSIGN(const Oid schema, SchemaFor(*s.sequence));
  const std::string name = s.sequence->relname;
  if (catalog_->IsTaken(schema, name)) {
    const std::string message = fmt::format("relation \"{}\" already exists", name);
    if (!s.if_not_exists) return Refuse("42P07", message);
    session_.Notice("NOTICE", {.state = "42P07", .message = message + ", skipping"});
    return {};
  }
  COT_TRY(RefuseTakenType(schema, name));
  COT_ASSIGN(Relation sequence, NewSequence(name, schema, type_oid::kInt8, COT_NODES(&s, options)));
  sequence.set_unlogged(s.sequence->relpersistence[0] == 'u');
  return Save(std::move(sequence));
}

Task<SqlStatus> Definer::AlterSequence(const PgQuery__AlterSeqStmt* s) {
  tag_ = "ALTER SEQUENCE";
  const SqlResult<TablePtr> old = Find(*s->sequence, "S");
  if (s->missing_ok && SkipsMissing(old)) co_return SqlStatus();
  COT_CO_TRY(old);
  co_return co_await ChangeSequence(*old, COT_NODES(s, options));
}

Task<SqlStatus> Definer::ChangeSequence(TablePtr old, Nodes options) {
  Relation changed = old->stored;
  std::optional<std::int64_t> restart;
  COT_CO_TRY(ReadOptions(options, /*fresh=*/false, &changed, &restart));
  // Otherwise the writers of its new table would gain USAGE, and those of the old one lose it.
  if (changed.sequence().owner_table() != old->stored.sequence().owner_table() &&
      (!changed.security().exact() || changed.security().has_converted())) {
    *changed.mutable_security() = WithOldGrants(session_, *catalog_, *old);
    changed.mutable_security()->clear_converted();
  }
  session_.drawn.erase(changed.oid());
  // Where it was stays: transactions that are under way draw on from there.
  if (restart) co_return co_await Restart(std::move(changed), restart);
  const catalog::Sequence& was = old->stored.sequence();
  const catalog::Sequence& is = changed.sequence();
  if (is.start() != was.start() || is.min() > was.min() || is.max() < was.max()) {
    COT_CO_ASSIGN(const std::int64_t last, co_await PinSequence(&session_.database, old.get()));
    if (last < is.min() || last > is.max())
      co_return Refuse("22023", fmt::format("RESTART value ({}) is out of bounds", last));
  }
  co_return Save(std::move(changed));
}

Task<SqlStatus> Definer::PlaceSequences() {
  std::vector<Relation> made;
  for (const auto& [was, is] : catalog_->TablesChangedSince(*before_)) {
    if (was == nullptr && is->kind() == 'S' && is->stored.storage() == 0)
      made.push_back(is->stored);
  }
  for (Relation& sequence : made) COT_CO_TRY(co_await Restart(std::move(sequence), std::nullopt));
  co_return SqlStatus();
}

Task<SqlStatus> Definer::Restart(Relation sequence, std::optional<std::int64_t> next) {
  Database& database = session_.database;
  const Oid oid = sequence.oid();
  COT_CO_ASSIGN(const keyspace::Placement placement, PlacementOfRelation(*catalog_, sequence));
  COT_CO_ASSIGN(const std::uint32_t storage, co_await database.NewStorage(placement));
  sequence.set_storage(storage);
  catalog::SequenceState state;
  state.set_last(next.value_or(sequence.sequence().start()));
  COT_CO_TRY(Save(std::move(sequence)));
  session_.drawn.erase(oid);
  std::string key = catalog_->Find(oid)->prefix;
  if (!next) co_return SqlStatus();
  co_return co_await StoreSequence(&database, std::move(key), state.SerializeAsString());
}

}  // namespace coterie::sql
