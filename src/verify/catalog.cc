#include "verify/catalog.h"

#include <algorithm>
#include <iterator>
#include "verify/protocols/consul.h"
#include "verify/protocols/cql.h"
#include "verify/protocols/etcd.h"
#include "verify/protocols/events.h"
#include "verify/protocols/kafka.h"
#include "verify/protocols/postgres.h"
#include "verify/protocols/redis.h"
#include "verify/protocols/redis_multi.h"
#include "verify/protocols/s3.h"
#include "verify/protocols/sqs.h"

namespace coterie::verify {

const std::vector<WorkloadType>& Catalog() {
  static const std::vector<WorkloadType> catalog = [] {
    const std::vector<std::vector<WorkloadType>> protocols{
        // Redis comes first, because its registers suit most keyspaces.
        RedisWorkloads(), RedisMultiWorkloads(), PostgresWorkloads(), CqlWorkloads(),
        S3Workloads(),    KafkaWorkloads(),      SqsWorkloads(),      EventWorkloads(),
        EtcdWorkloads(),  ConsulWorkloads(),
    };
    std::vector<WorkloadType> all;
    for (const auto& workloads : protocols) std::ranges::copy(workloads, std::back_inserter(all));
    return all;
  }();
  return catalog;
}

}  // namespace coterie::verify
