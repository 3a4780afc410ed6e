#include "model/redis/commands/counted_range.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <span>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"

namespace coterie::redis::ordered {
namespace {

// A node that has grown to twice its size is split.
constexpr Knob kBlockRecords{"redis.rank_block", 64};
constexpr Knob kNodeChildren{"redis.rank_fanout", 16, 2};
/// Longer names of one block would make each change of it slow.
constexpr std::size_t kBlockNamesBytesMax = std::size_t{32} << 10;
constexpr std::size_t kSharedNamesBytes = 48;  // a string and its reference counts

struct NamePlace {
  std::size_t index = 0;
  std::size_t offset = 0;
  std::size_t bytes = 0;  ///< that the name takes there; 0: it is absent
};

/// A node of a large count is rarely cached, and a search would miss its lines one after the other.
void PrefetchNodeBytes(std::span<const std::byte> bytes) {
  constexpr std::size_t kLineBytes = 64, kBytesMax = 2048;
  for (std::size_t at = 0; at < std::min(bytes.size(), kBytesMax); at += kLineBytes) {
    __builtin_prefetch(&bytes[at]);
  }
}

/// Names of a sorted set begin with their score, which mostly decides without a call of memcmp.
int CompareNames(std::string_view a, std::string_view b) {
  if (std::min(a.size(), b.size()) < sizeof(std::uint64_t)) return a.compare(b);
  const std::uint64_t first = LoadFixed64(&a.front()), second = LoadFixed64(&b.front());
  if (first == second) return a.compare(b);
  return std::byteswap(first) < std::byteswap(second) ? -1 : 1;
}

/// Requires: `names` is not empty.
std::string_view TakeName(std::string_view& names) {
  constexpr std::size_t kOneByteMax = 127;
  const std::size_t length = static_cast<unsigned char>(names.front());
  if (length > kOneByteMax) return GetLengthPrefixed(names).value_or("");
  const std::string_view name = names.substr(1, length);
  names.remove_prefix(1 + length);
  return name;
}

NamePlace FindName(std::string_view names, std::string_view name) {
  PrefetchNodeBytes(std::as_bytes(std::span(names)));
  NamePlace place;
  for (std::string_view rest = names; !rest.empty(); ++place.index) {
    const int order = CompareNames(TakeName(rest), name);
    if (order == 0) place.bytes = names.size() - rest.size() - place.offset;
    if (order >= 0) break;
    place.offset = names.size() - rest.size();
  }
  return place;
}

/// The last child that does not begin behind `name`.
template <class Nodes>
auto ChildFor(Nodes& children, std::string_view name) {
  for (const auto& child : children) __builtin_prefetch(child.first.data());
  return std::prev(std::partition_point(
      children.begin() + 1, children.end(),
      [name](const auto& child) { return CompareNames(child.first, name) <= 0; }));
}

/// Returns the value for a change, after copying it if it is shared, or creating it.
template <class T>
T& Unshared(std::shared_ptr<T>& value) {
  if (value == nullptr) value = std::make_shared<T>();
  if (value.use_count() > 1) value = std::make_shared<T>(*value);
  return *value;
}

}  // namespace

CountedRange::CountedRange(KeyRange range)
    : range_(std::move(range)),
      prefix_bytes_(range_ == WithPrefix(range_.begin) ? range_.begin.size() : 0),
      root_{.first = range_.begin.substr(prefix_bytes_)} {}

std::string_view CountedRange::NameOf(std::string_view record) const {
  return record.substr(std::min(prefix_bytes_, record.size()));
}

void CountedRange::Seal(Node& node) const {
  if (node.names && (!keeps_names || node.names->size() > kBlockNamesBytesMax)) node.names.reset();
  node.bytes = sizeof(Node) + node.first.size() +
               (node.names ? kSharedNamesBytes + node.names->capacity() : 0);
  if (!node.children) return;
  node.size = 0;
  for (const Node& child : *node.children) {
    node.size += child.size;
    node.bytes += child.bytes;
  }
}

void CountedRange::SealAll(Node& node) const {
  if (node.children) {
    for (Node& child : Unshared(node.children)) SealAll(child);
  }
  Seal(node);
}

void CountedRange::DropNames() {
  keeps_names = false;
  SealAll(root_);
}

bool CountedRange::MustSplit(const Node& node) {
  return (node.children && node.children->size() > 2 * kNodeChildren.value()) ||
         (node.names && node.size > 2 * kBlockRecords.value());
}

void CountedRange::Append(std::string_view record) {
  std::vector<Node>& blocks = Unshared(root_.children);
  if (blocks.empty() || blocks.back().size == kBlockRecords.value()) {
    if (!blocks.empty()) {
      if (blocks.back().names) blocks.back().names->shrink_to_fit();
      Seal(blocks.back());
      root_.bytes += blocks.back().bytes;
    }
    blocks.push_back({.first = std::string(blocks.empty() ? root_.first : NameOf(record))});
    if (keeps_names) blocks.back().names = std::make_shared<std::string>();
  }
  Node& block = blocks.back();
  ++block.size;
  if (block.names) PutLengthPrefixed(*block.names, NameOf(record));
  if (block.names && block.names->size() > kBlockNamesBytesMax) block.names.reset();
}

void CountedRange::Finish() {
  if (!root_.children) root_.names = std::make_shared<std::string>();
  Seal(root_.children ? root_.children->back() : root_);
  Update(root_.first, nullptr);
}

std::vector<CountedRange::Node> CountedRange::Split(const Node& node) const {
  std::vector<Node> parts;
  // The last part takes the remainder, so that none is nearly empty.
  const auto starts_part = [](std::size_t index, std::size_t size, std::size_t each) {
    return index % each == 0 && (index == 0 || size - index >= each);
  };
  for (std::size_t i = 0; node.children && i < node.children->size(); ++i) {
    const Node& child = (*node.children)[i];
    if (starts_part(i, node.children->size(), kNodeChildren.value()))
      parts.push_back({.first = child.first});
    Unshared(parts.back().children).push_back(child);
  }
  std::string_view rest = node.names ? std::string_view(*node.names) : std::string_view();
  for (std::size_t i = 0; const auto name = GetLengthPrefixed(rest); ++i) {
    if (starts_part(i, node.size, kBlockRecords.value())) {
      parts.push_back({.first = std::string(i == 0 ? node.first : *name)});
    }
    ++parts.back().size;
    PutLengthPrefixed(Unshared(parts.back().names), *name);
  }
  for (Node& part : parts) Seal(part);
  return parts;
}

// The caller splits or seals `node`.
void CountedRange::UpdateIn(Node& node, std::string_view name, const Change& change) {
  if (!node.children) return change(node);
  std::vector<Node>& children = Unshared(node.children);
  auto child = ChildFor(children, name);
  UpdateIn(*child, name, change);
  if (MustSplit(*child)) {
    std::vector<Node> parts = Split(*child);
    *child = std::move(parts.front());
    children.insert(child + 1, std::make_move_iterator(parts.begin() + 1),
                    std::make_move_iterator(parts.end()));
    return;
  }
  Seal(*child);
  if (child->size != 0) return;
  child = children.erase(child);
  if (child != children.begin()) return;
  if (children.empty()) {
    node.size = 0;
    node.children.reset();
  }
  for (Node* leftmost = &node; leftmost->children;) {
    leftmost = &Unshared(leftmost->children).front();
    leftmost->first = node.first;
  }
}

void CountedRange::Update(std::string_view name, const Change& change) {
  if (change) UpdateIn(root_, name, change);
  while (MustSplit(root_)) {
    std::vector<Node> parts = Split(std::exchange(root_, {.first = root_.first}));
    Unshared(root_.children) = std::move(parts);
  }
  Seal(root_);
}

void CountedRange::Insert(std::string_view record) {
  const std::string_view name = NameOf(record);
  Update(name, [this, &name](Node& block) {
    if (block.size++ == 0) block.names = std::make_shared<std::string>();
    if (block.names) {
      std::string entry;
      PutLengthPrefixed(entry, name);
      std::string& names = Unshared(block.names);
      names.insert(FindName(names, name).offset, entry);
    } else if (block.size == (2 * kBlockRecords.value()) + 1) {
      oversized_.emplace_back(name);
    }
  });
}

void CountedRange::Erase(std::string_view record) {
  const std::string_view name = NameOf(record);
  Update(name, [&name](Node& block) {
    block.size -= std::min<std::size_t>(block.size, 1);
    if (!block.names) return;
    const NamePlace place = FindName(*block.names, name);
    Unshared(block.names).erase(place.offset, place.bytes);
  });
}

Status CountedRange::Settle(const Scanner& scan) {
  for (; !oversized_.empty(); oversized_.pop_back()) {
    Status scanned = Ok();
    Update(oversized_.back(), [&](Node& block) {
      if (block.names || block.size <= 2 * kBlockRecords.value()) return;
      std::string names;
      std::size_t found = 0;
      scanned = scan(range_.begin.substr(0, prefix_bytes_) + block.first, [&](auto record) {
        PutLengthPrefixed(names, NameOf(record));
        return ++found < block.size;
      });
      if (scanned && found != block.size) {
        scanned = Fail(ErrorCode::kCorruptState, "a range has fewer records than were counted");
      }
      if (scanned) Unshared(block.names) = std::move(names);
    });
    COT_TRY(scanned);
  }
  return Ok();
}

CountedRange::Mark CountedRange::Before(std::string_view record) const {
  const std::string_view prefix = std::string_view(range_.begin).substr(0, prefix_bytes_);
  if (!record.starts_with(prefix)) return {std::string(record), record < prefix ? 0 : size()};
  const std::string_view name = NameOf(record);
  std::size_t before = 0;
  const Node* node = &root_;
  while (node->children) {
    const auto child = ChildFor(*node->children, name);
    for (auto at = node->children->begin(); at != child; ++at) before += at->size;
    node = &*child;
  }
  if (!node->names) return {std::string(prefix) + node->first, before};
  return {std::string(record), before + FindName(*node->names, name).index};
}

CountedRange::Mark CountedRange::At(std::size_t n) const {
  Mark mark{.record = range_.begin.substr(0, prefix_bytes_)};
  const Node* node = &root_;
  while (node->children) {
    const Node* const last = &node->children->back();
    for (node = &node->children->front(); node != last && mark.before + node->size <= n; ++node) {
      mark.before += node->size;
    }
  }
  std::string_view name = node->first;
  if (node->names && n - mark.before < node->size) {
    std::string_view rest = *node->names;
    for (name = GetLengthPrefixed(rest).value_or(""); mark.before < n; ++mark.before) {
      name = GetLengthPrefixed(rest).value_or("");
    }
  }
  mark.record += name;
  return mark;
}

}  // namespace coterie::redis::ordered
