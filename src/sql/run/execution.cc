#include "sql/run/execution.h"

#include <cstdlib>
#include <utility>

#include "sql/guard.h"
#include "sql/run/constraints/type_checks.h"
#include "sql/run/costly_calls.h"
#include "sql/run/open_plan.h"
#include "sql/run/routine.h"
#include "sql/run/scan/scan_prefetcher.h"
#include "sql/run/spill/value_set.h"
#include "sql/state/search_settings.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/search/costs.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Values are compared, printed and destroyed recursively.
constexpr int kValueDepthMax = 100;

struct ValueSize {
  std::size_t bytes = 0;
  int depth = 0;
};

void Measure(const Datum& value, int depth, ValueSize* size) {
  if (value.is_text()) size->bytes += value.text().size();
  if (!value.is_array()) return;
  size->depth = std::max(size->depth, depth + 1);
  size->bytes += sizeof(Array) + value.array().elements.size() * sizeof(Datum);
  for (const Datum& element : value.array().elements) {
    if (size->bytes > kStatementMemoryMax) return;
    Measure(element, depth + 1, size);
  }
}

}  // namespace

std::size_t BytesOf(const Datum& value) {
  ValueSize size;
  Measure(value, 0, &size);
  return size.bytes;
}

SqlError OverBudget() {
  return {.state = "53200",
          .message = "out of memory",
          .detail = "A statement may keep 256 MiB of rows and intermediate values."};
}

void Execution::EvaluateFrom(const std::vector<ExprPtr>& expressions, const Frame& frame, Row* out,
                             std::size_t* next, std::size_t* bytes) {
  held = *bytes;
  SqlStatus sound = Contain([&] {
    for (; *next < expressions.size(); ++*next, *bytes = held) {
      (*out)[*next] = Evaluate(*expressions[*next], frame, *this);
      if (stopped()) return;
      if (is_resumed()) resumed_.clear();
    }
  });
  if (!sound) error_ = std::move(sound.error());
}

void Execution::FollowSettings() {
  const Settings& settings = session.settings;
  if (std::exchange(settings_revision_, settings.revision()) == settings.revision()) return;
  const auto follow = [this](std::string_view& text, const std::string& now) {
    if (text != now) text = *setting_texts_.insert(now).first;
  };
  follow(call.style.time_zone, settings.frequent().time_zone);
  follow(call.style.date_style, settings.Get("DateStyle"));
  follow(call.style.interval_style, settings.Get("IntervalStyle"));
  call.style.extra_float_digits = std::atoi(settings.Get("extra_float_digits").c_str());
  call.style.bytea_escape = settings.Get("bytea_output") == "escape";
  call.style.quote_all_identifiers = settings.IsOn("quote_all_identifiers");
  call.search = ReadSearchSettings(settings);
  const Context& owner = *context_;
  call.style.names =
      settings.frequent().search_path == owner.search_path
          ? owner.call.style.names
          : &owner.later_names.try_emplace(session.SearchPath(), session.names()).first->second;
}

void Execution::Forget() {
  error_.reset();
  asked_ = {};
  paused_ = false;
  resumed_.clear();
}

bool Execution::TryCompute(const std::vector<ExprPtr>& expressions, const Frame& frame, Row* out) {
  out->resize(expressions.size());
  std::size_t next = 0, bytes = 0;
  made_.expressions = nullptr;
  made_.count = made_.earlier = 0;
  if (!expressions.empty()) EvaluateFrom(expressions, frame, out, &next, &bytes);
  held = bytes;
  if (!stopped()) return true;
  made_.expressions = &expressions;
  Forget();
  return false;
}

bool Execution::TryInTurn(const std::vector<ExprPtr>& expressions, const Frame& frame, Row* out) {
  if (is_tired()) return false;
  may_pause_ = yields;
  const bool done = TryCompute(expressions, frame, out);
  may_pause_ = false;
  return done;
}

