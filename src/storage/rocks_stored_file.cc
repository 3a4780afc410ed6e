#include "storage/rocks_stored_file.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "runtime/real/disk_faults.h"
#include "runtime/real/system_error.h"

namespace coterie::storage {
namespace {

/// As RocksDB creates its files.
constexpr mode_t kRocksFileMode = 0644;

std::unexpected<Error> FailWithErrno(int error, std::string_view call, const std::string& path) {
  Error failure = SystemError(error, call, path);
  errno = error;
  return std::unexpected(std::move(failure));
}

/// Returns the descriptor, or -errno.
int OpenRocksDescriptor(const std::string& path, int flags) {
  if ((flags & O_CREAT) == 0) {
    const int fd = ::open(path.c_str(), flags | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
  }
  runtime::DiskOperation operation;
  if (::access(path.c_str(), F_OK) != 0) {
    operation.Create(path);
  } else if ((flags & O_TRUNC) != 0) {
    operation.Truncate(operation.NameOf(path), 0);
  }
  const int fd = ::open(path.c_str(), flags | O_CLOEXEC, kRocksFileMode);
  if (fd < 0) return -errno;
  operation.Succeeded();
  return fd;
}

}  // namespace

Error SystemError(int error, std::string_view call, const std::string& path) {
  return {error == ENOENT ? ErrorCode::kNotFound : runtime::CodeOfErrno(error, ErrorCode::kIo),
          Outcome::kUnknown,
          fmt::format("{}: {}: {}", path, call, std::generic_category().message(error))};
}

Result<std::unique_ptr<RocksStoredFile>> RocksStoredFile::Open(const encryption::FileKeys* keys,
                                                               std::string path, int flags) {
  const int fd = OpenRocksDescriptor(path, flags);
  if (fd < 0) return FailWithErrno(-fd, "open", path);
  std::unique_ptr<RocksStoredFile> file(new RocksStoredFile(fd, std::move(path)));
  struct stat about{};
  if (::fstat(fd, &about) != 0) return FailWithErrno(errno, "fstat", file->path_);
  file->inode_ = about.st_ino;
  file->blank_ = about.st_size == 0;
  if (keys != nullptr && !file->blank_) {
    std::array<char, encryption::kHeaderBytes> head{};
    const std::int64_t read = file->ReadStored(0, head.size(), head.data());
    if (read < 0) return FailWithErrno(static_cast<int>(-read), "pread", file->path_);
    auto cipher = keys->CipherOf(file->path_, {head.data(), static_cast<std::size_t>(read)});
    errno = ENOKEY;
    if (cipher && *cipher != nullptr && (*cipher)->alignment() != 1) {
      return FailWithErrno(EINVAL, "the header is that of a log segment", file->path_);
    }
    COT_ASSIGN(file->cipher_, std::move(cipher));
  }
  file->size_ = encryption::ContentSizeOf(file->cipher_, static_cast<std::uint64_t>(about.st_size));
  return file;
}

RocksStoredFile::~RocksStoredFile() { ::close(fd_); }

std::int64_t RocksStoredFile::ReadStored(std::uint64_t offset, std::size_t bytes, char* out) const {
  std::size_t done = 0;
  while (done < bytes) {
    const ssize_t read = ::pread(fd_, out + done, bytes - done, static_cast<off_t>(offset + done));
    if (read == 0) break;
    if (read < 0 && errno != EINTR) return -errno;
    if (read > 0) done += static_cast<std::size_t>(read);
  }
  return static_cast<std::int64_t>(done);
}

std::int64_t RocksStoredFile::Read(std::uint64_t offset, std::size_t bytes, char* out) const {
  const std::int64_t read = ReadStored(encryption::ContentOffsetOf(cipher_) + offset, bytes, out);
  if (read > 0 && cipher_ != nullptr)
    cipher_->Decrypt(offset, {out, static_cast<std::size_t>(read)});
  return read;
}

std::int64_t RocksStoredFile::ReadWithoutWaiting(std::uint64_t offset, std::size_t bytes,
                                                 char* out) const {
  const iovec buffer{out, bytes};
  const auto at = static_cast<off_t>(encryption::ContentOffsetOf(cipher_) + offset);
  const ssize_t read = ::preadv2(fd_, &buffer, 1, at, RWF_NOWAIT);
  if (read < 0) return -errno;
  if (cipher_ != nullptr) cipher_->Decrypt(offset, {out, static_cast<std::size_t>(read)});
  return read;
}

void RocksStoredFile::ReadAhead(std::uint64_t offset, std::size_t bytes) const {
  ::readahead(fd_, static_cast<off_t>(encryption::ContentOffsetOf(cipher_) + offset), bytes);
}

void RocksStoredFile::Advise(int advice) const { ::posix_fadvise(fd_, 0, 0, advice); }

Status RocksStoredFile::WriteStored(std::uint64_t offset, std::string_view data) const {
  runtime::DiskOperation operation;
  if (!operation.Write(operation.NameOf(fd_), offset, data.size())) {
    return FailWithErrno(ENOSPC, "pwrite", path_);
  }
  while (!data.empty()) {
    const ssize_t written = ::pwrite(fd_, data.data(), data.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return FailWithErrno(errno, "pwrite", path_);
    data.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
  operation.Succeeded();
  return Ok();
}

Status RocksStoredFile::WriteHeader(encryption::CipherPtr cipher) {
  COT_TRY(WriteStored(0, cipher->header().Encode()));
  cipher_ = std::move(cipher);
  blank_ = false;
  return Ok();
}

Status RocksStoredFile::Append(std::string_view data) {
  std::string encrypted;
  if (cipher_ != nullptr) {
    encrypted = data;
    cipher_->Encrypt(size_, encrypted);
    data = encrypted;
  }
  COT_TRY(WriteStored(encryption::ContentOffsetOf(cipher_) + size_, data));
  size_ += data.size();
  blank_ = blank_ && data.empty();
  return Ok();
}

Status RocksStoredFile::Sync() const {
  runtime::DiskOperation operation;
  operation.Sync(operation.NameOf(fd_));
  if (::fdatasync(fd_) != 0) {
    return FailUnknown(ErrorCode::kSyncFailed, SystemError(errno, "fdatasync", path_).message);
  }
  operation.Succeeded();
  return Ok();
}

}  // namespace coterie::storage
