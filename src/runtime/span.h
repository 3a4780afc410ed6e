#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "base/time.h"
#include "runtime/tracer.h"
#include "runtime/waits.h"
#include "runtime/world.h"

namespace coterie::runtime {

/// One step of a traced request. While it is open, it is the parent of the spans and waits of the
/// tasks that use the same Waits. For a request that is not traced it is empty, and all its methods
/// do nothing. The Waits must outlive it, and the spans of one Waits must nest.
///
/// Names, attributes and errors leave the cluster: they must not contain keys, values, statements,
/// error messages or secrets.
class Span {
 public:
  Span() = default;
  Span(Executor& executor, Waits* waits, std::string_view name,
       SpanKind kind = SpanKind::kInternal) {
    StartChild(executor, waits, name, kind);
  }
  Span(const Span&) = delete;
  Span& operator=(const Span&) = delete;
  ~Span() { End(); }

  /// Opens a child of the current span of `waits`, which may be null. Requires: it is empty.
  void StartChild(Executor& executor, Waits* waits, std::string_view name,
                  SpanKind kind = SpanKind::kInternal) {
    if (waits != nullptr && waits->trace()) {
      Start(executor, *waits, waits->trace(), name, kind, executor.Now());
    }
  }
  /// Opens the span of a client's request, if the request is sampled. `protocol` is a listener's
  /// name. Requires: it is empty.
  void StartRequest(World& world, Waits& waits, std::string_view protocol,
                    const std::optional<TraceParent>& parent, Instant arrived);

  explicit operator bool() const { return open_ != nullptr; }

  /// Puts `operation`, which is one of a fixed set, after the first word of the span's name.
  void SetOperation(std::string_view operation);
  /// `key` is a literal.
  void Set(std::string_view key, std::string_view value);
  void SetNumber(std::string_view key, std::uint64_t value);
  /// `code` is the error as the protocol names it.
  void Fail(std::string_view code);
  template <class T>
  void FailIfError(const Result<T>& result) {
    if (open_ != nullptr && !result) Fail(result.error().code);
  }
  void Fail(ErrorCode code);

  void End() {
    if (open_ != nullptr) Finish();
  }

 private:
  struct Open {
    Executor* executor;
    Waits* waits;
    TraceContext previous;
    std::unique_ptr<SpanRecord> record;
  };

  void Start(Executor& executor, Waits& waits, TraceContext parent, std::string_view name,
             SpanKind kind, Instant start);
  void Finish();

  std::unique_ptr<Open> open_;
};

}  // namespace coterie::runtime