Task<SqlStatus> Execution::Compute(const std::vector<ExprPtr>* expressions, Frame frame, Row* out) {
  out->resize(expressions->size());
  // Subqueries run in this execution too, so what is known of this row is kept here meanwhile.
  std::map<const Expr*, Datum> answers, resumed;
  VolatileCalls made;
  if (std::exchange(made_.expressions, nullptr) == expressions) made = std::exchange(made_, {});
  for (std::size_t next = 0, bytes = 0;;) {
    if (is_tired()) COT_CO_TRY(co_await Rest());
    answers_.swap(answers);
    resumed_.swap(resumed);
    made.earlier = made.count;
    made_.count = made_.earlier = 0;
    if (made.count > 0) made_ = std::move(made);
    may_pause_ = yields;
    EvaluateFrom(*expressions, frame, out, &next, &bytes);
    may_pause_ = false;
    if (made_.count > 0) made = std::exchange(made_, {});
    answers_.swap(answers);
    resumed_.swap(resumed);
    if (!stopped()) co_return SqlStatus();
    std::optional<SqlError> error = std::move(error_);
    Question question = std::move(asked_);
    Forget();
    if (error) co_return std::unexpected(std::move(*error));
    if (question.expression == nullptr) continue;  // it paused
    const std::uint64_t epoch = subqueries.epoch();
    auto answered =
        question.expression->routine != nullptr
            ? ResolveRoutine(*question.expression->routine, std::move(question.arguments))
            : Resolve(question.expression, question.frame, std::move(question.arguments));
    COT_CO_ASSIGN(Datum answer, co_await std::move(answered));
    if (question.expression->routine != nullptr) FollowSettings();
    const Expr::Kind kind = question.expression->kind;
    if (kind == Expr::Kind::kCall || kind == Expr::Kind::kCast) {
      // As after a pause, the value takes the place of its operands.
      ValueSize size;
      Measure(answer, 0, &size);
      if (size.depth > kValueDepthMax) co_return std::unexpected(TooDeep());
      COT_CO_TRY(CheckMemory(bytes + size.bytes));
      for (const ExprPtr& operand : question.expression->arguments) resumed.erase(operand.get());
      resumed[question.expression] = std::move(answer);
      continue;
    }
    if (IsCached(*question.expression) && subqueries.epoch() == epoch)
      Remember(*question.expression, question.frame, answer);
    ValueSize size;
    Measure(answer, 0, &size);
    if (size.depth > kValueDepthMax) co_return std::unexpected(TooDeep());
    const std::size_t answer_bytes = size.bytes;
    (question.expression->constant ? memory_ : bytes) += answer_bytes;
    COT_CO_TRY(CheckMemory(bytes));
    (question.expression->constant ? kept_ : answers)[question.expression] = std::move(answer);
  }
}

void Execution::Account(const Expr& e, const Datum& value, std::size_t input_bytes) {
  constexpr std::size_t kCostlyBytes = 64u << 10;
  // An answer was charged when it came, and an array that is only passed on is not walked.
  if (stopped() || e.kind == Expr::Kind::kSubquery) return;
  ValueSize size;
  if (value.is_text() || !e.arguments.empty()) {
    Measure(value, 0, &size);
  } else if (value.is_array()) {
    size.bytes = value.array().elements.size() * sizeof(Datum);
  }
  held += size.bytes;
  if (size.depth > kValueDepthMax) return Fail(TooDeep());
  if (memory_ + held > kStatementMemoryMax || !budget_.Covers(used() + held)) {
    if (SqlStatus grown = GrowMemory(held); !grown) return Fail(std::move(grown.error()));
  }
  if (e.arguments.empty()) return;
  const std::size_t per_byte = e.kind == Expr::Kind::kCall ? WorkPerByteOf(*e.call.function) : 1;
  spent_ += size.bytes + (input_bytes * per_byte);
  // An expression takes the place of its operands, so only what is still needed is remembered.
  bool remember = false;
  for (std::size_t i = 0; is_resumed() && i < e.arguments.size(); ++i)
    remember = resumed_.erase(e.arguments[i].get()) > 0 || remember;
  paused_ = should_pause() && input_bytes + size.bytes >= kCostlyBytes;
  if (remember || paused_) resumed_[&e] = value;
}

void Execution::Pause(const Expr& e, Row operands) {
  for (std::size_t i = 0; i < operands.size(); ++i)
    resumed_[e.arguments[i].get()] = std::move(operands[i]);
  paused_ = true;
}

const Datum* Execution::Resumed(const Expr& expression) const {
  const auto found = resumed_.find(&expression);
  return found == resumed_.end() ? nullptr : &found->second;
}

SqlStatus Execution::Keep(const Row& row) {
  memory_ += sizeof(Row) + row.size() * sizeof(Datum);
  for (const Datum& value : row) memory_ += BytesOf(value);
  return CheckMemory(0);
}

