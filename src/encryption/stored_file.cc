#include "encryption/stored_file.h"

#include <algorithm>
#include <utility>

namespace coterie::encryption {

using runtime::Task;

namespace {

/// Other holders read the shared bytes, so those are encrypted in a copy. A large copy is aligned,
/// and a direct write needs no second one.
void EncryptChain(const FileCipher& cipher, std::uint64_t offset, BufferChain& data) {
  if (data.referenced_bytes() == 0) return cipher.Encrypt(offset, data.inline_bytes());
  MutableBuffer copy(data.size());
  data.ForEach([&](std::string_view bytes) { copy.Append(bytes); });
  cipher.Encrypt(offset, {copy.data(), copy.size()});
  data = BufferChain(copy.Freeze());
}

/// A string stays a string, since the two calls use the page cache differently.
Task<Status> WriteAndSyncTo(runtime::File& file, std::uint64_t offset, BufferChain data) {
  if (data.referenced_bytes() == 0) return file.WriteAndSync(offset, std::move(data).ToString());
  return file.WriteChainAndSync(offset, std::move(data));
}

}  // namespace

Task<Result<std::shared_ptr<StoredFile>>> StoredFile::Open(runtime::Disk* disk,
                                                           const FileKeys* keys, std::string path,
                                                           runtime::Disk::Mode mode) {
  auto stored = std::make_shared<StoredFile>();
  COT_CO_ASSIGN(stored->file, co_await disk->Open(path, mode));
  if (mode != runtime::Disk::Mode::kCreate) COT_CO_TRY(co_await stored->ReadHeader(keys, path));
  co_return stored;
}

Task<Status> StoredFile::ReadHeader(const FileKeys* keys, std::string path) {
  COT_CO_ASSIGN(const std::string head, co_await file->Read(0, kHeaderBytes));
  if (head.empty() || !blank) co_return Ok();
  COT_CO_ASSIGN(cipher, keys->CipherOf(path, head));
  blank = false;
  co_return Ok();
}

Task<Status> StoredFile::WriteHeader(CipherPtr with) {
  header_synced = false;
  COT_CO_TRY(co_await file->Write(0, with->header().Encode()));
  cipher = std::move(with);
  blank = false;
  co_return Ok();
}

Task<Result<std::string>> StoredFile::Read(std::uint64_t offset, std::size_t size) const {
  if (blank) co_return std::string();
  const CipherPtr with = cipher;
  if (with == nullptr) co_return co_await file->Read(offset, size);
  const std::size_t unit = with->alignment();
  const std::size_t skipped = offset % unit;
  const std::size_t wanted = (skipped + size + unit - 1) / unit * unit;
  COT_CO_ASSIGN(std::string bytes,
                co_await file->Read(with->content_offset() + offset - skipped, wanted));
  with->Decrypt(offset - skipped, bytes);
  bytes.erase(0, std::min(skipped, bytes.size()));
  if (bytes.size() > size) bytes.resize(size);
  co_return bytes;
}

Task<Status> StoredFile::Write(std::uint64_t offset, BufferChain data, bool sync) {
  if (cipher != nullptr) EncryptChain(*cipher, offset, data);
  if (!data.empty()) blank = false;
  offset += ContentOffsetOf(cipher);
  // WriteAndSync may bypass the page cache, and then makes only its own bytes durable.
  if (sync && (cipher == nullptr || header_synced)) {
    co_return co_await WriteAndSyncTo(*file, offset, std::move(data));
  }
  COT_CO_TRY(co_await file->WriteChain(offset, std::move(data)));
  if (!sync) co_return Ok();
  COT_CO_TRY(co_await file->Sync());
  header_synced = true;
  co_return Ok();
}

Task<Result<std::uint64_t>> StoredFile::Size() const {
  COT_CO_ASSIGN(const std::uint64_t stored, co_await file->Size());
  co_return blank ? 0 : ContentSizeOf(cipher, stored);
}

}  // namespace coterie::encryption
