#include "import/bolt_reader.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "door/etcd/bolt_format.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kMetaBytes = 64;
constexpr std::uint32_t kIsBucket = 1;
/// A page and those that it runs over: more than any value that an etcd takes.
constexpr std::size_t kPageRunMax = 256u << 20;
constexpr int kDepthMax = 32;

std::unexpected<Error> Damaged(std::string what) {
  return Fail(ErrorCode::kMalformed, "Invalid etcd snapshot: " + std::move(what));
}

std::uint16_t Fixed16(std::string_view bytes) {
  const auto at = [&](std::size_t i) { return static_cast<unsigned char>(bytes[i]); };
  return static_cast<std::uint16_t>(at(0) | at(1) << 8);
}
std::uint32_t Fixed32(std::string_view bytes) { return GetFixed32(bytes).value_or(0); }
std::uint64_t Fixed64(std::string_view bytes) { return GetFixed64(bytes).value_or(0); }

struct Meta {
  std::uint32_t page_bytes = 0;
  std::uint64_t root = 0;
  std::uint64_t pages = 0;
  std::uint64_t transaction = 0;
};

/// nullopt: `page` does not begin with one that is whole.
std::optional<Meta> ParseMeta(std::string_view page) {
  if (page.size() < bolt::kHeadBytes + kMetaBytes) return std::nullopt;
  const std::string_view meta = page.substr(bolt::kHeadBytes, kMetaBytes);
  const bool whole = Fixed32(meta) == bolt::kMagic && Fixed32(meta.substr(4)) == bolt::kVersion &&
                     Fixed64(meta.substr(56)) == bolt::Fnv1a(meta.substr(0, 56));
  if (!whole) return std::nullopt;
  return Meta{Fixed32(meta.substr(8)), Fixed64(meta.substr(16)), Fixed64(meta.substr(40)),
              Fixed64(meta.substr(48))};
}

}  // namespace

/// A record of a leaf; of a branch, a page with the first key below it.
struct BoltReader::Element {
  bool bucket = false;
  std::uint64_t child = 0;
  std::string_view key;
  std::string_view value;

  /// Number `i` of a page; nullopt: it lies outside.
  static std::optional<Element> At(std::string_view page, std::size_t i, bool leaf) {
    const std::size_t at = bolt::kHeadBytes + i * bolt::kElementBytes;
    if (at + bolt::kElementBytes > page.size()) return std::nullopt;
    const std::string_view head = page.substr(at, bolt::kElementBytes);
    const std::uint64_t offset = at + Fixed32(head.substr(leaf ? 4 : 0));
    const std::uint64_t key = Fixed32(head.substr(leaf ? 8 : 4));
    const std::uint64_t value = leaf ? Fixed32(head.substr(12)) : 0;
    if (offset + key + value > page.size()) return std::nullopt;
    return Element{.bucket = leaf && (Fixed32(head) & kIsBucket) != 0,
                   .child = leaf ? 0 : Fixed64(head.substr(8)),
                   .key = page.substr(offset, key),
                   .value = page.substr(offset + key, value)};
  }
};

struct BoltReader::Walk {
  std::function<Status(const Element&)> visit;
  std::uint64_t pages_left;  // in a tree each page is met once
};

Result<BoltReader> BoltReader::Open(Read read, std::uint64_t file_bytes) {
  BoltReader reader(std::move(read));
  COT_TRY(reader.ReadMeta(file_bytes));
  return reader;
}

/// Of the two that a file begins with, the newer one that is whole counts.
Status BoltReader::ReadMeta(std::uint64_t file_bytes) {
  COT_ASSIGN(const std::string first, read_(0, bolt::kHeadBytes + kMetaBytes));
  std::optional<Meta> newest = ParseMeta(first);
  // Pages are as large as the memory's of the machine that made the file.
  for (std::size_t size = 4096; size <= 65536; size *= 2) {
    if (newest && newest->page_bytes != size) continue;
    COT_ASSIGN(const std::string second, read_(size, bolt::kHeadBytes + kMetaBytes));
    const std::optional<Meta> other = ParseMeta(second);
    const bool fits = other && other->page_bytes == size;
    if (fits && (!newest || other->transaction > newest->transaction)) newest = other;
  }
  if (!newest || newest->page_bytes < 1024 || newest->page_bytes > 65536) {
    return Damaged("the file is not a bbolt database");
  }
  page_bytes_ = newest->page_bytes;
  root_ = newest->root;
  pages_ = std::min(newest->pages, file_bytes / page_bytes_);
  return Ok();
}

Result<std::string> BoltReader::PageAt(std::uint64_t number) const {
  if (number >= pages_) return Damaged("a page lies beyond the end of the file");
  const std::uint64_t offset = number * page_bytes_;
  COT_ASSIGN(std::string page, read_(offset, page_bytes_));
  if (page.size() < page_bytes_) return Damaged("the file is truncated");
  const std::uint64_t bytes = (Fixed32(std::string_view(page).substr(12)) + 1ull) * page_bytes_;
  if (bytes > kPageRunMax) return Damaged("a page is too large");
  if (bytes == page_bytes_) return page;
  COT_ASSIGN(page, read_(offset, bytes));
  if (page.size() < bytes) return Damaged("the file is truncated");
  return page;
}

Status BoltReader::VisitTree(std::uint64_t number, Walk& walk, int depth) const {
  if (depth > kDepthMax) return Damaged("its pages form a cycle");
  COT_ASSIGN(const std::string page, PageAt(number));
  const std::uint64_t run = page.size() / page_bytes_;
  if (run > walk.pages_left) return Damaged("a page is referenced twice");
  walk.pages_left -= run;
  return VisitPage(page, walk, depth);
}

Status BoltReader::VisitPage(std::string_view page, Walk& walk, int depth) const {
  if (page.size() < bolt::kHeadBytes) return Damaged("a page is too small");
  const std::uint16_t flags = Fixed16(page.substr(8));
  const std::size_t count = Fixed16(page.substr(10));
  const bool leaf = (flags & bolt::kLeafPage) != 0;
  if (!leaf && (flags & bolt::kBranchPage) == 0) return Damaged("a page has an unknown type");
  std::size_t room = page.size() - bolt::kHeadBytes;
  for (std::size_t i = 0; i < count; ++i) {
    const std::optional<Element> element = Element::At(page, i, leaf);
    if (!element) return Damaged("a record lies outside of its page");
    // Else a small file could hold the same large value many thousand times.
    const std::size_t bytes = bolt::kElementBytes + element->key.size() + element->value.size();
    if (bytes > room) return Damaged("records of a page overlap");
    room -= bytes;
    COT_TRY(leaf ? walk.visit(*element) : VisitTree(element->child, walk, depth + 1));
  }
  return Ok();
}

Result<bool> BoltReader::ForEach(std::string_view bucket, const Visit& visit) const {
  std::optional<std::string> found;
  Walk names{.visit = [&](const Element& element) -> Status {
               if (element.bucket && element.key == bucket) found = std::string(element.value);
               return Ok();
             },
             .pages_left = pages_};
  COT_TRY(VisitTree(root_, names, 0));
  if (!found) return false;
  if (found->size() < bolt::kHeadBytes) return Damaged("a bucket has no root");
  Walk records{.visit = [&](const Element& element) { return visit(element.key, element.value); },
               .pages_left = pages_};
  const std::uint64_t root = Fixed64(*found);
  // A small bucket lies within its own record.
  COT_TRY(root != 0 ? VisitTree(root, records, 0)
                    : VisitPage(std::string_view(*found).substr(bolt::kHeadBytes), records, 0));
  return true;
}

}  // namespace coterie::cli
