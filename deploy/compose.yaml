# A three-node cluster for development, without TLS or users. Load the release's image first:
#
#   docker load -i coterie-*.oci.tar
#   docker compose -f deploy/compose.yaml up -d --wait
#   docker compose -f deploy/compose.yaml exec n1 coterie status
#
# Ports are published on the host's loopback address: n1 has the default ports, n2 those plus 10000, n3 those plus 20000.
# The nodes advertise these ports, so Kafka, KurrentDB and Cassandra clients work from the host. For clients in other containers of
# this network instead, remove the *_ADVERTISE* variables.
name: coterie

x-node: &node
  image: coterie:0.13.0
  restart: unless-stopped
  stop_grace_period: 30s
  ulimits:
    nofile: 65536

x-settings: &settings
  COTERIE_INSECURE: "true"
  COTERIE_MEMBERS: 1/n1/172.28.70.11:7071, 2/n2/172.28.70.12:7071, 3/n3/172.28.70.13:7071
  COTERIE_MEMORY: 512MiB
  COTERIE_ADVERTISE_HOST: 127.0.0.1

services:
  n1:
    <<: *node
    environment:
      <<: *settings
      COTERIE_NAME: n1
      COTERIE_ADMIN_ADVERTISE: 172.28.70.11  # `coterie status` in one container asks the others
    ports:
      - "127.0.0.1:2379:2379"
      - "127.0.0.1:6379:6379"
      - "127.0.0.1:5432:5432"
      - "127.0.0.1:9092:9092"
      - "127.0.0.1:7072:7072"
      - "127.0.0.1:2113:2113"
      - "127.0.0.1:9042:9042"
      - "127.0.0.1:9000:9000"
      - "127.0.0.1:9870:9870"
      - "127.0.0.1:8500:8500"
      - "127.0.0.1:8600:8600"
      - "127.0.0.1:8502:8502"
      - "127.0.0.1:8600:8600/udp"
      - "127.0.0.1:7070:7070"
    volumes:
      - n1:/var/lib/coterie
    networks:
      default:
        ipv4_address: 172.28.70.11

  n2:
    <<: *node
    environment:
      <<: *settings
      COTERIE_NAME: n2
      COTERIE_ADMIN_ADVERTISE: 172.28.70.12
      COTERIE_ETCD_ADVERTISE: ":12379"
      COTERIE_REDIS_ADVERTISE: ":16379"
      COTERIE_POSTGRES_ADVERTISE: ":15432"
      COTERIE_KAFKA_ADVERTISE: ":19092"
      COTERIE_QUEUES_ADVERTISE: ":17072"
      COTERIE_KURRENT_ADVERTISE: ":12113"
      COTERIE_CQL_ADVERTISE: ":19042"
    ports:
      - "127.0.0.1:12379:2379"
      - "127.0.0.1:16379:6379"
      - "127.0.0.1:15432:5432"
      - "127.0.0.1:19092:9092"
      - "127.0.0.1:17072:7072"
      - "127.0.0.1:12113:2113"
      - "127.0.0.1:19042:9042"
      - "127.0.0.1:19000:9000"
      - "127.0.0.1:19870:9870"
      - "127.0.0.1:18500:8500"
      - "127.0.0.1:18600:8600"
      - "127.0.0.1:18502:8502"
      - "127.0.0.1:18600:8600/udp"
      - "127.0.0.1:17070:7070"
    volumes:
      - n2:/var/lib/coterie
    networks:
      default:
        ipv4_address: 172.28.70.12

  n3:
    <<: *node
    environment:
      <<: *settings
      COTERIE_NAME: n3
      COTERIE_ADMIN_ADVERTISE: 172.28.70.13
      COTERIE_ETCD_ADVERTISE: ":22379"
      COTERIE_REDIS_ADVERTISE: ":26379"
      COTERIE_POSTGRES_ADVERTISE: ":25432"
      COTERIE_KAFKA_ADVERTISE: ":29092"
      COTERIE_QUEUES_ADVERTISE: ":27072"
      COTERIE_KURRENT_ADVERTISE: ":22113"
      COTERIE_CQL_ADVERTISE: ":29042"
    ports:
      - "127.0.0.1:22379:2379"
      - "127.0.0.1:26379:6379"
      - "127.0.0.1:25432:5432"
      - "127.0.0.1:29092:9092"
      - "127.0.0.1:27072:7072"
      - "127.0.0.1:22113:2113"
      - "127.0.0.1:29042:9042"
      - "127.0.0.1:29000:9000"
      - "127.0.0.1:29870:9870"
      - "127.0.0.1:28500:8500"
      - "127.0.0.1:28600:8600"
      - "127.0.0.1:28502:8502"
      - "127.0.0.1:28600:8600/udp"
      - "127.0.0.1:27070:7070"
    volumes:
      - n3:/var/lib/coterie
    networks:
      default:
        ipv4_address: 172.28.70.13

volumes:
  n1:
  n2:
  n3:

# Nodes know each other by IP address, so the addresses are fixed.
networks:
  default:
    ipam:
      config:
        - subnet: 172.28.70.0/24
