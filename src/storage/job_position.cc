#include "storage/job_position.h"

#include <fmt/format.h>

#include <utility>

#include "base/coding.h"
#include "storage/durable_dir.h"

namespace coterie::storage {
namespace {

constexpr std::size_t kPositionBytesMax = std::size_t{1} << 20;
constexpr std::size_t kPositionChecksumBytes = 4;

}  // namespace

JobPosition::JobPosition(runtime::World& world, std::string_view data_dir, std::string_view name)
    : world_(world), path_(fmt::format("{}/jobs/{}", data_dir, name)), saved_at_(world.Now()) {}

runtime::Task<std::string> JobPosition::Load() {
  const Result<std::string> file =
      co_await runtime::ReadFile(world_.disk(), path_, kPositionChecksumBytes + kPositionBytesMax);
  stored_.clear();
  if (file && file->size() > kPositionChecksumBytes) {
    std::string position = file->substr(kPositionChecksumBytes);
    if (LoadFixed32(file->data()) == Crc32c(position)) stored_ = std::move(position);
  }
  co_return stored_;
}

runtime::Task<void> JobPosition::Save(std::string position) {
  saved_at_ = world_.Now();
  if (position == stored_) co_return;
  Status saved;
  if (position.empty()) {
    saved = co_await world_.disk().Remove(path_);
  } else {
    std::string file;
    PutFixed32(file, Crc32c(position));
    if (stored_.empty()) saved = co_await world_.disk().MakeDir(ParentOf(path_));
    if (saved) saved = co_await runtime::ReplaceFile(world_.disk(), path_, file + position);
  }
  if (saved) stored_ = std::move(position);
}

}  // namespace coterie::storage
