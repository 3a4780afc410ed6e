#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "base/coding.h"
#include "base/random.h"
#include "encryption/encrypted_disk.h"
#include "encryption/file_rewrite.h"
#include "encryption/key_command.h"
#include "encryption/key_ring.h"
#include "security/base64.h"
#include "storage/testing/test_world.h"

namespace coterie::encryption {
namespace {

FileCipher FixedCipher(CipherMode mode) {
  return {{.mode = mode, .key_id = 7, .salt = std::string(32, 's')}, std::string(32, 'k')};
}

std::string DrawnContent(Random& random, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& c : bytes) c = static_cast<char>(random.Next());
  return bytes;
}

// The expected bytes were computed with Python's `cryptography` from the README's description.
TEST(FileCipher, KeepsTheStoredFormat) {
  std::string stream(16, 'x');
  FixedCipher(CipherMode::kStream).Encrypt(8195, stream);
  EXPECT_EQ(Hex(stream), "7bebe2e1dbd37b0dadef8d7bcb33f7a3");
  std::string sector(kSectorBytes, 'x');
  FixedCipher(CipherMode::kSectors).Encrypt(8192 + 512, sector);
  EXPECT_EQ(Hex(sector.substr(0, 16)), "3dd5b4976cb4ba606621cdfba6c4242e");
}

// Any part of a file is encrypted as it would be within the whole, and can be decrypted alone.
TEST(FileCipher, PartsAgreeWithTheWhole) {
  Random random(1);
  for (const CipherMode mode : {CipherMode::kStream, CipherMode::kSectors}) {
    const FileCipher cipher = FixedCipher(mode);
    const std::string plain = DrawnContent(random, 40 * kSectorBytes);
    std::string whole = plain;
    cipher.Encrypt(0, whole);
    const std::size_t unit = cipher.alignment();
    for (int i = 0; i < 300; ++i) {
      const std::size_t offset = random.Below(plain.size() / unit) * unit;
      const std::size_t size = random.Below(((plain.size() - offset) / unit) + 1) * unit;
      std::string part = plain.substr(offset, size);
      cipher.Encrypt(offset, part);
      ASSERT_TRUE(part == whole.substr(offset, size)) << offset << " " << size;
      cipher.Decrypt(offset, part);
      ASSERT_TRUE(part == plain.substr(offset, size)) << offset << " " << size;
    }
  }
}

// The log takes anything but zeros behind its end for a torn write.
TEST(FileCipher, PreallocatedSectorsStayZero) {
  const FileCipher cipher = FixedCipher(CipherMode::kSectors);
  const std::string plain = std::string(kSectorBytes, 'x') + std::string(kSectorBytes, '\0');
  std::string stored = plain;
  cipher.Encrypt(0, stored);
  EXPECT_NE(stored.substr(kSectorBytes), plain.substr(kSectorBytes));
  stored.resize(20 * kSectorBytes);
  cipher.Decrypt(0, stored);
  EXPECT_TRUE(stored == plain + std::string(18 * kSectorBytes, '\0'));
}

TEST(FileCipher, AHeaderSurvivesAnyDamagedByte) {
  const FileHeader header = FileHeader::Create(CipherMode::kSectors, 42);
  EXPECT_NE(header.salt, FileHeader::Create(CipherMode::kSectors, 42).salt);
  for (std::size_t at = 0; at < kHeaderBytes; ++at) {
    std::string bytes = header.Encode();
    bytes[at] = static_cast<char>(bytes[at] ^ 4);
    ASSERT_TRUE(FileHeader::Parse(bytes).value().Encode() == header.Encode()) << at;
  }
  EXPECT_FALSE(FileHeader::Parse("COTCRYPT" + std::string(kHeaderBytes, 'x')));
}

TEST(MasterKeys, AreReadInEachFormAndNeverQuoted) {
  const std::string a(32, '\xa1');
  const std::string b(32, '\xfb');
  EXPECT_EQ(ParseMasterKeys(a, "f").value(), MasterKeys{a});
  const std::string text = "# new\n " + Hex(a) + "\r\n\n" + security::ToBase64(b);
  EXPECT_EQ(ParseMasterKeys(text, "f").value(), (MasterKeys{a, b}));
  for (const std::string& bad : {Hex(a).substr(2), Hex(a).substr(32), Hex(a) + "\na1a1a1 x"}) {
    const auto refused = ParseMasterKeys(bad, "f");
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, ErrorCode::kEncryptionKey);
    EXPECT_FALSE(refused.error().message.contains("a1a1"));
  }
  EXPECT_FALSE(ParseMasterKeys("\n", "f"));
}

