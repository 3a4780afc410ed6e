"""A gRPC program that is configured by xDS.

program.py TARGET         for each line of input, makes one call and prints the response or the error's code
program.py ADDRESS NAME   serves with mutual TLS, and responds with its name and the caller's identity; the method Hold streams that
                          response and then stays open
"""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
import grpc.experimental


def respond(_request, context):
    return sys.argv[2].encode() + b" " + next(iter(context.peer_identities()))


def hold(request, context):
    ended = threading.Event()
    if context.add_callback(ended.set):
        yield respond(request, context)
        ended.wait()


if len(sys.argv) == 3:
    methods = {"Name": grpc.unary_unary_rpc_method_handler(respond), "Hold": grpc.unary_stream_rpc_method_handler(hold)}
    options = [("grpc.experimental.server_config_change_drain_grace_time_ms", 1000)]
    server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("test.Who", methods)], options=options, xds=True)
    server.add_secure_port(sys.argv[1], grpc.xds_server_credentials(grpc.insecure_server_credentials()))
    server.start()
    server.wait_for_termination()
else:
    credentials = grpc.xds_channel_credentials(grpc.experimental.insecure_channel_credentials())
    call = grpc.secure_channel(sys.argv[1], credentials).unary_unary("/test.Who/Name")
    for _ in sys.stdin:
        try:
            print(call(b"").decode(), flush=True)
        except grpc.RpcError as error:
            print(error.details(), file=sys.stderr)
            print(error.code().name, flush=True)
