// Definitions as rows: one for each version, which never changes.
#include <fmt/format.h>

#include <charconv>
#include <set>
#include <utility>

#include "net/http_url.h"
#include "net/resolver.h"
#include "runtime/network.h"
#include "service/saga/rows.h"
#include "service/saga/saga_store.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr std::size_t kCachedMax = 1000;
constexpr std::size_t kCalledMax = 100;
constexpr std::uint32_t kDefinitionsMax = 10'000;
/// Follows the newest version's number, where format version 12 ignores it.
constexpr std::string_view kAddressesConfirmed = " addresses";

std::uint32_t VersionIn(std::string_view text) {
  std::uint32_t version = 0;
  std::from_chars(text.data(), text.data() + text.size(), version);
  return version;
}
std::vector<std::string> CalledBy(const saga::Definition& definition) {
  std::vector<std::string> names;
  for (const saga::StepDefinition& step : definition.steps) {
    if (step.act.kind == saga::Call::Kind::kSaga) names.push_back(step.act.to);
  }
  return names;
}

bool CallsRemoteAddress(const saga::Definition& definition) {
  for (const saga::StepDefinition& step : definition.steps) {
    for (const saga::Call* const call : {&step.act, &step.undo, &step.probe}) {
      if (call->kind != saga::Call::Kind::kHttp) continue;
      const Result<net::HttpUrl> url = net::ParseHttpUrl(call->to);
      if (url && net::IsIpAddress(url->address.host) && !runtime::IsLoopback(url->address.host))
        return true;
    }
  }
  return false;
}
}  // namespace

Task<Result<std::uint32_t>> SagaStore::NewestVersion(RangeTransaction* transaction,
                                                     std::string name) {
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(saga_rows::Newest(name)));
  co_return text ? VersionIn(*text) : 0;
}

Task<Result<SagaDefinitionPtr>> SagaStore::DefinitionOf(RangeTransaction* transaction,
                                                        std::string name, std::uint32_t version) {
  const std::pair<std::string, std::uint32_t> key(name, version);
  const auto known = definitions_.find(key);
  if (known != definitions_.end()) co_return known->second;
  COT_CO_ASSIGN(const auto json, co_await transaction->Get(saga_rows::Definition(name, version)));
  if (!json) co_return Fail(ErrorCode::kNoSaga, fmt::format("version {} of '{}'", version, name));
  auto parsed = saga::ParseDefinition(*json);
  // It was one when it was written: by a newer version, perhaps.
  if (!parsed) co_return Fail(ErrorCode::kNewerCommand, std::move(parsed.error().message));
  parsed->version = version;
  if (definitions_.size() >= kCachedMax) definitions_.clear();
  SagaDefinitionPtr definition = std::make_shared<const saga::Definition>(std::move(*parsed));
  definitions_[key] = definition;
  co_return std::move(definition);
}

Task<Status> SagaStore::DoDefine(RangeTransaction* transaction, const saga::Definition* definition,
                                 const std::string* json, Defined* out) {
  const std::string& name = definition->name;
  std::vector<std::string> called = CalledBy(*definition);
  std::set<std::string> seen;
  while (!called.empty()) {
    const std::string next = std::move(called.back());
    called.pop_back();
    if (next == name) {
      co_return Fail(
          ErrorCode::kInvalidArgument,
          fmt::format("Saga '{}' would call itself, directly or through another saga.", name));
    }
    if (!seen.insert(next).second) continue;
    if (seen.size() > kCalledMax) {
      co_return Fail(ErrorCode::kTooLarge,
                     fmt::format("A saga may call at most {} other definitions.", kCalledMax));
    }
    COT_CO_ASSIGN(const std::uint32_t version, co_await NewestVersion(transaction, next));
    if (version == 0) {
      co_return Fail(
          ErrorCode::kInvalidArgument,
          fmt::format("A step calls the saga '{}', which does not exist: apply it first.", next));
    }
    COT_CO_ASSIGN(const auto other, co_await DefinitionOf(transaction, next, version));
    for (std::string& one : CalledBy(*other)) called.push_back(std::move(one));
  }
  COT_CO_ASSIGN(const std::uint32_t newest, co_await NewestVersion(transaction, name));
  const std::string mark(CallsRemoteAddress(*definition) ? kAddressesConfirmed : "");
  if (newest != 0) {
    COT_CO_ASSIGN(const auto same, co_await transaction->Get(saga_rows::Definition(name, newest)));
    *out = {name, newest};
    if (same == *json && mark.empty()) co_return Ok();
    if (same == *json)
      co_return transaction->Put(saga_rows::Newest(name), std::to_string(newest) + mark);
  }
  *out = {name, newest + 1};
  COT_CO_TRY(transaction->Put(saga_rows::Definition(name, newest + 1), *json));
  co_return transaction->Put(saga_rows::Newest(name), std::to_string(newest + 1) + mark);
}