TEST(MasterKeys, OnlyTheRightOneOpensTheRing) {
  const std::string right(32, 'r');
  const std::string wrong(32, 'w');
  KeyRing ring;
  ring.AddKey(1);
  ring.AddKey(2);
  const std::string stored = WrapKeyRing(ring, right);
  EXPECT_FALSE(stored.contains(ring.keys[1].secret));
  const KeyRing opened = UnwrapKeyRing(stored, {wrong, right}, "f").value();
  EXPECT_EQ(opened.Find(ring.keys[0].id)->secret, ring.keys[0].secret);
  EXPECT_EQ(opened.keys.back().secret, ring.keys[1].secret);
  const Error refused = UnwrapKeyRing(stored, {wrong}, "f").error();
  EXPECT_EQ(refused.code, ErrorCode::kEncryptionKey);
  EXPECT_TRUE(refused.message.contains(FingerprintOf(right)));
  for (std::size_t at = 0; at < stored.size(); ++at) {
    std::string damaged = stored;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    EXPECT_EQ(UnwrapKeyRing(damaged, {right}, "f").error().code, ErrorCode::kCorruptState);
    EXPECT_EQ(UnwrapKeyRing(stored.substr(0, at), {right}, "f").error().code,
              ErrorCode::kCorruptState);
  }
}

TEST(MasterKeys, ACommandIsBoundedInTimeAndOutput) {
  EXPECT_EQ(RunKeyCommand("echo one; echo two", 600s).value(), "one\ntwo\n");
  EXPECT_EQ(RunKeyCommand("echo secret; exit 3", 600s).error().message,
            "The key command exited with code 3.");
  EXPECT_TRUE(RunKeyCommand("yes", 600s).error().message.contains("64 KiB"));
  EXPECT_TRUE(RunKeyCommand("sleep 600", 20ms).error().message.contains("did not end"));
}

class EncryptedDiskTest : public ::testing::Test {
 protected:
  EncryptedDiskTest() { EXPECT_TRUE(Await(disk_->MakeDir("/data/chunks"))); }
  template <class T>
  T Await(runtime::Task<T> task) {
    return world_.Run(std::move(task));
  }
  void AddKey() {
    ring_.AddKey(0);
    files_->keys.SetRing(ring_);
    files_->keys.StartEncrypting();
  }
  std::unique_ptr<runtime::File> Open(const std::string& path) {
    return Await(disk_->Open(path, runtime::Disk::Mode::kOpenOrCreate)).value();
  }
  void Put(const std::string& path, const std::string& content) {
    EXPECT_TRUE(Await(runtime::ReplaceFile(*disk_, path, content)));
  }
  std::string Content(const std::string& path) {
    return Await(runtime::ReadFile(*disk_, path, 1U << 20U)).value();
  }
  std::string Stored(const std::string& path) {
    return Await(runtime::ReadFile(disk_->raw(), path, 1U << 20U)).value();
  }

  storage::testing::TestWorld world_;
  const std::shared_ptr<NodeFiles> files_ = std::make_shared<NodeFiles>("/data/");
  KeyRing ring_;
  const std::unique_ptr<EncryptedDisk> disk_ =
      std::make_unique<EncryptedDisk>(world_, world_.disk(), files_);
};

TEST_F(EncryptedDiskTest, LeavesFilesThatAreNotTheNodesAlone) {
  AddKey();
  ASSERT_TRUE(Await(disk_->MakeDir("/data/certs")));
  ASSERT_TRUE(Await(disk_->MakeDir("/data2")));
  for (const char* path : {"/data/certs/tls.key", "/data/coterie.toml", "/data/owner",
                           "/data/chunks/owner", "/data2/identity"}) {
    Put(path, "marker");
    EXPECT_EQ(Stored(path), "marker") << path;
  }
  for (const char* path : {"/data//identity", "/data/audit.log.2", "/data/chunks/ab"}) {
    Put(path, "marker");
    const std::string stored = Stored(NormalPath(path));
    EXPECT_EQ(stored.size(), kHeaderBytes + 6) << path;
    EXPECT_FALSE(stored.contains("marker")) << path;
    EXPECT_EQ(Content(path), "marker") << path;
  }
}

TEST_F(EncryptedDiskTest, EncryptsChainsWithoutChangingSharedBytes) {
  AddKey();
  ASSERT_TRUE(Await(disk_->MakeDir("/data/wal")));
  const std::string text(32768 - 4, 'm');
  const std::string content = "head" + text + "head" + text;
  const Buffer shared = Buffer::Copy(text);
  BufferChain chain("head");
  chain.Append(shared);
  for (const char* path : {"/data/spill-1", "/data/wal/wal-0000000000000001.log"}) {
    const auto file = Open(path);
    ASSERT_TRUE(Await(file->WriteChainAndSync(0, chain)));
    ASSERT_TRUE(Await(file->WriteChainAndSync(chain.size(), chain)));
    EXPECT_TRUE(shared == text);
    EXPECT_FALSE(Stored(path).contains(text.substr(0, 16))) << path;
    for (const std::size_t offset : {0U, 3U, 4096U, 61440U}) {
      const auto read = Await(file->Read(offset, 32768));
      EXPECT_TRUE(read.value() == content.substr(offset, 32768)) << path << offset;
    }
  }
}

