#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "base/testing/fuzzer.h"
#include "model/redis/scripts/interpreter.h"

namespace {

using coterie::Instant;
using coterie::redis::Reply;
using coterie::redis::Words;
using coterie::redis::scripts::Host;
using coterie::redis::scripts::Interpreter;
using coterie::redis::scripts::kStepsMax;

class SilentHost final : public Host {
 public:
  bool Call(Words, int protocol, std::string& out) override {
    Reply(out, protocol).Null();
    return true;
  }
  void Log(int, std::string_view) override {}
};

std::string Run(Interpreter& interpreter, std::string_view text,
                const std::vector<std::string_view>& arguments) {
  std::string out;
  Reply reply(out);
  SilentHost host;
  const std::string sha1 = interpreter.Keep(text, reply);
  if (sha1.empty()) return out;
  const auto taken = interpreter.Execute(
      {.sha1 = sha1, .arguments = arguments, .steps_max = 100'000}, host, reply);
  if (taken.ended != out.empty()) std::abort();
  return out;
}

constexpr std::string_view kTexts[] = {
    // What could be decoded can be encoded.
    "local ok, v = pcall(cjson.decode, ARGV[1]) if not ok then return 1 end "
    "cjson.encode_invalid_numbers(true) cjson.encode_sparse_array(true) "
    "cjson.decode(cjson.encode(v)) return 1",
    "local ok, v = pcall(cmsgpack.unpack, ARGV[1]) if not ok then return 1 end "
    "cmsgpack.pack(v) return 1",
    "pcall(struct.unpack, ARGV[1], ARGV[2]) pcall(struct.pack, ARGV[1], 1, 2, 3) "
    "pcall(struct.size, ARGV[1]) return 1",
    "pcall(string.gsub, ARGV[1], ARGV[2], '%1') return 1",
};

}  // namespace

// Arbitrary bytes as JSON, MessagePack, formats, patterns, and scripts: no crash, one reply.
COT_FUZZER(model_redis_scripts_fuzz)(const std::uint8_t* bytes, std::size_t size) {
  static Interpreter interpreter([] { return Instant{}; });
  if (size < 2) return 0;
  const std::string_view all(reinterpret_cast<const char*>(bytes) + 2, size - 2);
  const std::size_t kind = bytes[0] % (std::size(kTexts) + 2);
  if (kind == std::size(kTexts)) {
    Run(interpreter, all, {});
    return 0;
  }
  if (kind > std::size(kTexts)) {
    std::string out;
    Reply reply(out);
    SilentHost host;
    std::uint64_t steps = kStepsMax - 100'000;
    if (interpreter.KeepLibrary(all, host, steps, reply).has_value() != out.empty()) std::abort();
    return 0;
  }
  const std::size_t cut = kind < 2 ? all.size() : bytes[1] % (all.size() + 1);
  const std::string reply = Run(interpreter, kTexts[kind], {all.substr(0, cut), all.substr(cut)});
  if (reply.starts_with('-')) std::abort();
  return 0;
}
