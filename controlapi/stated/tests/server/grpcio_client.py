"""Calls a server with the default options of grpcio, on one connection.

Usage: grpcio_client.py SOCKET SERVICE/METHOD=HEX...

Prints the status code, the number of messages and the error text of each response.
"""

import sys

import grpc

TIMEOUT_SECONDS = 60


def call(channel: grpc.Channel, method: str, request: bytes) -> str:
    """Return the outcome of one call."""
    path = f"/docker.swarmkit.v1.{method}"
    messages: list[bytes] = []
    try:
        if method == "Logs/SubscribeLogs":
            stream = channel.unary_stream(path)
            messages.extend(stream(request, timeout=TIMEOUT_SECONDS))
        elif method == "LogBroker/PublishLogs":
            upload = channel.stream_unary(path)
            messages.append(upload(iter([request]), timeout=TIMEOUT_SECONDS))
        else:
            unary = channel.unary_unary(path)
            messages.append(unary(request, timeout=TIMEOUT_SECONDS))
    except grpc.RpcError as error:
        return f"{error.code().name} {len(messages)}: {error.details()}"
    return f"OK {len(messages)}"


def main() -> None:
    """Make the calls that the arguments name."""
    socket, *calls = sys.argv[1:]
    with grpc.insecure_channel(f"unix:{socket}") as channel:
        for argument in calls:
            method, request = argument.split("=")
            print(call(channel, method, bytes.fromhex(request)))


if __name__ == "__main__":
    main()
