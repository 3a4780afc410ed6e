#include "runtime/span.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <utility>

namespace coterie::runtime {
namespace {

constexpr std::size_t kSpanTextBytesMax = 128;

/// By Waits::For. A wait for another node has no span, because the call has one.
constexpr std::array<std::string_view, Waits::kKinds> kWaitSpanNames = {
    "", "wait queue", "wait leader", "wait log", "wait quorum", "wait apply", ""};

/// A collector refuses a whole batch for one string that is not UTF-8.
std::string SpanText(std::string_view text) {
  std::string out(text.substr(0, kSpanTextBytesMax));
  std::ranges::replace_if(out, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  return out;
}

std::unique_ptr<SpanRecord> NewSpanRecord(const TraceContext& parent, std::string_view name,
                                          Instant start, Instant now) {
  const TraceContext context = parent.tracer->NewChild(parent, now);
  if (!context) return nullptr;
  auto record = std::make_unique<SpanRecord>();
  record->context = context;
  record->parent = parent.span;
  record->name = SpanText(name);
  record->start = start;
  return record;
}

}  // namespace

TraceContext TraceContextOf(const Waits* waits) {
  return waits == nullptr ? TraceContext() : waits->trace();
}

Task<void> internal::RunTraced(TraceContext trace, Task<void> task) {
  Waits waits;
  waits.set_trace(trace);
  // A parameter would be destroyed after `waits`, which the task's spans use until then.
  Task<void> running = std::move(task);
  running.WorkFor(&waits);
  co_await std::move(running);
}

void Waits::RecordWait(Instant now) const {
  const std::string_view name = kWaitSpanNames[static_cast<std::size_t>(now_for_)];
  if (name.empty() || now <= since_) return;
  std::unique_ptr<SpanRecord> record = NewSpanRecord(trace_, name, since_, now);
  if (record == nullptr) return;
  record->end = now;
  trace_.tracer->Submit(std::move(record));
}

void Span::Start(Executor& executor, Waits& waits, TraceContext parent, std::string_view name,
                 SpanKind kind, Instant start) {
  std::unique_ptr<SpanRecord> record = NewSpanRecord(parent, name, start, executor.Now());
  if (record == nullptr) return;
  record->kind = kind;
  // A wait that began earlier belongs to the enclosing span, if there is one.
  if (waits.trace()) waits.Checkpoint(executor.Now());
  open_ = std::make_unique<Open>(&executor, &waits, waits.trace(), std::move(record));
  waits.set_trace(open_->record->context);
}

void Span::StartRequest(World& world, Waits& waits, std::string_view protocol,
                        const std::optional<TraceParent>& parent, Instant arrived) {
  const TraceContext trace = world.tracer().Sample(parent, world.random(), world.Now());
  if (!trace) return;
  Start(world.executor(), waits, trace, protocol, SpanKind::kServer, arrived);
  Set("coterie.protocol", protocol);
}

void Span::SetOperation(std::string_view operation) {
  if (open_ == nullptr || operation.empty()) return;
  std::string& name = open_->record->name;
  name = name.substr(0, name.find(' ')) + ' ' + SpanText(operation);
}

void Span::Set(std::string_view key, std::string_view value) {
  if (open_ != nullptr) open_->record->attributes.emplace_back(key, SpanText(value));
}

void Span::SetNumber(std::string_view key, std::uint64_t value) {
  if (open_ == nullptr) return;
  open_->record->attributes.emplace_back(key, static_cast<std::int64_t>(value));
}

void Span::Fail(std::string_view code) {
  if (open_ != nullptr) open_->record->error = SpanText(code);
}

void Span::Fail(ErrorCode code) { Fail(CodeText(code)); }

void Span::Finish() {
  const Instant now = open_->executor->Now();
  Waits& waits = *open_->waits;
  waits.Checkpoint(now);
  waits.set_trace(open_->previous);
  std::unique_ptr<SpanRecord> record = std::move(open_->record);
  open_.reset();
  record->end = std::max(now, record->start);
  Tracer& tracer = *record->context.tracer;
  tracer.Submit(std::move(record));
}

}  // namespace coterie::runtime