SqlStatus Execution::GrowMemory(std::size_t more) {
  if (memory_ + more > kStatementMemoryMax) return std::unexpected(OverBudget());
  if (budget_.TryGrow(used() + more)) return {};
  if (!budget_.MayOverdraw(used() + more)) return std::unexpected(budget_.Refuse());
  // It is to wait in Rest as soon as it can.
  if (budget_.WouldWait(used() + more)) spent_ = std::max(spent_, kTurnWork.value());
  return {};
}

void Execution::Remember(const Expr& subquery, const Frame& frame, const Datum& answer) {
  if (IsPressed(subqueries.bytes())) subqueries.Clear();
  subqueries.Add(subquery, frame, answer);
}

Task<SqlStatus> Execution::Filter(const std::vector<ExprPtr>* condition, const Frame* outer,
                                  Batch* rows, ScanPrefetcher* for_subqueries) {
  if (Count(rows->size())) COT_CO_TRY(co_await Rest());
  if (condition->empty()) co_return SqlStatus();
  std::size_t kept = 0;
  Row holds;
  for (std::size_t i = 0; i < rows->size(); ++i) {
    const Frame frame{.row = &(*rows)[i], .outer = outer};
    if (!TryInTurn(*condition, frame, &holds)) {
      std::optional<ScanPrefetcher::Scope> scope;
      if (for_subqueries != nullptr)
        scope.emplace(*for_subqueries, (*rows)[i], std::span(*rows).subspan(i + 1));
      COT_CO_TRY(co_await Compute(condition, frame, &holds));
    }
    if (holds[0].is_null() || !holds[0].boolean()) continue;
    if (kept != i) (*rows)[kept] = std::move((*rows)[i]);
    ++kept;
  }
  rows->resize(kept);
  co_return SqlStatus();
}

void Execution::Reset() {
  subqueries.Invalidate();
  if (!lists.empty()) lists.clear();
  if (!value_sets.empty()) value_sets.clear();
  function_rows.clear();
  consumed_rows.clear();
  external_bounds.reset();
  system_rows.reset();
  sample_seed = 0;
  for (const auto& [expression, answer] : kept_) memory_ -= BytesOf(answer);
  kept_.clear();
}

Task<SqlStatus> Execution::Rest() {
  worked_ = spent_ = 0;
  co_await runtime::Yield(world.executor());
  if (budget_.WouldWait(used())) COT_CO_TRY(co_await Reserve(0));
  co_return session.CheckRunning();
}

bool Execution::IsCached(const Expr& e) const {
  return e.kind == Expr::Kind::kSubquery && !e.constant && !e.is_volatile;
}

const Datum* Execution::Answer(const Expr& expression, const Frame& frame) {
  const auto kept = kept_.find(&expression);
  if (kept != kept_.end()) return &kept->second;
  const auto found = answers_.find(&expression);
  if (found != answers_.end()) return &found->second;
  return IsCached(expression) ? subqueries.Find(expression, frame) : nullptr;
}

const Datum* Execution::Repeated(const Expr& expression) const {
  for (std::size_t i = 0; i < made_.earlier; ++i) {
    const VolatileCalls::Call& one = i == 0 ? made_.first : made_.more[i - 1];
    if (one.first == &expression) return &one.second;
  }
  return nullptr;
}

void Execution::NoteVolatile(const Expr& expression, const Datum& value) {
  if (made_.count++ == 0) {
    made_.first = {&expression, value};
    made_.more.clear();
  } else {
    made_.more.emplace_back(&expression, value);
  }
}

void Execution::Ask(const Expr& expression, const Frame& frame, Row arguments) {
  if (stopped()) return;
  asked_ = {.expression = &expression, .frame = frame, .arguments = std::move(arguments)};
}

Task<SqlResult<Datum>> Execution::ResolveRoutine(const RoutineCall& routine, Row arguments) {
  Spend(8 * kStepWork);
  if (routine.function->volatility() == "v") subqueries.Invalidate();
  if (routine.quantified) return CallForElements(&routine, std::move(arguments), this);
  return CallRoutine(
      {.call = &routine, .arguments = std::move(arguments), .session = &session, .caller = this});
}

