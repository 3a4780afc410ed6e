#include "door/postgres/wire.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace coterie::door::postgres {
namespace {

constexpr std::size_t kHeadBytes = 1 + sizeof(std::int32_t);
// PostgreSQL's own [PG15 src/include/libpq/libpq.h, pqcomm.h].
constexpr std::uint32_t kLargeMax = 0x3ffffffe;
constexpr std::uint32_t kSmallMax = 10'000;
constexpr std::uint32_t kStartUpMax = 10'000;
constexpr std::size_t kLastBytesMax = 1u << 20;

/// The longest that a message of that type may claim to be; 0: there is no such type.
std::uint32_t LengthMax(char type) {
  constexpr std::string_view kLarge = "QPBFd";
  constexpr std::string_view kSmall = "CDEHSXcfp";
  if (kLarge.contains(type)) return kLargeMax;
  return kSmall.contains(type) ? kSmallMax : 0;
}

sql::SqlError Violation(std::string message) {
  return {.state = "08P01", .message = std::move(message)};
}

}  // namespace

Wire::Wire(runtime::World& world, std::unique_ptr<runtime::Stream> stream,
           const PostgresDoorLimits& limits, std::size_t& all_input_bytes)
    : limits_(limits),
      all_input_bytes_(all_input_bytes),
      stream_(std::move(stream)),
      out_(world, *stream_) {}

Wire::~Wire() { all_input_bytes_ -= accounted_; }

std::optional<Message> Wire::Take() {
  input_.Consume(std::exchange(taken_, 0));
  if (passing_over_ > 0) return PassOver();
  const std::string_view unread = input_.unread();
  wanted_ = kHeadBytes;
  if (unread.empty() || problem_) return std::nullopt;
  const std::uint32_t length_max = LengthMax(unread.front());
  if (length_max == 0) {
    problem_ = Violation(fmt::format("invalid frontend message type {}",
                                     static_cast<unsigned char>(unread.front())));
    return std::nullopt;
  }
  if (unread.size() < kHeadBytes) return std::nullopt;
  const auto length = LoadBigEndian<std::uint32_t>(unread.data() + 1);
  if (length < sizeof length || length > length_max) {
    problem_ = Violation("invalid message length");
    return std::nullopt;
  }
  wanted_ = 1 + std::size_t{length};
  if (wanted_ > limits_.message_bytes_max) {
    passing_over_ = wanted_;
    passed_over_ = unread.front();
    return PassOver();
  }
  if (unread.size() < wanted_) return std::nullopt;
  taken_ = wanted_;
  return Message{unread.front(), unread.substr(kHeadBytes, wanted_ - kHeadBytes)};
}

std::optional<Message> Wire::PassOver() {
  const std::size_t count = std::min(passing_over_, input_.unread().size());
  input_.Consume(count);
  passing_over_ -= count;
  wanted_ = kHeadBytes;
  if (passing_over_ > 0) return std::nullopt;
  return Message{.type = passed_over_, .too_large = true};
}

std::optional<std::string_view> Wire::TakeStartUp() {
  const std::string_view unread = input_.unread();
  wanted_ = sizeof(std::uint32_t);
  if (unread.size() < wanted_ || problem_) return std::nullopt;
  const auto length = LoadBigEndian<std::uint32_t>(unread.data());
  if (length < 2 * sizeof length || length > kStartUpMax) {
    problem_ = Violation("invalid length of startup packet");
    return std::nullopt;
  }
  wanted_ = length;
  if (unread.size() < wanted_) return std::nullopt;
  taken_ = wanted_;
  return unread.substr(sizeof length, length - sizeof length);
}

bool Wire::Account() {
  const std::size_t now = input_.capacity() > InputBuffer::kChunkMax ? input_.capacity() : 0;
  all_input_bytes_ += now;
  all_input_bytes_ -= std::exchange(accounted_, now);
  return now == 0 || all_input_bytes_ <= limits_.input_bytes_max;
}

runtime::Task<bool> Wire::Fill() {
  if (problem_) co_return false;
  const std::span<char> room = input_.Room(wanted_);
  if (!Account()) {
    problem_ = {.state = "53200",
                .message = "out of memory",
                .detail = "The unread input of all clients exceeds the node's limit."};
    co_return false;
  }
  const Result<std::size_t> got = co_await stream_->Read(room);
  if (!got || *got == 0) co_return false;
  input_.Commit(*got);
  co_return true;
}

runtime::Task<void> Wire::LetRead() {
  stream_->ShutdownWrite();
  std::array<char, 4096> ignored;
  for (std::size_t taken = 0; taken < kLastBytesMax;) {
    const Result<std::size_t> got = co_await stream_->Read(ignored);
    if (!got || *got == 0) co_return;
    taken += *got;
  }
}

}  // namespace coterie::door::postgres
