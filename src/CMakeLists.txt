# The ladder: a room may include only rooms above it in this list (tools/tidy proves it).
set(COTERIE_ROOMS
    base json sql/types access clock resilience crdt keyspace replication/primary placement consensus/raft consensus/paxos consensus/pbft replication/leaderless replication/multi_leader membership
    txn/atomic_commit txn/two_phase_commit txn/three_phase_commit txn/paxos_commit txn/saga txn
    runtime security encryption session storage storage/chunks net model/redis/keys model/kv model/ranges model/cells model/tables model/proven model/streams model/events model/files
    model/redis/reply model/redis/words model/redis/rdb model/redis/types model/redis/scripts model/redis/commands
    node/control node/access node/host node/settings node/quota node/kind node/route node/ordered node/shards node/primary node/leaderless node/multi_leader node/paxos node/pbft node
    service/tables service/txn service/migration service/files service/feeds service/backup service/commit service/streams service/events service/saga service/relay service/views service/redis
    mesh mesh/xds service/mesh
    sql sql/parse sql/catalog sql/expr sql/logical sql/stats sql/state sql/estimate sql/rewrite sql/plan sql/bind
    sql/run sql/explain sql/print sql/system sql/activity sql/follow sql/external sql/effects sql/replication sql/views sql/plpgsql sql/define sql/serve sql/upgrade
    cql/types cql/parse cql/schema cql door/common door/etcd
    door/redis/wire door/redis/route door/redis/convergent door/redis door/postgres
    door/kafka/protocol door/kafka/groups door/kafka door/queues door/kurrent door/cql door/s3 door/webhdfs door/consul door/dns door/xds
    client health door/admin server check backup import verify sim sim/server cli)
foreach(room ${COTERIE_ROOMS})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${room}/CMakeLists.txt)
    add_subdirectory(${room})
  endif()
endforeach()