Task<SqlResult<Datum>> Execution::Resolve(const Expr* e, Frame frame, Row arguments) {
  if (e->kind == Expr::Kind::kCheck)
    co_return co_await ResolveCheck(e, std::move(arguments[0]), this);
  if (e->session != nullptr) {
    subqueries.Invalidate();  // nextval changes what currval gives
    co_return co_await e->session->ask(std::move(arguments), this);
  }
  if (e->kind == Expr::Kind::kCall || e->kind == Expr::Kind::kCast)
    co_return co_await ApplyOffReactor(e, std::move(arguments), this);
  if (e->kind != Expr::Kind::kSubquery) {  // a key of IN whose block is on disk
    ValueSet& set = *value_sets.at(e->arguments[1].get());
    COT_CO_ASSIGN(const bool found, co_await set.Contains(arguments[0].text()));
    co_return Datum(found);
  }
  Spend(8 * kStepWork);
  for (int depth = e->place.depth; depth > 0; --depth) frame = *frame.outer;
  const std::unique_ptr<Cursor> cursor = OpenPlan(*e->plan, *this, frame);
  if (e->subquery == Expr::Subquery::kArray) co_return co_await Collect(e, cursor.get());
  const bool exists = e->subquery == Expr::Subquery::kExists;
  COT_CO_ASSIGN(Batch rows, co_await cursor->Next(exists ? 1 : 2));
  if (exists) co_return Datum(!rows.empty());
  if (rows.size() == 1) {
    COT_CO_ASSIGN(const Batch more, co_await cursor->Next(1));
    if (more.empty()) {
      if (rows[0].size() == 1) co_return std::move(rows[0][0]);
      co_return Datum(
          Array{.elements = std::move(rows[0]), .fields = e->call.arguments, .names = e->names});
    }
  } else if (rows.empty()) {
    co_return Datum();
  }
  co_return Refuse("21000", "more than one row returned by a subquery used as an expression");
}

Task<SqlResult<Datum>> Execution::Collect(const Expr* e, Cursor* cursor) {
  Memory memory(*this);
  SpillFile file(*this);
  Array all{.element = e->compared};
  const bool may_spill = e->lookup_type != 0 && e->constant;
  // An array is searched fastest and can bound an index scan, so it gets twice the usual memory.
  while (!may_spill || !file.IsDueOrPressed(memory.bytes() / 2)) {
    COT_CO_ASSIGN(Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) {
      if (e->joined) co_return StackArrays(ElementOf(e->type), std::move(all.elements));
      if (!all.elements.empty())
        all.dimensions.push_back({.length = static_cast<std::int32_t>(all.elements.size())});
      co_return Datum(std::move(all));
    }
    for (Row& row : rows) {
      COT_CO_TRY(memory.Take(row));
      if (e->type != type_oid::kRecord) {
        all.elements.push_back(std::move(row[0]));
      } else {
        all.elements.emplace_back(Array{.elements = std::move(row), .fields = e->call.arguments});
      }
    }
  }
  memory.GiveAll();
  const auto set = std::make_shared<ValueSet>(*this, e->lookup_type);
  for (Datum& value : all.elements) {
    COT_CO_TRY(set->Add(std::exchange(value, {})));
    COT_CO_TRY(co_await set->Write());
  }
  all = {};
  for (;;) {
    COT_CO_ASSIGN(const Batch rows, co_await cursor->Next(kBatchRows.value()));
    if (rows.empty()) break;
    for (const Row& row : rows) COT_CO_TRY(set->Add(row[0]));
    COT_CO_TRY(co_await set->Write());
  }
  COT_CO_TRY(co_await set->Finish());
  value_sets[e] = set;
  co_return Datum(true);
}

SqlStatus Memory::Take(std::size_t bytes) {
  bytes_ += bytes;
  execution_.memory_ += bytes;
  return execution_.CheckMemory(0);
}

SqlStatus Memory::Take(const Datum& value) {
  if (value.sharers() > 1) {
    const void* const shared =
        value.is_text() ? static_cast<const void*>(&value.text()) : &value.array();
    if (!shared_.insert(shared).second) return {};
  }
  const std::size_t bytes = BytesOf(value);
  execution_.Spend(bytes);
  return Take(bytes);
}

SqlStatus Memory::Take(const Row& row) {
  for (const Datum& value : row) {
    if (value.is_text() || value.is_array()) COT_TRY(Take(value));
  }
  return Take(sizeof(Row) + row.size() * sizeof(Datum));
}

}  // namespace coterie::sql
