#include "sql/run/write/after_events.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <utility>

#include "sql/run/constraints/deferred_keys.h"
#include "sql/run/constraints/postponed_keys.h"
#include "sql/run/spill/row_store.h"
#include "sql/run/table_writer.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// PostgreSQL enforces foreign keys by triggers whose names begin so, and fires all by name.
constexpr std::string_view kForeignKeyTriggerName = "RI_ConstraintTrigger";
/// A cascade repeats a few kinds of statements, so only so many sources are compared with a new
/// one.
constexpr std::size_t kComparedSourcesMax = 64;
/// For fewer events, checking the keys that their triggers insert together saves no request.
constexpr std::size_t kPostponingEventsMin = 4;
/// A queued row has the source's number and Event::skipped before the values of OLD and NEW.
constexpr std::size_t kEventHeaderValues = 2;

}  // namespace

struct AfterEvents::Queue {
  explicit Queue(Execution& x) : events(x) {}

  RowStore events;
  std::deque<Source> sources;
  std::deque<Group> groups;
  std::map<std::pair<Oid, TriggerEvent>, Group*> open_groups;
  std::map<const TableRules*, TableWriter> key_checkers;
  std::vector<std::unique_ptr<TableWriter>> postponed;
  std::set<std::string> missing_parents;
};

struct AfterEvents::Event {
  const Source* source = nullptr;
  Datum skipped{};  // a byte for each trigger, not 0 if its WHEN has failed; NULL: none has
  std::optional<Row> old_row{};
  std::optional<Row> new_row{};
};

AfterEvents::AfterEvents(Execution& execution) : x_(execution) {}

AfterEvents::~AfterEvents() {
  if (x_.after_events == this) x_.after_events = nullptr;
}

AfterEvents::Queue& AfterEvents::queue() {
  if (queue_ == nullptr) queue_ = std::make_unique<Queue>(x_);
  return *queue_;
}

void AfterEvents::Collect() {
  if (x_.after_events == nullptr) x_.after_events = this;
}

std::set<std::string>* AfterEvents::missing_parents() { return &queue().missing_parents; }

void AfterEvents::Postpone(std::unique_ptr<TableWriter> writer) {
  queue().postponed.push_back(std::move(writer));
}

AfterEvents::Group* AfterEvents::GroupOf(const TableRules& rules, TriggerEvent event) {
  Group*& group = queue().open_groups[{rules.table->oid(), event}];
  if (group != nullptr) return group;
  group = &queue_->groups.emplace_back(Group{.table = rules.table->oid(), .event = event});
  for (const TableRules::Trigger& trigger : rules.triggers) {
    if (!HasEvent(*trigger.stored, event)) continue;
    if (!trigger.stored->old_table().empty() && group->old_rows == nullptr)
      group->old_rows = std::make_shared<RowStore>(x_);
    if (!trigger.stored->new_table().empty() && group->new_rows == nullptr)
      group->new_rows = std::make_shared<RowStore>(x_);
  }
  return group;
}

std::size_t AfterEvents::AddSource(Source source) {
  std::deque<Source>& sources = queue().sources;
  const std::size_t first = sources.size() - std::min(sources.size(), kComparedSourcesMax);
  for (std::size_t i = first; i < sources.size(); ++i) {
    if (sources[i] == source) return i;
  }
  sources.push_back(std::move(source));
  return sources.size() - 1;
}

Task<SqlStatus> AfterEvents::Add(std::size_t number, const Row* old_row, const Row* new_row) {
  const Source& source = queue_->sources[number];
  std::string skipped;
  std::size_t firing = source.triggers.size();
  for (std::size_t i = 0; i < source.triggers.size(); ++i) {
    if (source.triggers[i]->when.empty()) continue;
    COT_CO_ASSIGN(const bool passes,
                  co_await PassesWhen(&x_, source.triggers[i], old_row, new_row));
    if (passes) continue;
    skipped.resize(source.triggers.size());
    skipped[i] = 1;
    --firing;
  }
  const bool has_keys = (old_row != nullptr && !source.rules->children.empty()) ||
                        (new_row != nullptr && !source.rules->table->stored.foreign_keys().empty());
  if (firing == 0 && !has_keys) co_return SqlStatus();
  Row event;
  event.reserve(kEventHeaderValues + (old_row != nullptr ? old_row->size() : 0) +
                (new_row != nullptr ? new_row->size() : 0));
  event.emplace_back(static_cast<std::int64_t>(number));
  event.push_back(skipped.empty() ? Datum() : Datum::Text(std::move(skipped)));
  for (const Row* row : {old_row, new_row}) {
    if (row != nullptr) event.insert(event.end(), row->begin(), row->end());
  }
  if (!source.for_rows) source.group->statement_event = queue_->events.size();
  COT_CO_TRY(queue_->events.Add(std::move(event)));
  co_return co_await queue_->events.Write();
}

