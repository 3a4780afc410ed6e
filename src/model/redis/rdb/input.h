#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/byte_reader.h"
#include "model/redis/rdb/value.h"

namespace coterie::redis::rdb {

/// Reads the parts of a value.
class Input : public ByteReader {
 public:
  /// `made_max` bounds what compressed strings may expand to.
  explicit Input(std::string_view bytes, std::size_t made_max = kValueBytesMax)
      : ByteReader(bytes), made_max_(made_max) {}

  std::uint64_t Length();
  /// Of things that take a byte each at least: more than there are bytes is damage.
  std::size_t Count();
  /// As it was, whether kept as a number, compressed, or as it is.
  std::string String();

 private:
  std::string Compressed();
  std::uint64_t LengthBehind(std::uint8_t head);

  std::size_t made_max_;
  std::size_t made_ = 0;  ///< bytes out of compressed ones
};

/// What `compressed` was made of by LZF; nullopt: it is not `size` bytes.
std::optional<std::string> Decompress(std::string_view compressed, std::size_t size);

// Small collections in one piece. nullopt: damaged.
using Pieces = std::optional<std::vector<std::string>>;
Pieces ReadListpack(std::string_view bytes);
Pieces ReadZiplist(std::string_view bytes);
Pieces ReadIntset(std::string_view bytes);

/// A listpack, made element by element.
class Listpack {
 public:
  void Add(std::string_view element);
  void Add(std::int64_t number);
  std::size_t size() const { return body_.size(); }
  std::string Finish() const;

 private:
  void AddEntry(const std::string& entry);
  std::string body_;
  std::size_t count_ = 0;
};

}  // namespace coterie::redis::rdb
