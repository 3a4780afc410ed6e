#include <fmt/format.h>

#include <charconv>
#include <limits>
#include <optional>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/define/definer.h"
#include "sql/run/sequences.h"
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

}  // namespace

SqlStatus Definer::ReadOptions(Nodes options, catalog::Sequence* out,
                               std::optional<std::int64_t>* restart) {
  std::optional<std::int64_t> min, max, start;
  for (const Node* node : options) {
    const PgQuery__DefElem& option = *node->def_elem;
    const std::string_view name = option.defname;
    if (name == "as") {
      COT_ASSIGN(const Binder::TypeRef type, NewBinder().FindTypeOf(*option.arg->type_name));
      out->set_type(type.type);
    } else if (name == "cycle") {
      out->set_cycle(option.arg == nullptr || option.arg->boolean->boolval);
    } else if (name == "owned_by") {
      continue;  // it then lives as long as whoever made it wants
    } else if (name == "restart" && option.arg == nullptr) {
      *restart = out->start();
    } else if ((name == "minvalue" || name == "maxvalue") && option.arg == nullptr) {
      continue;
    } else {
      COT_ASSIGN(const std::int64_t value, NumberIn(option));
      if (name == "increment") out->set_increment(value);
      if (name == "cache") out->set_cache(value);
      if (name == "minvalue") min = value;
      if (name == "maxvalue") max = value;
      if (name == "start") start = value;
      if (name == "restart") *restart = value;
    }
  }
  if (out->increment() == 0) return Refuse("22023", "INCREMENT must not be zero");
  const int bits = out->type() == type_oid::kInt2 ? 15 : out->type() == type_oid::kInt4 ? 31 : 63;
  const std::int64_t most =
      bits == 63 ? std::numeric_limits<std::int64_t>::max() : (std::int64_t{1} << bits) - 1;
  const bool up = out->increment() > 0;
  if (min) out->set_min(*min);
  if (max) out->set_max(*max);
  if (!min && out->min() == 0 && out->max() == 0) out->set_min(up ? 1 : -most - 1);
  if (!max && out->max() == 0) out->set_max(up ? most : -1);
  if (out->min() >= out->max()) return Refuse("22023", "MINVALUE must be less than MAXVALUE");
  if (start) out->set_start(*start);
  if (!start && out->start() == 0) out->set_start(up ? out->min() : out->max());
  if (out->start() < out->min() || out->start() > out->max())
    return Refuse("22023", "START value is out of bounds");
  return {};
}

SqlResult<Oid> Definer::NewSequence(const std::string& name, Oid schema, Oid type, Nodes options) {
  Relation relation;
  relation.set_oid(catalog_->NewOid());
  relation.set_name(name);
  relation.set_schema(schema);
  relation.set_kind("S");
  relation.set_owner(kPostgresRole);
  catalog::Sequence& sequence = *relation.mutable_sequence();
  sequence.set_type(type);
  sequence.set_increment(1);
  sequence.set_cache(1);
  std::optional<std::int64_t> restart;
  COT_TRY(ReadOptions(options, &sequence, &restart));
  const Oid oid = relation.oid();
  COT_TRY(Save(std::move(relation)));
  return oid;
}

SqlStatus Definer::CreateSequence(const PgQuery__CreateSeqStmt& s) {
  const bool temporary = IsTemporary(*s.sequence);
  if (temporary) BeTemporary();
  COT_ASSIGN(const Oid schema, temporary ? SqlResult<Oid>(kTemporary)
                                         : session_.CreationSchema(s.sequence->schemaname));
  const std::string name = s.sequence->relname;
  if (catalog_->IsTaken(schema, name)) {
    const std::string message = fmt::format("relation \"{}\" already exists", name);
    if (!s.if_not_exists) return Refuse("42P07", message);
    session_.Notice("NOTICE", {.state = "42P07", .message = message + ", skipping"});
    return {};
  }
  COT_TRY(NewSequence(name, schema, type_oid::kInt8, COT_NODES(&s, options)));
  return {};
}

Task<SqlStatus> Definer::AlterSequence(const PgQuery__AlterSeqStmt* s) {
  tag_ = "ALTER SEQUENCE";
  COT_CO_ASSIGN(const TablePtr old, Find(*s->sequence, "S"));
  Relation changed = old->stored;
  std::optional<std::int64_t> restart;
  COT_CO_TRY(ReadOptions(COT_NODES(s, options), changed.mutable_sequence(), &restart));
  // Where it was stays: transactions that are under way draw on from there.
  if (restart) co_return co_await Restart(std::move(changed), restart);
  co_return Save(std::move(changed));
}

/// Nodes of older versions look for a sequence by its number alone.
bool Definer::MayMove(const Relation& sequence) const {
  return sequence.schema() == kTemporary || session_.database.host.knows_types();
}

Task<SqlStatus> Definer::PlaceSequences() {
  std::vector<Relation> made;
  for (const auto& [oid, table] : catalog_->tables()) {
    const Relation& one = table->stored;
    if (one.kind() == "S" && one.storage() == 0 && before_->Find(oid) == nullptr && MayMove(one))
      made.push_back(one);
  }
  for (Relation& sequence : made) COT_CO_TRY(co_await Restart(std::move(sequence), std::nullopt));
  co_return SqlStatus();
}

Task<SqlStatus> Definer::Restart(Relation sequence, std::optional<std::int64_t> next) {
  Database& database = session_.database;
  const Oid oid = sequence.oid();
  const bool moves = MayMove(sequence);
  if (moves) {
    COT_CO_ASSIGN(const std::uint32_t storage, co_await database.NewStorage());
    sequence.set_storage(storage);
  }
  catalog::SequenceState state;
  state.set_last(next.value_or(sequence.sequence().start()));
  COT_CO_TRY(Save(std::move(sequence)));
  session_.drawn.erase(oid);
  std::string key = catalog_->Find(oid)->prefix;
  if (!moves) co_return work_.Put(std::move(key), state.SerializeAsString());
  if (!next) co_return SqlStatus();
  co_return co_await StoreSequence(&database, std::move(key), state.SerializeAsString());
}

}  // namespace coterie::sql
