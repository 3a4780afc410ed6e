#include "verify/protocols/events.h"

#include <string>
#include "check/log.h"
#include "keyspace/events.h"
#include "verify/protocols/event_connection.h"
#include "verify/workloads/log.h"

namespace coterie::verify {

std::vector<WorkloadType> EventWorkloads() {
  return {
      {.name = "events-log",
       .summary = "Appends events with expected revisions over KurrentDB's API, reads them and "
                  "subscribes to them; detects lost, duplicated and reordered events, stale reads "
                  "and ignored conditions.",
       .door = "kurrent",
       .scratch_keyspace = false,
       .applies =
           [](const Subject& subject) {
             return keyspace::HoldsEvents(subject.promise) &&
                    subject.promise.name == keyspace::kEventKeyspace;
           },
       .create =
           [](const Target& target) {
             return Workload{.model = {"log", std::string(check::kLogGapless)},
                             .driver = NewKurrentDriver(target),
                             .generator = NewLogGenerator(
                                 {.conditions = true, .reads = true, .subscriptions = true})};
           }},
      {.name = "events-log-http",
       .summary = "Appends events to several streams at once over HTTP, and reads the streams and "
                  "the global order; detects lost, duplicated and reordered events, partial "
                  "appends, stale reads and ignored conditions.",
       .door = "admin",
       .applies = [](const Subject& subject) { return keyspace::HoldsEvents(subject.promise); },
       .create =
           [](const Target& target) {
             const LogFeatures features{
                 .transactions = true, .conditions = true, .reads = true, .global_log = true};
             return Workload{.model = {"log", std::string(check::kLogGapless)},
                             .driver = NewEventHttpDriver(target),
                             .generator = NewLogGenerator(features)};
           }},
  };
}

}  // namespace coterie::verify
