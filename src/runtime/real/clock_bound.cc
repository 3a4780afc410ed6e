#include "runtime/real/clock_bound.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstring>

namespace coterie::runtime {
namespace {

/// As the daemon lays it out, in the machine's own order of bytes.
struct Segment {
  std::array<std::uint32_t, 2> magic;
  std::uint32_t size;
  std::uint16_t version;
  std::uint16_t generation;  // odd while it is written; 0: it never was
  std::int64_t as_of_s, as_of_ns;
  std::int64_t void_after_s, void_after_ns;
  std::int64_t bound_ns;
  std::uint64_t disruption_marker;
  std::uint32_t drift_max_ppb;
  std::int32_t status;
};
static_assert(sizeof(Segment) == 72);

constexpr std::array<std::uint32_t, 2> kMagic = {0x414D5A4E, 0x43420200};
constexpr std::int32_t kSynchronized = 1, kFreeRunning = 2;
constexpr double kBoundMaxNs = 3600e9;
constexpr int kTries = 10;  // the daemon writes once a second, and some bytes only

double NsOf(std::int64_t seconds, std::int64_t ns) {
  return static_cast<double>(seconds) * 1e9 + static_cast<double>(ns);
}

}  // namespace

ClockDiscipline DecodeClockBound(std::string_view bytes, std::int64_t monotonic_ns) {
  Segment segment{};
  if (bytes.size() < sizeof(segment)) return {};
  std::memcpy(&segment, bytes.data(), sizeof(segment));
  if (segment.magic != kMagic || segment.version != 2) return {};
  if (segment.generation == 0 || segment.generation % 2 == 1) return {};
  if (segment.status != kSynchronized && segment.status != kFreeRunning) return {};
  const double now = NsOf(0, monotonic_ns);
  const double age = now - NsOf(segment.as_of_s, segment.as_of_ns);
  // From the future: the machine was started again since.
  if (age < 0 || now >= NsOf(segment.void_after_s, segment.void_after_ns)) return {};
  const double bound = NsOf(0, segment.bound_ns) + age * segment.drift_max_ppb / 1e9;
  if (segment.bound_ns < 0 || bound > kBoundMaxNs) return {};
  return {.synchronized = true, .error_max_ns = static_cast<std::int64_t>(bound)};
}

ClockDiscipline AskClockBound(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (file < 0) return {};
  const auto read = [file] {
    std::string bytes(sizeof(Segment), '\0');
    const bool whole = ::pread(file, bytes.data(), bytes.size(), 0) == sizeof(Segment);
    return whole ? bytes : std::string();
  };
  // What is read twice alike, with an even generation, was not written in between.
  ClockDiscipline discipline;
  for (int i = 0; i < kTries && !discipline.synchronized; ++i) {
    const std::string bytes = read();
    if (bytes == read()) discipline = DecodeClockBound(bytes, ReadClocks().monotonic_ns);
  }
  ::close(file);
  return discipline;
}

}  // namespace coterie::runtime
