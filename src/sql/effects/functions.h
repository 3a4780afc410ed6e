#pragma once

#include <vector>

#include "coterie/effects.pb.h"
#include "sql/catalog/session_function.h"
#include "sql/run/execution.h"

// The bodies of the functions. functions.cc has their parameters.

namespace coterie::sql::effect_calls {

using Call = runtime::Task<SqlResult<Datum>>;

// publish.cc
Call Publish(Row arguments, Execution* x);
Call AppendEvent(Row arguments, Execution* x);
Call Invalidate(Row arguments, Execution* x);
/// Publish, of a record that was refused. It keeps its partition if the topic still has that.
runtime::Task<SqlStatus> Republish(Execution* x, effects::Effect effect);

// consume.cc
Call Consume(Row arguments, Execution* x);
Call ConsumeBytes(Row arguments, Execution* x);
Call Consumed(Row arguments, Execution* x);
Call Seek(Row arguments, Execution* x);

// acknowledge.cc
Call Ack(Row arguments, Execution* x);

// undelivered.cc
std::vector<SessionFunction::Output> UndeliveredOutputs();
Call Undelivered(Row arguments, Execution* x);
Call Redeliver(Row arguments, Execution* x);
Call DiscardUndelivered(Row arguments, Execution* x);

}  // namespace coterie::sql::effect_calls
