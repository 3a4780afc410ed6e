#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::security {

/// One line of the audit log.
struct AuditEntry {
  std::string_view door;
  std::string_view client;  ///< its address
  std::string_view user;    ///< "": nobody in particular
  std::string_view action;  ///< "log in", "UserAdd", "drop keyspace"
  std::string_view object;  ///< what it was done to; may be ""
  std::string_view outcome = "ok";
  bool refused = false;  ///< of these a stranger can make any number: only so many are written
};

/// Who did what, from where, and what came of it: lines of JSON in `audit.log` of a directory, and
/// three older files `audit.log.1` to `.3`, of 8 MiB each at most. An entry is durable soon after
/// it was made, not before its request is answered; a disk that takes none costs entries, which are
/// counted, and nothing else.
class AuditLog {
 public:
  /// `directory` "": nothing is written. It must exist before the first entry.
  AuditLog(runtime::World& world, std::string directory);
  AuditLog(const AuditLog&) = delete;

  void Note(const AuditEntry& entry);
  /// Passes entries to `sink` instead of writing them: a node has one file for all reactors.
  void ForwardTo(std::function<void(const AuditEntry&)> sink) { sink_ = std::move(sink); }
  /// The newest lines, the oldest first; at most 1 MiB of them. Error kIo.
  runtime::Task<Result<std::string>> Newest(std::size_t lines);

  static constexpr std::size_t kFileBytesMax = 8u << 20;
  static constexpr int kOlderFiles = 3;
  static constexpr std::size_t kPendingBytesMax = 256u << 10;
  static constexpr std::size_t kRefusalsMax = 50;  ///< in each 10 s

 private:
  runtime::Task<void> WriteLoop();
  runtime::Task<Status> Write(std::string lines);
  runtime::Task<Status> Rotate();
  std::string PathOf(int age) const;

  runtime::World& world_;
  const std::string directory_;
  std::function<void(const AuditEntry&)> sink_;
  std::string pending_;
  std::uint64_t left_out_ = 0;  // entries that no line tells of
  std::size_t refusals_ = 0;    // since refusals_since_
  Instant refusals_since_{};
  std::unique_ptr<runtime::File> file_;
  std::uint64_t size_ = 0;
  bool writing_ = false;
  runtime::Notification more_;
  runtime::Scope scope_;  // last: its task uses everything above
};

}  // namespace coterie::security
