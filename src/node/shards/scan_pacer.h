#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/executor.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Separates the pages that table scans read on one reactor. A scan reads many shards at once, and
/// without a pause every step of a short request would wait for a page of each.
///
/// While other transactions use the reactor, pages are smaller and pauses longer. A page grows with
/// the pause before it, so scans keep their share of a reactor that is saturated.
class ScanPacer final : runtime::Timer {
 public:
  explicit ScanPacer(runtime::Executor& executor) : executor_(executor), resumed_(executor) {}

  bool paused() const { return iterations_left_ > 0; }
  runtime::Notification& resumed() { return resumed_; }
  /// Whether other transactions have lately used the reactor during a scan.
  bool contended() const { return executor_.Now() < contended_until_; }
  /// The limit for the next page.
  std::size_t page_bytes() const;

  /// After a page: pauses scans until the event loop has polled, and has run what arrived.
  void Pause(std::uint64_t transaction);
  /// Notes a read, lock or write that is not a scan.
  void OnRequest(std::uint64_t transaction);

 private:
  void Fire() override;

  runtime::Executor& executor_;
  runtime::Notification resumed_;
  int iterations_left_ = 0;
  std::uint64_t scanner_ = 0;  // the transaction of the last page
  Instant scanning_until_;
  Instant contended_until_;
  Instant paused_at_;
  Duration last_pause_{};
};

}  // namespace coterie::node
