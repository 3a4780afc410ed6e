#include "encryption/decrypt.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "encryption/file_keys.h"
#include "encryption/stored_file.h"

namespace coterie::encryption {
namespace {

using runtime::Task;

constexpr std::size_t kDecryptStepBytes = std::size_t{1} << 20U;

Task<Status> DecryptFile(runtime::Disk* disk, const FileKeys* keys, std::string from,
                         std::string to) {
  using Mode = runtime::Disk::Mode;
  COT_CO_ASSIGN(const auto source,
                co_await StoredFile::Open(disk, keys, from, Mode::kOpenExisting));
  COT_CO_ASSIGN(const auto target, co_await disk->Open(std::move(to), Mode::kCreate));
  for (std::uint64_t offset = 0;; offset += kDecryptStepBytes) {
    COT_CO_ASSIGN(std::string bytes, co_await source->Read(offset, kDecryptStepBytes));
    const bool ended = bytes.size() < kDecryptStepBytes;
    COT_CO_TRY(co_await target->Write(offset, std::move(bytes)));
    if (ended) co_return co_await target->Sync();
  }
}

}  // namespace

Task<Result<std::uint64_t>> DecryptFiles(runtime::World* world, DecryptRequest request) {
  runtime::Disk& disk = world->disk();
  const std::string from = NormalPath(request.source);
  const std::string to = NormalPath(request.destination);
  COT_CO_ASSIGN(const bool taken, co_await disk.Exists(to));
  if (taken) co_return Fail(ErrorCode::kNotEmpty, to + " exists.");
  if (IsWithin(to, from)) {
    co_return Fail(ErrorCode::kInvalidArgument, "The destination must not be inside the source.");
  }
  COT_CO_ASSIGN(MasterKeys masters, co_await LoadMasterKeys(world, request.keys));
  COT_CO_ASSIGN(auto ring, co_await ReadKeyRing(&disk, request.data_dir, std::move(masters)));
  if (!ring) {
    co_return Fail(ErrorCode::kNotFound,
                   request.data_dir + " is not the data directory of an encrypted node.");
  }
  FileKeys keys(request.data_dir);
  keys.SetRing(std::move(*ring));
  std::uint64_t files = 0;
  for (std::vector<std::string> pending{""}; !pending.empty();) {
    const std::string below = std::move(pending.back());
    pending.pop_back();
    const auto names = co_await disk.List(from + below);
    if (!names) {
      COT_CO_TRY(co_await DecryptFile(&disk, &keys, from + below, to + below));
      ++files;
      continue;
    }
    COT_CO_TRY(co_await disk.MakeDir(to + below));
    for (const std::string& name : *names) {
      if (!name.starts_with(kCopyPrefix)) pending.push_back(fmt::format("{}/{}", below, name));
    }
  }
  co_return files;
}

}  // namespace coterie::encryption
