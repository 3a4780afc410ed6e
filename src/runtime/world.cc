#include "runtime/world.h"

#include "runtime/jobs.h"
#include "runtime/memory_budget.h"
#include "runtime/tracer.h"

namespace coterie::runtime {

World::World()
    : tracer_(std::make_shared<Tracer>()),
      memory_(std::make_unique<MemoryBudget>(*this)),
      jobs_(std::make_unique<JobScheduler>(*this)) {}

World::~World() = default;

}  // namespace coterie::runtime
