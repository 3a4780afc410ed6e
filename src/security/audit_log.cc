#include "security/audit_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/utf8.h"
#include "clock/wall_interval.h"
#include "json/writer.h"
#include "resilience/backoff.h"

namespace coterie::security {

using runtime::Task;

namespace {
constexpr Duration kRefusalsPeriod = 10s;
constexpr std::size_t kTextMax = 512;
constexpr std::size_t kReadBytesMax = 1u << 20;

json::Value Shortened(std::string_view text) { return utf8::Prefix(text, kTextMax); }
}  // namespace

AuditLog::AuditLog(runtime::World& world, std::string directory)
    : world_(world), directory_(std::move(directory)), more_(world.executor()) {}

std::string AuditLog::PathOf(int age) const {
  const std::string newest = directory_ + "/audit.log";
  return age == 0 ? newest : fmt::format("{}.{}", newest, age);
}

void AuditLog::Note(const AuditEntry& entry) {
  if (sink_) return sink_(entry);
  if (directory_.empty()) return;
  const Instant now = world_.Now();
  if (now - refusals_since_ >= kRefusalsPeriod) {
    refusals_since_ = now;
    refusals_ = 0;
  }
  const bool too_many = entry.refused && ++refusals_ > kRefusalsMax;
  if (too_many || pending_.size() >= kPendingBytesMax) {
    ++left_out_;
    return;
  }
  json::Object line{{"unix_ms", clock::MiddleMs(world_.DateNow())},
                    {"door", Shortened(entry.door)},
                    {"client", Shortened(entry.client)},
                    {"user", Shortened(entry.user)},
                    {"action", Shortened(entry.action)},
                    {"object", Shortened(entry.object)},
                    {"outcome", Shortened(entry.outcome)}};
  if (left_out_ != 0) line.Add("left_out", left_out_);
  pending_.append(line.text()).push_back('\n');
  left_out_ = 0;
  if (!std::exchange(writing_, true)) scope_.Spawn(WriteLoop());
  more_.NotifyAll();
}

Task<void> AuditLog::WriteLoop() {
  for (resilience::Backoff backoff(resilience::kBackgroundRetry);;) {
    while (pending_.empty()) co_await more_.Wait();
    std::string lines = std::exchange(pending_, {});
    const auto count = static_cast<std::uint64_t>(std::ranges::count(lines, '\n'));
    const Status written = co_await Write(std::move(lines));
    if (written) {
      backoff.Reset();
      continue;
    }
    left_out_ += count;
    file_.reset();
    world_.log().Warn("audit", "{} entries are lost: {}", count, Describe(written.error()));
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

Task<Status> AuditLog::Write(std::string lines) {
  if (file_ == nullptr) {
    COT_CO_ASSIGN(file_,
                  co_await world_.disk().Open(PathOf(0), runtime::Disk::Mode::kOpenOrCreate));
    COT_CO_ASSIGN(size_, co_await file_->Size());
  }
  if (size_ > 0 && size_ + lines.size() > kFileBytesMax) COT_CO_TRY(co_await Rotate());
  const std::size_t bytes = lines.size();
  COT_CO_TRY(co_await file_->WriteAndSync(size_, std::move(lines)));
  size_ += bytes;
  co_return Ok();
}

Task<Status> AuditLog::Rotate() {
  file_.reset();
  for (int age = kOlderFiles; age > 0; --age) {
    COT_CO_ASSIGN(const bool there, co_await world_.disk().Exists(PathOf(age - 1)));
    if (there) COT_CO_TRY(co_await world_.disk().Rename(PathOf(age - 1), PathOf(age)));
  }
  COT_CO_ASSIGN(file_, co_await world_.disk().Open(PathOf(0), runtime::Disk::Mode::kOpenOrCreate));
  size_ = 0;
  co_return Ok();
}

Task<Result<std::string>> AuditLog::Newest(std::size_t lines) {
  std::string text;
  for (int age = 0; age <= kOlderFiles && !directory_.empty(); ++age) {
    COT_CO_ASSIGN(const bool there, co_await world_.disk().Exists(PathOf(age)));
    if (!there) break;
    COT_CO_ASSIGN(auto file,
                  co_await world_.disk().Open(PathOf(age), runtime::Disk::Mode::kOpenExisting));
    COT_CO_ASSIGN(const std::uint64_t size, co_await file->Size());
    const std::uint64_t wanted = std::min<std::uint64_t>(size, kReadBytesMax - text.size());
    COT_CO_ASSIGN(std::string part,
                  co_await file->Read(size - wanted, static_cast<std::size_t>(wanted)));
    if (wanted < size) part.erase(0, part.find('\n') + 1);
    text.insert(0, part);
    const auto known = static_cast<std::size_t>(std::ranges::count(text, '\n'));
    if (known >= lines || wanted < size) break;
  }
  std::size_t begin = text.size();
  for (std::size_t taken = 0; taken < lines && begin > 0; ++taken) {
    const std::size_t before = begin < 2 ? std::string::npos : text.rfind('\n', begin - 2);
    begin = before == std::string::npos ? 0 : before + 1;
  }
  text.erase(0, begin);
  co_return text;
}

}  // namespace coterie::security
