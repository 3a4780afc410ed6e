#include "runtime/real/undo_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>
#include <vector>

#include "base/coding.h"

namespace coterie::runtime {
namespace {

Result<std::vector<UndoStep>> ParseUndoLog(std::string_view log) {
  std::vector<UndoStep> steps;
  while (!log.empty()) {
    const auto kind = GetVarint(log);
    const auto path = kind ? GetLengthPrefixed(log) : std::nullopt;
    const auto offset = path ? GetVarint(log) : std::nullopt;
    const auto length = offset ? GetVarint(log) : std::nullopt;
    const auto bytes = length ? GetLengthPrefixed(log) : std::nullopt;
    if (!bytes || *kind > std::to_underlying(UndoStep::Kind::kRecreate)) {
      return Fail(ErrorCode::kMalformed, "The undo log of the power cut is damaged.");
    }
    steps.push_back({static_cast<UndoStep::Kind>(*kind), std::string(*path), *offset, *length,
                     std::string(*bytes)});
  }
  return steps;
}

std::error_code WriteUndoBytes(const UndoStep& step, std::ios::openmode mode) {
  std::fstream file(step.path, std::ios::binary | std::ios::out | mode);
  if (!file.is_open()) return {errno, std::generic_category()};
  std::string bytes = step.bytes;
  bytes.resize(std::max<std::uint64_t>(step.length, bytes.size()));
  file.seekp(static_cast<std::streamoff>(step.offset));
  file.write(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  file.close();
  return file.fail() ? std::make_error_code(std::errc::io_error) : std::error_code();
}

std::error_code ApplyUndoStep(const UndoStep& step) {
  namespace fs = std::filesystem;
  std::error_code error;
  switch (step.kind) {
    case UndoStep::Kind::kResize:
      fs::resize_file(step.path, step.offset, error);
      break;
    case UndoStep::Kind::kWrite:
      return WriteUndoBytes(step, std::ios::in);
    case UndoStep::Kind::kRemove:
      fs::remove_all(step.path, error);
      break;
    case UndoStep::Kind::kRename:
      fs::rename(step.path, step.bytes, error);
      break;
    case UndoStep::Kind::kRecreate:
      // A file that took the name meanwhile may have other links, which keep their content.
      fs::remove(step.path, error);
      if (!error) error = WriteUndoBytes(step, std::ios::trunc);
      if (!error) fs::permissions(step.path, fs::perms::owner_read | fs::perms::owner_write, error);
      break;
  }
  return error;
}

}  // namespace

void AppendUndoStep(std::string& log, const UndoStep& step) {
  PutVarint(log, std::to_underlying(step.kind));
  PutLengthPrefixed(log, step.path);
  PutVarint(log, step.offset);
  PutVarint(log, step.length);
  PutLengthPrefixed(log, step.bytes);
}

Result<PowerLoss> ApplyUndoLog(std::string_view log) {
  COT_ASSIGN(const std::vector<UndoStep> steps, ParseUndoLog(log));
  PowerLoss loss;
  for (const UndoStep& step : steps) {
    const std::error_code error = ApplyUndoStep(step);
    // Another program may have removed the file.
    if (error == std::errc::no_such_file_or_directory) continue;
    if (error) {
      return FailUnknown(ErrorCode::kIo,
                         fmt::format("Cannot revert {}: {}.", step.path, error.message()));
    }
    if (step.kind == UndoStep::Kind::kWrite) continue;
    ++(step.kind == UndoStep::Kind::kResize ? loss.files : loss.entries);
  }
  return loss;
}

}  // namespace coterie::runtime
