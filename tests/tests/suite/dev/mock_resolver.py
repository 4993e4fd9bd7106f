"""A name server at the given address. It prints each name that it is asked for, and answers with its own address."""

import socket
import sys


def serve(address: str) -> None:
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((address, 53))
    print("ready", flush=True)
    while True:
        query, client = server.recvfrom(4096)
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1 : at + 1 + query[at]].decode())
            at += 1 + query[at]
        print(".".join(labels), flush=True)
        header = query[:2] + bytes.fromhex("8180 0001 0001 0000 0000")
        record = bytes.fromhex("c00c 0001 0001 00000000 0004") + socket.inet_aton(address)
        server.sendto(header + query[12 : at + 5] + record, client)


if __name__ == "__main__":
    serve(sys.argv[1])
