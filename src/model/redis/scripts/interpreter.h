#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "model/redis/reply/reply.h"
#include "model/redis/words/words.h"

namespace coterie::redis::scripts {

/// What a script reaches outside of itself.
class Host {
 public:
  virtual ~Host() = default;
  /// redis.call: appends one reply, in RESP `protocol`. False: the script ends here, whatever it
  /// would catch.
  virtual bool Call(Words words, int protocol, std::string& reply) = 0;
  /// redis.log; `level` from 0, debug, to 3, warning.
  virtual void Log(int level, std::string_view text) = 0;
};

// What scripts may be and take. Steps are the same wherever a script runs; time is measured for
// what they do not measure, and far above it.
inline constexpr std::size_t kTextMax = 1u << 20;        ///< bytes of a script
inline constexpr std::uint64_t kStepsMax = 5'000'000;    ///< instructions, about 50 ms
inline constexpr Duration kTimeMax = 250ms;              ///< of one script
inline constexpr std::size_t kMemoryMax = 64u << 20;     ///< bytes that one may have at once
inline constexpr std::size_t kKeptMax = 500;             ///< scripts that stay compiled
inline constexpr std::size_t kKeptBytesMax = 4u << 20;   ///< of their texts
inline constexpr std::uint64_t kStepsOfAnyScript = 400;  ///< for what is not counted

/// What a script or function may say of itself, in Redis's order; the first: it changes nothing.
inline constexpr std::string_view kFlagNames[] = {"no-writes", "allow-oom", "allow-stale",
                                                  "no-cluster", "allow-cross-slot-keys"};
inline constexpr std::uint32_t kNoWrites = 1;
inline constexpr std::uint32_t kAllowOom = 2;
/// The bit of a flag; 0: there is none of that name.
std::uint32_t FlagOf(std::string_view name);

/// Runs Redis's Lua scripts as Redis 7.0 does, one after the other, each as if it was the first.
/// Never suspends. Not for use out of a Host's functions.
class Interpreter {
 public:
  /// `now` is a clock that goes on during a turn; in simulation it may stand still. A running
  /// script calls it often, so it is also where an interpreter on a fiber can be suspended.
  explicit Interpreter(std::function<Instant()> now);
  ~Interpreter();
  Interpreter(const Interpreter&) = delete;

  /// Has a script compiled, and keeps it as long as kKeptMax others are not used after it. Its
  /// SHA1; "" with the error in `reply` if it cannot be compiled.
  std::string Keep(std::string_view text, Reply& reply);
  /// `sha1` in lower case.
  bool Keeps(const std::string& sha1) const;
  void Forget();
  /// Of Lua's heap and of the kept texts.
  std::size_t memory_bytes() const;
  /// The text of a script that is kept, until the next change; nullopt: it is not.
  std::optional<std::string_view> TextOf(const std::string& sha1) const;
  /// Has `other` keep a script or library that is kept here. False: it is not, or cannot be.
  bool CopyTo(const std::string& sha1, Interpreter& other) const;

  /// A change of the cache, to be applied to another interpreter on that one's thread.
  using CacheChange = std::function<void(Interpreter& other)>;
  /// Passes what Keep and Forget change to `share`. Applied changes are not passed on.
  void ShareCache(std::function<void(const CacheChange&)> share);

  /// What the first line of a script says of it ("#!lua flags=no-writes"). Requires: it is kept.
  struct Declared {
    bool any = false;  ///< there is such a line
    bool writes = true;
    bool allows_oom = false;
  };
  Declared DeclaredBy(const std::string& sha1) const;

  /// A function as the text of its library registers it.
  struct Function {
    std::string name;
    std::optional<std::string> description;
    std::uint32_t flags = 0;  ///< of kFlagNames, by their places
  };
  struct Library {
    std::string name;
    std::string id;  ///< under which it is kept
    std::vector<Function> functions;
  };
  /// Has a library compiled and run, so that it registers its functions, and keeps it among the
  /// scripts. nullopt with the error in `reply`. Adds what it took to `steps`, which may come to
  /// kStepsMax.
  std::optional<Library> KeepLibrary(std::string_view text, Host& host, std::uint64_t& steps,
                                     Reply& reply);
  /// What Keeps and Run call the library with this text. No script has such a name.
  static std::string LibraryId(std::string_view text);

  struct Run {
    std::string sha1;      ///< of a script that is kept, or the id of a library
    std::string function;  ///< of the library, as it is registered
    Words keys, arguments;
    std::uint64_t steps_max = kStepsMax;
    std::uint64_t seed = 0;  ///< of math.random
    Duration time_max = kTimeMax;
  };
  struct Taken {
    std::uint64_t steps = 0;
    bool ended = false;  ///< it went over a bound, or the host ended it: there is no reply
  };
  /// Writes one reply, unless it was ended. The text of a library is run anew for each call of a
  /// function: what its functions leave in its variables is gone after the call.
  Taken Execute(const Run& run, Host& host, Reply& reply);

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

/// In lower case.
std::string Sha1Hex(std::string_view bytes);

}  // namespace coterie::redis::scripts
