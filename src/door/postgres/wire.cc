#include "door/postgres/wire.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sql/state/database.h"

namespace coterie::door::postgres {
namespace {

constexpr std::size_t kHeadBytes = 1 + sizeof(std::int32_t);
// PostgreSQL's own [PG15 src/include/libpq/libpq.h, pqcomm.h].
constexpr std::uint32_t kLargeMax = 0x3ffffffe;
constexpr std::uint32_t kSmallMax = 10'000;
constexpr std::uint32_t kPasswordMax = 65'535;  // it may be a token
constexpr std::uint32_t kStartUpMax = 10'000;
constexpr std::size_t kLastBytesMax = 1u << 20;
constexpr std::size_t kUnreservedMessageBytes = 96U << 10;
constexpr std::size_t kRequestBytes = 2048;
/// The input buffer, the text or values, and what the session is given.
constexpr std::size_t kMessageCopies = 4;
/// Also reserved while a message arrives, so that the session finds it free for parsing: by then
/// the connection holds too much to wait.
constexpr std::size_t kParseCopies = 4;
constexpr Duration kMessageMemoryTimeout = 30s;

/// The longest that a message of that type may claim to be; 0: there is no such type.
std::uint32_t LengthMax(char type) {
  constexpr std::string_view kLarge = "QPBFd";
  constexpr std::string_view kSmall = "CDEHSXcf";
  if (type == 'p') return kPasswordMax;
  if (kLarge.contains(type)) return kLargeMax;
  return kSmall.contains(type) ? kSmallMax : 0;
}

sql::SqlError Violation(std::string message) {
  return {.state = "08P01", .message = std::move(message)};
}

}  // namespace

Wire::Wire(runtime::World& world, std::unique_ptr<runtime::Stream> stream,
           const PostgresDoorLimits& limits)
    : world_(world),
      limits_(limits),
      account_(world, runtime::MemoryConsumer::kSql),
      stream_(std::move(stream)),
      out_(world, *stream_) {
  out_.ChargeTo(account_);
}

std::optional<Message> Wire::Take() {
  if (taken_ > 0) {
    input_.Consume(std::exchange(taken_, 0));
    if (std::exchange(admission_, Admission::kNone) == Admission::kGranted) input_.Shrink();
    memory_.Resize(0);
  }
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
  const bool large = wanted_ > kUnreservedMessageBytes;
  if (wanted_ > limits_.message_bytes_max || (large && !accepts_large_)) {
    BeginPassingOver(/*refused=*/false);
    return PassOver();
  }
  if (large && admission_ != Admission::kGranted) {
    admission_ = Admission::kWanted;
    return std::nullopt;
  }
  if (unread.size() < wanted_) return std::nullopt;
  taken_ = wanted_;
  incomplete_.reset();
  // A small message is never refused: it may be the one that ends a large transaction.
  memory_.Resize(large ? kMessageCopies * wanted_ : kRequestBytes + wanted_);
  return Message{unread.front(), unread.substr(kHeadBytes, wanted_ - kHeadBytes)};
}

void Wire::BeginPassingOver(bool refused) {
  passing_over_ = wanted_;
  passed_over_ = input_.unread().front();
  refuses_ = refused;
  incomplete_.reset();
  memory_.Resize(0);
}

std::optional<Message> Wire::PassOver() {
  const std::size_t count = std::min(passing_over_, input_.unread().size());
  input_.Consume(count);
  passing_over_ -= count;
  wanted_ = kHeadBytes;
  if (passing_over_ > 0) return std::nullopt;
  return Message{.type = passed_over_, .too_large = !refuses_, .refused = refuses_};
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
  incomplete_.reset();
  return unread.substr(sizeof length, length - sizeof length);
}

runtime::Task<void> Wire::AdmitMessage() {
  incomplete_.reset();
  memory_.Resize(0);
  const Status admitted = co_await memory_.Grow((kMessageCopies + kParseCopies) * wanted_,
                                                world_.Now() + kMessageMemoryTimeout);
  admission_ = admitted ? Admission::kGranted : Admission::kNone;
  if (admitted) co_return;
  refusal_ = sql::ErrorOf(admitted.error());
  BeginPassingOver(/*refused=*/true);
}

runtime::Task<bool> Wire::Fill() {
  if (problem_) co_return false;
  if (admission_ == Admission::kWanted) {
    co_await AdmitMessage();
    co_return true;
  }
  const std::span<char> room = input_.Room(wanted_);
  if (!incomplete_ && !input_.unread().empty()) {
    if (admission_ == Admission::kNone) memory_.Resize(wanted_);
    incomplete_.emplace(account_, wanted_, [this] { stream_->Close(); });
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
