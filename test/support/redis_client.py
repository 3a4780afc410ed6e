"""redis-py with settings that hide nothing from a test. The tests of third-party software use its defaults instead."""

import functools

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

# By default it repeats a command after an error, gives up after 5 s, and sends commands of its own when it connects.
PLAIN = {"protocol": 2, "retry": Retry(NoBackoff(), 0), "socket_timeout": None, "socket_connect_timeout": None, "driver_info": None}

plain_redis = functools.partial(redis.Redis, max_connections=1 << 20, **PLAIN)
