#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// What a backup held, on its way back into a keyspace of events in which nothing ever happened:
// commands of the log, each with some of its rows. Positions, revisions, times, sums and what
// subscriptions have settled are as they were. Nobody reads before the last part is there, nor
// changes anything else (ErrorCode::kBeingRestored).
namespace coterie::events {

struct ImportPart {
  std::uint64_t id = 0;  ///< of the backup, never 0: the parts of two are not mixed
  bool last = false;
  std::string_view rows;  ///< keys and values in turn, each behind its length (contents.h)
};
std::string EncodeImport(const ImportPart& part);
/// nullopt: the command is another. Views are into `command`.
std::optional<ImportPart> DecodeImport(std::string_view command);

/// What a store remembers of it.
struct ImportState {
  std::uint64_t id = 0;  ///< 0: there was none
  bool done = false;
  bool running() const { return id != 0 && !done; }
};

}  // namespace coterie::events
