#include "runtime/world.h"

#include "runtime/cache_pool.h"
#include "runtime/jobs.h"
#include "runtime/memory_budget.h"
#include "runtime/tracer.h"

namespace coterie::runtime {

World::World()
    : tracer_(std::make_shared<Tracer>()),
      memory_(std::make_unique<MemoryBudget>(*this)),
      caches_(std::make_unique<ReactorCaches>(*this)),
      jobs_(std::make_unique<JobScheduler>(*this)) {}

World::~World() = default;

}  // namespace coterie::runtime
