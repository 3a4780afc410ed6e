#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "resilience/retry.h"

namespace coterie::saga {

struct Limits {
  static constexpr std::size_t kStepsMax = 64;
  static constexpr std::size_t kNameBytesMax = 64;
  static constexpr std::size_t kDefinitionBytesMax = 64u << 10;
  static constexpr std::size_t kInputBytesMax = 64u << 10;
  static constexpr std::size_t kOutputBytesMax = 64u << 10;     ///< of one step
  static constexpr std::size_t kInstanceBytesMax = 900u << 10;  ///< all that is known of one saga
  static constexpr std::size_t kSignalsMax = 64;                ///< that no step has taken
  static constexpr std::uint32_t kUndoAttempts = 20;            ///< then somebody must look
  static constexpr std::uint32_t kDepthMax = 8;                 ///< sagas that are steps of sagas
};

/// What a step asks of whom. Texts may have values put in (template.h).
struct Call {
  enum class Kind : std::uint8_t {
    kNone,
    kHttp,    ///< `to` URL, `method`, `headers`, `body` JSON or ""; by gRPC if it has `protoset`
    kKeys,    ///< `body`: operations on keys of the saga's own keyspace
    kAppend,  ///< a record to the stream `to`: `key`, and `body` as its value
    kTask,    ///< workers that poll the queue `to` get `body`
    kSaga,    ///< the saga `to`, with `body` as its input
    kWait,    ///< `wait` passes
    kSignal,  ///< somebody sends the signal `to`
  };
  Kind kind = Kind::kNone;
  std::string to{};
  std::string method{};
  std::vector<std::pair<std::string, std::string>> headers{};
  std::string key{};
  std::string body{};
  Duration wait{};
  std::string protoset{};  ///< a FileDescriptorSet in base64: what the method takes and answers

  /// It is made by whoever coordinates, outside of the transaction that says so: if that one dies,
  /// nobody knows what has become of it.
  bool is_outside() const { return kind == Kind::kHttp || kind == Kind::kAppend; }
};

/// What to do when nobody knows whether a step has happened.
enum class OnUnknown : std::uint8_t { kRetry, kProbe, kCompensate };

struct StepDefinition {
  std::string id;
  Call act{};
  Call undo{};   ///< kNone: there is nothing to undo
  Call probe{};  ///< 2xx: it has happened; 404: it has not
  OnUnknown unknown = OnUnknown::kRetry;
  resilience::RetryPolicy retry{.max_attempts = 8};
  Duration timeout{};  ///< of one attempt; zero: none
  Duration hedge{};    ///< a service that has not answered by then is asked once more; zero: never
  /// Once it is done the saga is not undone any more: what comes after it is tried until it works.
  bool pivot = false;
  std::vector<std::size_t> after{};  ///< steps that must be done before
  std::uint64_t before_it = 0;       ///< all of them, and what they wait for: a bit for each
};

/// What a saga does, as people write it: JSON (docs/use/sagas.md). Never changes: another one is
/// another version.
struct Definition {
  std::string name;
  std::uint32_t version = 0;
  Duration deadline{};  ///< then it is undone; zero: none
  std::vector<StepDefinition> steps{};

  std::size_t Find(std::string_view step) const;  ///< steps.size(): there is none
};

/// Errors: kInvalidArgument, which names the step and what is wrong: also steps that wait for each
/// other, and values of steps that need not be done by then; kTooLarge.
Result<Definition> ParseDefinition(std::string_view json);

/// 1 to 64 letters, digits, '-', '_' and '.'.
bool IsName(std::string_view name);
/// "200ms", "1.5s", "15m", "12h", "7d". Error kInvalidArgument.
Result<Duration> ParseDuration(std::string_view text);

}  // namespace coterie::saga
