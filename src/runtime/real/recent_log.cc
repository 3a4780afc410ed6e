#include "runtime/real/recent_log.h"

#include <deque>
#include <mutex>

namespace coterie::runtime {
namespace {

struct LogTail {
  std::mutex mutex;
  std::deque<std::string> lines;
  std::size_t bytes = 0;
};

LogTail& ProcessLogTail() {
  // Never destroyed, because other threads may still log while the process exits.
  static auto* const tail = new LogTail;
  return *tail;
}

}  // namespace

void KeepLogLine(std::string_view line) {
  LogTail& tail = ProcessLogTail();
  const std::scoped_lock lock(tail.mutex);
  tail.lines.emplace_back(line);
  tail.bytes += line.size();
  while (tail.bytes > kRecentLogBytesMax) {
    tail.bytes -= tail.lines.front().size();
    tail.lines.pop_front();
  }
}

std::string RecentLog() {
  LogTail& tail = ProcessLogTail();
  const std::scoped_lock lock(tail.mutex);
  std::string text;
  text.reserve(tail.bytes);
  for (const std::string& line : tail.lines) text += line;
  return text;
}

}  // namespace coterie::runtime
