#include "model/kv/command_options.h"

#include "base/coding.h"

namespace coterie::kv {
namespace {

constexpr char kFlagsTag = 10 << 3;
constexpr std::uint64_t kPausableFlag = 1;
constexpr std::uint64_t kStoredFlag = 2;
constexpr char kTermTag = 11 << 3;
constexpr char kReceiptTag = 12 << 3 | 2;

/// Consumes the varint field `tag` if `fields` begins with it; 0 otherwise.
std::uint64_t TakeVarintField(std::string_view& fields, char tag) {
  if (!fields.starts_with(tag)) return 0;
  std::string_view rest = fields.substr(1);
  const auto value = GetVarint(rest);
  if (value) fields = rest;
  return value.value_or(0);
}

}  // namespace

void AppendOptions(std::string& command, const CommandOptions& options) {
  if (options.pausable || options.stored) {
    command.push_back(kFlagsTag);
    PutVarint(command, (options.pausable ? kPausableFlag : 0) | (options.stored ? kStoredFlag : 0));
  }
  if (options.term != Term()) {
    command.push_back(kTermTag);
    PutVarint(command, options.term.value);
  }
  if (!options.receipt.empty()) {
    command.push_back(kReceiptTag);
    PutLengthPrefixed(command, options.receipt);
  }
}

CommandOptions TakeOptions(std::string_view& command) {
  std::string_view rest = command;
  if (!GetVarint(rest) || !GetLengthPrefixed(rest)) return {};
  const std::size_t operation_size = command.size() - rest.size();
  CommandOptions options;
  const std::uint64_t flags = TakeVarintField(rest, kFlagsTag);
  options.pausable = (flags & kPausableFlag) != 0;
  options.stored = (flags & kStoredFlag) != 0;
  options.term = Term(TakeVarintField(rest, kTermTag));
  if (rest.starts_with(kReceiptTag)) {
    rest.remove_prefix(1);
    options.receipt = GetLengthPrefixed(rest).value_or(std::string_view());
    if (options.receipt.empty()) return {};
  }
  if (!rest.empty()) return {};
  command = command.substr(0, operation_size);
  return options;
}

}  // namespace coterie::kv
