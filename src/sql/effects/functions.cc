#include "sql/effects/functions.h"

#include <initializer_list>
#include <span>
#include <string_view>
#include <utility>

#include "sql/external/topic_records.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using EffectParameters = std::initializer_list<SessionFunction::Output>;

SessionFunction EffectFunction(std::string_view name, EffectParameters required,
                               EffectParameters optional, Oid result,
                               decltype(SessionFunction::ask) body) {
  SessionFunction function{.name = name,
                           .since = 12,
                           .arguments = {},
                           .result = result,
                           .strict = false,
                           .defaults = optional.size(),
                           .writes = true,
                           .ask = body};
  for (const EffectParameters& some : {required, optional}) {
    for (const SessionFunction::Output& parameter : some) {
      function.parameters.push_back(parameter.name);
      function.arguments.push_back(parameter.type);
    }
  }
  return function;
}

SessionFunction ReturningRows(SessionFunction function,
                              std::vector<SessionFunction::Output> outputs) {
  function.set = true;
  function.outputs = std::move(outputs);
  return function;
}

std::vector<SessionFunction> ListEffectFunctions() {
  using namespace type_oid;
  namespace calls = effect_calls;
  constexpr Oid kAnyValue = 0;
  const EffectParameters of_group = {{"topic", kText}, {"consumer_group", kText}};
  SessionFunction undelivered = EffectFunction(
      "coterie.undelivered", {}, {{"after", kInt8}, {"max", kInt4}}, kRecord, calls::Undelivered);
  undelivered.writes = false;
  return {
      EffectFunction("coterie.publish", {{"topic", kText}},
                     {{"value", kAnyValue},
                      {"key", kAnyValue},
                      {"headers", kJsonb},
                      {"partition", kInt4},
                      {"delay", kInterval}},
                     kVoid, calls::Publish),
      EffectFunction("coterie.append_event",
                     {{"keyspace", kText}, {"stream", kText}, {"type", kText}, {"data", kAnyValue}},
                     {{"metadata", kAnyValue}}, kUuid, calls::AppendEvent),
      EffectFunction("coterie.invalidate", {{"keyspace", kText}, {"key", kAnyValue}}, {}, kVoid,
                     calls::Invalidate),
      ReturningRows(
          EffectFunction("coterie.consume", of_group, {{"max", kInt4}}, kRecord, calls::Consume),
          TopicOutputs(/*as_bytes=*/false)),
      ReturningRows(EffectFunction("coterie.consume_bytes", of_group, {{"max", kInt4}}, kRecord,
                                   calls::ConsumeBytes),
                    TopicOutputs(/*as_bytes=*/true)),
      EffectFunction("coterie.consumed",
                     {{"topic", kText},
                      {"consumer_group", kText},
                      {"partition", kInt4},
                      {"record_offset", kInt8}},
                     {}, kBool, calls::Consumed),
      EffectFunction("coterie.seek", of_group, {{"partition", kInt4}, {"record_offset", kInt8}},
                     kVoid, calls::Seek),
      EffectFunction("coterie.ack", {{"queue", kText}, {"receipt", kText}}, {}, kBool, calls::Ack),
      ReturningRows(std::move(undelivered), calls::UndeliveredOutputs()),
      EffectFunction("coterie.redeliver", {}, {{"id", kInt8}}, kInt8, calls::Redeliver),
      EffectFunction("coterie.discard_undelivered", {}, {{"id", kInt8}}, kInt8,
                     calls::DiscardUndelivered)};
}

}  // namespace

std::span<const SessionFunction> EffectFunctions() {
  static const std::vector<SessionFunction> functions = ListEffectFunctions();
  return functions;
}

}  // namespace coterie::sql
