#include "model/proven/request.h"

#include <algorithm>

#include "base/coding.h"

namespace coterie::proven {
namespace {

constexpr std::string_view kWhat = "coterie bft request 1";

void Put(std::string& out, const std::optional<std::string>& text) {
  PutVarint(out, text ? 1 : 0);
  if (text) PutLengthPrefixed(out, *text);
}

bool Get(std::string_view& in, std::string& text) {
  const auto read = GetLengthPrefixed(in);
  if (read) text = *read;
  return read.has_value();
}

bool Get(std::string_view& in, std::optional<std::string>& text) {
  const auto there = GetVarint(in);
  if (!there || *there > 1) return false;
  return *there == 0 || Get(in, text.emplace());
}

std::string SignedBytes(const Request& request) {
  std::string out;
  PutLengthPrefixed(out, kWhat);
  PutLengthPrefixed(out, request.group);
  PutLengthPrefixed(out, request.client);
  PutVarint(out, request.number);
  PutVarint(out, static_cast<std::uint64_t>(request.op));
  PutLengthPrefixed(out, request.key);
  Put(out, request.value);
  Put(out, request.expected);
  return out;
}

}  // namespace

std::string Encode(const std::vector<Step>& steps) {
  std::string out;
  for (const Step& step : steps) {
    PutVarint(out, static_cast<std::uint64_t>(step.kind));
    PutLengthPrefixed(out, step.key);
    Put(out, step.value);
  }
  return out;
}

std::optional<std::vector<Step>> DecodeSteps(std::string_view bytes) {
  std::vector<Step> steps;
  while (!bytes.empty()) {
    Step& step = steps.emplace_back();
    const auto kind = GetVarint(bytes);
    if (!kind || *kind < 1 || *kind > 3 || steps.size() > kStepsMax) return std::nullopt;
    step.kind = static_cast<Step::Kind>(*kind);
    if (!Get(bytes, step.key) || !Get(bytes, step.value)) return std::nullopt;
    if (step.key.size() > kKeyBytesMax) return std::nullopt;
    if (step.kind == Step::Kind::kPut && !step.value) return std::nullopt;
  }
  return steps;
}

std::string Encode(const Request& request) {
  std::string out = SignedBytes(request);
  PutLengthPrefixed(out, request.signature);
  return out;
}

std::optional<Request> DecodeRequest(std::string_view bytes) {
  Request request;
  std::string what;
  if (!Get(bytes, what) || what != kWhat) return std::nullopt;
  if (!Get(bytes, request.group) || !Get(bytes, request.client)) return std::nullopt;
  const auto number = GetVarint(bytes);
  const auto op = GetVarint(bytes);
  if (!number || !op || *op < 1 || *op > 10) return std::nullopt;
  request.number = *number;
  request.op = static_cast<Op>(*op);
  const bool whole = Get(bytes, request.key) && Get(bytes, request.value) &&
                     Get(bytes, request.expected) && Get(bytes, request.signature) && bytes.empty();
  const std::size_t value = request.value ? request.value->size() : 0;
  const std::size_t expected = request.expected ? request.expected->size() : 0;
  if (!whole || request.key.size() > kKeyBytesMax || value > kValueBytesMax ||
      expected > kValueBytesMax) {
    return std::nullopt;
  }
  if (request.op == Op::kTransact && !DecodeSteps(request.value.value_or(""))) return std::nullopt;
  return request;
}

void Sign(Request& request, const security::SigningKey& key, unsigned session) {
  request.client = key.public_key();
  if (session != 0) request.client += static_cast<char>(session);
  request.signature = key.Sign(SignedBytes(request));
}

std::string_view KeyOf(std::string_view client) {
  const std::string_view session =
      client.substr(std::min(client.size(), security::kPublicKeyBytes));
  const bool good = session.empty() || (session.size() == 1 && session.front() >= 1 &&
                                        session.front() <= static_cast<char>(kSessionsMax));
  return good ? client.substr(0, security::kPublicKeyBytes) : "";
}

bool IsSigned(const Request& request) {
  return security::IsSignedBy(KeyOf(request.client), SignedBytes(request), request.signature);
}

}  // namespace coterie::proven
