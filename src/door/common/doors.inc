// Every door, in the order that people are told: COT_DOOR(name, port, serves, examples).
//   name      of its folder and namespace; where it listens is the setting `<name>_listen`
//   port      where its clients look for it, by their defaults
//   serves    whom or what, for help
//   examples  what may be tried on a demo, one a line: {host} and {at} are the first node's address
//             without and with the port, {all} those of all nodes; where a demo speaks TLS {certs}
//             are the flags that name a client's certificate, {tls} is " --tls" and {s} "s"
COT_DOOR(etcd, 2379, "etcd clients",
         "ETCDCTL_API=3 etcdctl{certs} --endpoints={all} put greeting hello\n"
         "ETCDCTL_API=3 etcdctl{certs} --endpoints={all} get greeting\n")
COT_DOOR(redis, 6379, "Redis clients",
         "redis-cli{tls}{certs} -h {host} SADD basket milk eggs      (cart: leaderless, merged)\n"
         "redis-cli{tls}{certs} -h {host} -n 1 GET greeting          (main: raft, as etcd has it)\n"
         "redis-cli{tls}{certs} -h {host} -n 2 SET job/7 me NX       (lock: paxos)\n")
COT_DOOR(admin, 7070, "status, health and metrics",
         "curl{certs} http{s}://{at}/status\n"
         "curl{certs} http{s}://{at}/metrics\n")
COT_DOOR(postgres, 5432, "PostgreSQL clients",
         "psql -h {host} -U postgres -c 'SELECT 1'\n")
COT_DOOR(kafka, 9092, "Kafka clients",
         "kcat -b {at} -L\n")
COT_DOOR(queues, 7072, "clients of queues over HTTP and of Amazon SQS",
         "curl{certs} -X PUT http{s}://{at}/v1/queues/jobs\n"
         "curl{certs} -d 'resize 17' http{s}://{at}/v1/queues/jobs/messages\n")
COT_DOOR(kurrent, 2113, "event stores' clients",
         "kurrentdb://{at}?tls=false        (what KurrentDB's clients connect to)\n")
COT_DOOR(cql, 9042, "Cassandra clients",
         "cqlsh {host}\n")
COT_DOOR(s3, 9000, "S3 clients",
         "curl{certs} -X PUT http{s}://{at}/photos\n"
         "curl{certs} -X PUT -d hello http{s}://{at}/photos/greeting.txt\n")
COT_DOOR(webhdfs, 9870, "Hadoop's WebHDFS clients",
         "curl{certs} 'http{s}://{at}/webhdfs/v1/?op=LISTSTATUS'\n")
COT_DOOR(consul, 8500, "Consul clients",
         "curl{certs} http{s}://{at}/v1/catalog/services\n")
COT_DOOR(dns, 8600, "DNS queries for services",
         "dig @{host} -p 8600 web.service.consul SRV\n")
COT_DOOR(xds, 8502, "Envoy and gRPC's xDS clients",
         "coterie mesh demo\n")
