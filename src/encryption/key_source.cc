#include "encryption/key_source.h"

#include <fmt/format.h>

#include <functional>
#include <memory>
#include <utility>

#include "encryption/key_command.h"

namespace coterie::encryption {
namespace {
constexpr Duration kKeyCommandTimeout = 30s;
constexpr std::size_t kKeyRingBytesMax = std::size_t{1} << 20U;
}  // namespace

runtime::Task<Result<MasterKeys>> LoadMasterKeys(runtime::World* world, KeySource source) {
  if (!source.file.empty() && !source.command.empty()) {
    co_return Fail(ErrorCode::kInvalidConfig, "Set either a key file or a key command, not both.");
  }
  if (source.command.empty()) {
    const auto text = co_await runtime::ReadFile(world->disk(), source.file, kKeyTextBytesMax);
    if (text) co_return ParseMasterKeys(*text, source.file);
    const bool large = text.error().code == ErrorCode::kTooLarge;
    co_return Fail(ErrorCode::kEncryptionKey,
                   fmt::format("The key file cannot be read: {}{}.", text.error().message,
                               large ? " is larger than 64 KiB" : ""));
  }
  const auto output = std::make_shared<Result<std::string>>();
  std::function<void()> work = [output, command = source.command] {
    *output = RunKeyCommand(command, kKeyCommandTimeout);
  };
  co_await world->Offload(std::move(work));
  COT_CO_ASSIGN(const std::string text, std::move(*output));
  co_return ParseMasterKeys(text, "the key command's output");
}

runtime::Task<Result<std::optional<KeyRing>>> ReadKeyRing(runtime::Disk* disk, std::string data_dir,
                                                          MasterKeys masters) {
  const std::string path = KeyRingPath(data_dir);
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(path));
  if (!exists) co_return std::nullopt;
  COT_CO_ASSIGN(const std::string bytes, co_await runtime::ReadFile(*disk, path, kKeyRingBytesMax));
  COT_CO_ASSIGN(KeyRing ring, UnwrapKeyRing(bytes, masters, path));
  co_return std::optional(std::move(ring));
}

}  // namespace coterie::encryption
