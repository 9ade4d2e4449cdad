"""Opens a direct connection to one of a host's addresses."""

import socket

# By host and port, the IP address that has answered last.
_answering: dict[tuple[str, int], str] = {}


def open_socket(address: tuple[str, int], timeout: float) -> socket.socket:
    """A host's addresses share the time, because many networks drop IPv6 in silence."""
    found = [str(entry[4][0]) for entry in socket.getaddrinfo(*address, type=socket.SOCK_STREAM)]
    failure = OSError("the name has no address")
    for ip_address in sorted(found, key=lambda one: one != _answering.get(address)):
        try:
            opened = socket.create_connection((ip_address, address[1]), timeout / len(found))
        except OSError as error:
            failure = error
        else:
            _answering[address] = ip_address
            return opened
    raise failure
