#include <utility>

#include "encryption/encrypted_disk.h"
#include "encryption/file_cipher.h"

namespace coterie::encryption {
namespace {

class DecryptingReader final : public runtime::FileReader {
 public:
  DecryptingReader(std::unique_ptr<runtime::FileReader> stored, CipherPtr cipher)
      : stored_(std::move(stored)), cipher_(std::move(cipher)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> into) override {
    COT_ASSIGN(const std::size_t size, stored_->Read(cipher_->content_offset() + offset, into));
    cipher_->Decrypt(offset, into.first(size));
    return size;
  }
  void WillRead(std::uint64_t offset, std::size_t size) override {
    stored_->WillRead(cipher_->content_offset() + offset, size);
  }

 private:
  const std::unique_ptr<runtime::FileReader> stored_;
  const CipherPtr cipher_;
};

}  // namespace

runtime::FileOpener EncryptedDisk::BlockingOpener() {
  return [opener = raw_.BlockingOpener(),
          files = files_](const std::string& name) -> Result<std::unique_ptr<runtime::FileReader>> {
    const std::string path = NormalPath(name);
    COT_ASSIGN(auto stored, opener(path));
    if (!files->keys.Covers(path)) return stored;
    std::string head(kHeaderBytes, '\0');
    COT_ASSIGN(const std::size_t size, stored->Read(0, head));
    head.resize(size);
    COT_ASSIGN(CipherPtr cipher, files->keys.CipherOf(path, head));
    if (cipher == nullptr) return stored;
    if (cipher->alignment() != 1) {
      return Fail(ErrorCode::kUnimplemented, path + ": the log is not read with blocking calls");
    }
    return std::make_unique<DecryptingReader>(std::move(stored), std::move(cipher));
  };
}

}  // namespace coterie::encryption
