#include "base/status.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>

#include "base/hint.h"

template class coterie::ErrorBox<coterie::Error>;

namespace coterie {
namespace {

constexpr std::array kTable = {
#define COT_ERROR(name, number, cause, hint) ErrorInfo{ErrorCode::name, #name, cause, hint},
#include "base/error_table.inc"
#undef COT_ERROR
};

// What a node of a newer version may answer another one.
constexpr ErrorInfo kNewer{ErrorCode{}, "kNewer", "Unknown error from a newer version.",
                           "Look up the code with that version's `coterie errors`."};

// Codes that cover so many causes that their title adds nothing to a message that names one.
constexpr std::array kGeneralTitles = {ErrorCode::kInvalidArgument, ErrorCode::kUnknownConfigKey,
                                       ErrorCode::kInvalidConfig, ErrorCode::kPermissionDenied,
                                       ErrorCode::kPromiseContradiction};
// Codes whose hint is too general to help once there is a message.
constexpr std::array kGeneralHints = {ErrorCode::kInvalidArgument,
                                      ErrorCode::kUnknownConfigKey,
                                      ErrorCode::kInvalidConfig,
                                      ErrorCode::kPermissionDenied,
                                      ErrorCode::kPromiseContradiction,
                                      ErrorCode::kUnimplemented,
                                      ErrorCode::kCancelled,
                                      ErrorCode::kNotFound,
                                      ErrorCode::kMalformed,
                                      ErrorCode::kTooLarge,
                                      ErrorCode::kTooManyOperations,
                                      ErrorCode::kEmptyKey};

bool IsAmong(std::span<const ErrorCode> codes, ErrorCode code) {
  return std::ranges::find(codes, code) != codes.end();
}

/// Whether the message states the cause by itself, unlike a name or a fragment ("segment 3").
bool NeedsNoTitle(const Error& error) {
  const std::string_view message = error.message;
  if (std::ranges::count(message, ' ') < 2 || message.starts_with("It ")) return false;
  if (IsAmong(kGeneralTitles, error.code)) return true;
  if (error.code == ErrorCode::kMalformed && message.contains("invalid ")) return true;
  // A quoted name needs the title to say what it is, and kKeyNotFound's message is the user's key.
  if (message.starts_with('\'') || error.code == ErrorCode::kKeyNotFound) return false;
  return message.ends_with('.') || message.ends_with('?');
}

}  // namespace

std::unexpected<Error> Fail(ErrorCode code, std::string message) noexcept {
  return std::unexpected(Error{code, Outcome::kNotApplied, std::move(message)});
}

std::unexpected<Error> Fail(ErrorCode code, const char* message) noexcept {
  return Fail(code, std::string(message != nullptr ? message : ""));  // `{}` is null
}

std::unexpected<Error> FailUnknown(ErrorCode code, std::string message) noexcept {
  return std::unexpected(Error{code, Outcome::kUnknown, std::move(message)});
}

const ErrorInfo& InfoOf(ErrorCode code) {
  const auto* row = std::find_if(kTable.begin(), kTable.end(),
                                 [&](const ErrorInfo& info) { return info.code == code; });
  return row == kTable.end() ? kNewer : *row;
}

const ErrorInfo* FindError(std::string_view text) {
  const auto* row = std::find_if(kTable.begin(), kTable.end(), [&](const ErrorInfo& info) {
    return CodeText(info.code) == text;
  });
  return row == kTable.end() ? nullptr : row;
}

std::string CodeText(ErrorCode code) {
  return fmt::format("COT-{:04}", static_cast<unsigned>(code));
}

std::string CauseOf(const Error& error) {
  std::string_view title = InfoOf(error.code).cause;
  if (error.message.empty()) return std::string(title);
  if (NeedsNoTitle(error)) return error.message;
  if (error.message.starts_with("It ")) return fmt::format("{} {}", title, error.message);
  title.remove_suffix(1);  // its full stop
  return fmt::format("{}: {}", title, error.message);
}

std::string HintFor(const Error& error) {
  const bool helps = error.message.empty() || !IsAmong(kGeneralHints, error.code);
  const std::string_view hint = helps ? InfoOf(error.code).hint : "";
  if (error.outcome != Outcome::kUnknown) return std::string(hint);
  return fmt::format("The request may have happened: read before you write again.{}{}",
                     helps ? " " : "", hint);
}

std::string DescribeCode(ErrorCode code) {
  return fmt::format("{} {}", CodeText(code), InfoOf(code).cause);
}

std::string Describe(const Error& error) {
  const std::string hint = HintFor(error);
  return fmt::format("{} {} ({}){}{}", CodeText(error.code), CauseOf(error),
                     error.outcome == Outcome::kUnknown ? "outcome unknown" : "not applied",
                     hint.empty() ? "" : ". Hint: ", hint);
}

}  // namespace coterie