Task<SqlStatus> AfterEvents::Fire() {
  if (queue_ != nullptr) {
    Collect();
    for (const std::unique_ptr<TableWriter>& writer : std::exchange(queue_->postponed, {}))
      COT_CO_TRY(co_await writer->Finish());
    COT_CO_TRY(co_await HandleAll());
    queue_.reset();
  }
  if (x_.after_events == this) x_.after_events = nullptr;
  co_return SqlStatus();
}

Task<SqlStatus> AfterEvents::HandleAll() {
  std::optional<PostponedKeys> keys;
  if (queue_->events.size() >= kPostponingEventsMin) keys.emplace(x_);
  for (std::size_t next = 0; next < queue_->events.size(); ++next) {
    if (x_.Count(2)) COT_CO_TRY(co_await x_.Rest());
    const SqlStatus handled = co_await Handle(next);
    // An earlier duplicate comes before a trigger's error, which it may have caused. A statement
    // that is cancelled or is to be retried waits for no more locks.
    const bool is_interrupted =
        !handled && (handled.error().Is("57014") || handled.error().Is("40001") ||
                     handled.error().Is("40P01") || handled.error().Is("55P03"));
    if (keys && !is_interrupted && (!handled || keys->is_due())) {
      const SqlStatus verified = co_await keys->Verify();
      if (!verified && (handled || verified.error().Is("23505"))) co_return verified;
    }
    COT_CO_TRY(handled);
  }
  if (keys) COT_CO_TRY(co_await keys->Verify());
  co_return SqlStatus();
}

Task<SqlStatus> AfterEvents::Handle(std::size_t number) {
  const Row* row = queue_->events.Find(number);
  if (row == nullptr) {
    COT_CO_ASSIGN(row, co_await queue_->events.Load(number));
  }
  const Source& source = queue_->sources[static_cast<std::size_t>((*row)[0].integer())];
  if (!source.for_rows && source.group->statement_event != number) co_return SqlStatus();
  Event event{.source = &source, .skipped = (*row)[1]};
  if (source.for_rows) {
    const auto width = std::ssize(source.rules->table->types);
    const auto values = row->begin() + kEventHeaderValues;
    if (source.event != TriggerEvent::kInsert) event.old_row.emplace(values, values + width);
    if (source.event != TriggerEvent::kDelete)
      event.new_row.emplace(row->end() - width, row->end());
  }
  bool keys_are_due =
      source.for_rows && (!source.rules->children.empty() || !queue_->missing_parents.empty());
  for (std::size_t i = 0; i < source.triggers.size(); ++i) {
    const TableRules::Trigger* const trigger = source.triggers[i];
    if (keys_are_due && trigger->stored->name() > kForeignKeyTriggerName) {
      keys_are_due = false;
      COT_CO_TRY(co_await HandleKeys(&event));
    }
    if (!event.skipped.is_null() && event.skipped.text()[i] != 0) continue;
    COT_CO_TRY(co_await FireOne(&event, trigger));
  }
  if (keys_are_due) COT_CO_TRY(co_await HandleKeys(&event));
  co_return SqlStatus();
}

Task<SqlStatus> AfterEvents::HandleKeys(const Event* event) {
  const TableRules& rules = *event->source->rules;
  TableWriter& writer = queue_->key_checkers.try_emplace(&rules, rules, x_).first->second;
  const Row* const new_row = event->new_row ? &*event->new_row : nullptr;
  if (event->old_row && event->source->acts_on_children) {
    writer.NoteLostKeys(*event->old_row, new_row);
    if (writer.has_checks()) COT_CO_TRY(co_await writer.Finish());
  }
  if (new_row != nullptr && !queue_->missing_parents.empty())
    COT_CO_TRY(co_await writer.RecheckParents(new_row, &queue_->missing_parents));
  co_return SqlStatus();
}

Task<SqlStatus> AfterEvents::FireOne(const Event* event, const TableRules::Trigger* trigger) {
  const catalog::Trigger& stored = *trigger->stored;
  TriggerData data{.trigger = &stored,
                   .table = event->source->rules->table,
                   .event = event->source->event,
                   .old_row = event->old_row ? &*event->old_row : nullptr,
                   .new_row = event->new_row ? &*event->new_row : nullptr};
  if (IsDeferred(stored, x_.session)) co_return co_await DeferTrigger(&x_, &data);
  if (!stored.old_table().empty() || !stored.new_table().empty()) {
    Group* const group = event->source->group;
    if (!stored.old_table().empty()) data.old_table = group->old_rows;
    if (!stored.new_table().empty()) data.new_table = group->new_rows;
    const auto open = queue_->open_groups.find({group->table, group->event});
    if (open != queue_->open_groups.end() && open->second == group) queue_->open_groups.erase(open);
  }
  COT_CO_TRY(co_await FireTrigger(&x_, trigger->function, &data));
  co_return SqlStatus();
}

}  // namespace coterie::sql