Task<Result<SagaStore::Defined>> SagaStore::Define(std::string json, Instant deadline) {
  COT_CO_ASSIGN(const saga::Definition definition, saga::ParseDefinition(json));
  Defined defined;
  const auto body = [&](RangeTransaction& t) { return DoDefine(&t, &definition, &json, &defined); };
  COT_CO_TRY(co_await Run(body, deadline));
  co_return defined;
}

namespace {
Task<Status> ListNewest(RangeTransaction* transaction, std::vector<SagaStore::Defined>* out) {
  const std::string from = saga_rows::Newest("");
  COT_CO_ASSIGN(const auto items,
                co_await transaction->Scan(from, saga_rows::After(from), kDefinitionsMax));
  out->clear();
  for (const txn::Item& item : items) {
    out->push_back({item.key().substr(from.size()), VersionIn(item.value())});
  }
  co_return Ok();
}
}  // namespace

Task<Result<std::vector<SagaStore::Defined>>> SagaStore::Definitions(Instant deadline) {
  std::vector<Defined> all;
  const auto body = [&](RangeTransaction& t) { return ListNewest(&t, &all); };
  COT_CO_TRY(co_await Run(body, deadline));
  co_return std::move(all);
}

Task<Status> SagaStore::ListUnconfirmed(RangeTransaction* transaction,
                                        std::vector<std::string>* names) {
  const std::string from = saga_rows::Newest("");
  COT_CO_TRY(co_await SettleMoment(transaction));
  COT_CO_ASSIGN(const auto items,
                co_await transaction->Scan(from, saga_rows::After(from), kDefinitionsMax));
  names->clear();
  for (const txn::Item& item : items) {
    if (item.value().ends_with(kAddressesConfirmed)) continue;
    std::string name = item.key().substr(from.size());
    COT_CO_ASSIGN(const SagaDefinitionPtr definition,
                  co_await DefinitionOf(transaction, name, VersionIn(item.value())));
    if (CallsRemoteAddress(*definition)) names->push_back(std::move(name));
  }
  co_return Ok();
}

Task<Result<std::vector<std::string>>> SagaStore::UnconfirmedAddresses(Instant deadline) {
  std::vector<std::string> names;
  const auto body = [&](RangeTransaction& t) { return ListUnconfirmed(&t, &names); };
  COT_CO_TRY(co_await Run(body, deadline));
  co_return std::move(names);
}

Task<Result<SagaDefinitionPtr>> SagaStore::Newest(RangeTransaction* transaction, std::string name) {
  COT_CO_ASSIGN(const std::uint32_t version, co_await NewestVersion(transaction, name));
  if (version == 0) {
    co_return Fail(ErrorCode::kNoSaga, fmt::format("There is no definition '{:.64}'.", name));
  }
  auto definition = co_await DefinitionOf(transaction, std::move(name), version);
  co_return definition;
}

Task<Status> SagaStore::DoFind(RangeTransaction* transaction, const std::string* id,
                               SagaChanged* out) {
  COT_CO_ASSIGN(auto found, co_await Load(transaction, *id));
  if (!found) co_return Fail(ErrorCode::kNoSaga, fmt::format("'{:.64}'", *id));
  COT_CO_ASSIGN(out->definition,
                co_await DefinitionOf(transaction, found->definition(), found->version()));
  out->instance = std::move(*found);
  co_return Ok();
}

Task<Result<SagaChanged>> SagaStore::Find(std::string id, Instant deadline) {
  SagaChanged found;
  const auto body = [&](RangeTransaction& t) { return DoFind(&t, &id, &found); };
  COT_CO_TRY(co_await Run(body, deadline));
  co_return std::move(found);
}

}  // namespace coterie::node
