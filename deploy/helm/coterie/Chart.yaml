apiVersion: v2
name: coterie
description: A distributed database for etcd, Redis, PostgreSQL, Cassandra, Kafka, S3, SQS and Consul clients
type: application
# `make release` sets both to the version of the binary.
version: 0.13.0
appVersion: 0.13.0
kubeVersion: ">=1.27.0-0"
