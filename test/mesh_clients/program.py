"""A gRPC program that is configured by xDS.

program.py TARGET         for each line of input, makes one call and prints the response or the error's code
program.py ADDRESS NAME   serves with mutual TLS, and responds with its name and the caller's identity
"""

import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
import grpc.experimental


def respond(_request, context):
    return sys.argv[2].encode() + b" " + next(iter(context.peer_identities()))


if len(sys.argv) == 3:
    service = grpc.method_handlers_generic_handler("test.Who", {"Name": grpc.unary_unary_rpc_method_handler(respond)})
    server = grpc.server(ThreadPoolExecutor(2), [service], xds=True)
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
