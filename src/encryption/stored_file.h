#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/status.h"
#include "encryption/file_cipher.h"
#include "encryption/file_keys.h"
#include "runtime/disk.h"
#include "runtime/task.h"

namespace coterie::encryption {

/// An open file of the underlying disk, and its format. Offsets and sizes are those of its content.
/// It must outlive its tasks. Errors: those of the disk.
struct StoredFile {
  /// Errors also: as FileKeys::CipherOf.
  static runtime::Task<Result<std::shared_ptr<StoredFile>>> Open(runtime::Disk* disk,
                                                                 const FileKeys* keys,
                                                                 std::string path,
                                                                 runtime::Disk::Mode mode);
  /// Finds the format of a file that was blank, if it is no longer.
  runtime::Task<Status> ReadHeader(const FileKeys* keys, std::string path);
  /// Makes the file one of that cipher. What it held becomes unreadable if it had another.
  runtime::Task<Status> WriteHeader(CipherPtr with);

  runtime::Task<Result<std::string>> Read(std::uint64_t offset, std::size_t size) const;
  /// With `sync`, the header and the data are durable afterwards.
  runtime::Task<Status> Write(std::uint64_t offset, BufferChain data, bool sync);
  runtime::Task<Result<std::uint64_t>> Size() const;

  std::unique_ptr<runtime::File> file;
  CipherPtr cipher;
  bool blank = true;  ///< it has no bytes, and so no format yet
  bool header_synced = false;
};

}  // namespace coterie::encryption