TEST_F(EncryptedDiskTest, NeverUsesAKeystreamTwice) {
  AddKey();
  const auto file = Open("/data/spill-1");
  ASSERT_TRUE(Await(file->Write(0, "the same bytes")));
  const std::string first = Stored("/data/spill-1").substr(kHeaderBytes);
  EXPECT_EQ(Await(file->Write(4, "SAME")).error().code, ErrorCode::kUnimplemented);
  EXPECT_EQ(Await(file->Write(0, "THE")).error().code, ErrorCode::kUnimplemented);
  EXPECT_EQ(Await(file->Truncate(4)).error().code, ErrorCode::kUnimplemented);
  ASSERT_TRUE(Await(file->Write(0, "the same bytes")));
  const std::string second = Stored("/data/spill-1").substr(kHeaderBytes);
  ASSERT_TRUE(Await(file->Truncate(0)));
  EXPECT_EQ(Await(file->Size()).value(), 0U);
  ASSERT_TRUE(Await(file->Write(0, "the same bytes")));
  const std::string third = Stored("/data/spill-1").substr(kHeaderBytes);
  EXPECT_TRUE(first != second && second != third && first != third);
  EXPECT_EQ(Await(file->Read(4, 100)).value(), "same bytes");
}

TEST_F(EncryptedDiskTest, AppendsToASnapshotWithANewKeystream) {
  AddKey();
  const std::string path = "/data/audit.log";
  const std::string entry = "the same bytes";
  for (const std::size_t kept : {std::size_t{0}, entry.size()}) {
    Put(path, entry + entry);
    const std::string original = Stored(path);
    const std::size_t end = kHeaderBytes + kept;
    ASSERT_TRUE(Await(runtime::ReplaceFile(disk_->raw(), path, original.substr(0, end))));
    const auto file = Open(path);
    ASSERT_TRUE(Await(file->Write(kept, entry)));
    const std::string renewed = Stored(path);
    EXPECT_NE(renewed.substr(end), original.substr(end, entry.size())) << kept;
    ASSERT_TRUE(Await(file->Write(kept + entry.size(), "!")));
    EXPECT_TRUE(Stored(path).starts_with(renewed)) << "only the first append copies the file";
    EXPECT_EQ(Content(path), entry.substr(0, kept) + entry + "!");
  }
}

TEST_F(EncryptedDiskTest, EncryptsAnOpenFileBeforeItsNextWrite) {
  const auto writer = Open("/data/audit.log");
  const auto reader = Open("/data/audit.log");
  ASSERT_TRUE(Await(writer->Write(0, "before ")));
  EXPECT_EQ(Await(reader->Read(0, 100)).value(), "before ");
  AddKey();
  ASSERT_TRUE(Await(writer->Write(7, "after")));
  EXPECT_FALSE(Stored("/data/audit.log").contains("before"));
  EXPECT_FALSE(Stored("/data/audit.log").contains("after"));
  EXPECT_EQ(Await(reader->Read(0, 100)).value(), "before after");
}

// A user may have uploaded another node's encrypted file before this node had a key.
TEST_F(EncryptedDiskTest, AForeignHeaderIsContentOnlyInAFragment) {
  const std::string foreign = FileHeader::Create(CipherMode::kStream, 1).Encode() + "rest";
  Put("/data/chunks/ab", foreign);
  Put("/data/identity", foreign);
  AddKey();
  EXPECT_TRUE(Content("/data/chunks/ab") == foreign);
  EXPECT_EQ(Await(RewriteFile(disk_.get(), "/data/chunks/ab")).value(), RewriteResult::kRewritten);
  EXPECT_TRUE(Content("/data/chunks/ab") == foreign);
  EXPECT_EQ(Await(RewriteFile(disk_.get(), "/data/identity")).error().code,
            ErrorCode::kEncryptionKey);
  EXPECT_TRUE(Stored("/data/identity") == foreign);
}

TEST_F(EncryptedDiskTest, ARewriteWithoutSpaceChangesNothing) {
  const std::string content(600'000, 'c');
  Put("/data/chunks/ab", content);
  AddKey();
  world_.disk().write_bytes_left = 400'000;
  EXPECT_EQ(Await(RewriteFile(disk_.get(), "/data/chunks/ab")).error().code, ErrorCode::kDiskFull);
  EXPECT_EQ(Await(disk_->raw().List("/data/chunks")).value().size(), 1U);
  EXPECT_TRUE(Stored("/data/chunks/ab") == content);
  world_.disk().write_bytes_left = INT64_MAX;
  EXPECT_EQ(Await(RewriteFile(disk_.get(), "/data/chunks/ab")).value(), RewriteResult::kRewritten);
  EXPECT_EQ(Await(RewriteFile(disk_.get(), "/data/chunks/ab")).value(), RewriteResult::kUnneeded);
  EXPECT_TRUE(Content("/data/chunks/ab") == content);
}

}  // namespace
}  // namespace coterie::encryption
