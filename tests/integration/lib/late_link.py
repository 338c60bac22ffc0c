"""A proxy that delivers requests late, as a real proxy can: also after the client has given up and reset its connection."""

import contextlib
import queue
import socket
import threading
import time


class Connection:
    def __init__(self, client, server):
        self.client, self.server = client, server
        self.source = client.getpeername()[0]
        self.requests = queue.Queue()
        self.is_flowing = threading.Event()
        self.is_flowing.set()
        self.has_request = threading.Event()  # some bytes wait
        self.has_ended = threading.Event()
        for end in client, server:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for pump in self.read_requests, self.pass_requests, self.pass_replies:
            threading.Thread(target=pump, daemon=True).start()

    def read_requests(self):
        """The client's reset would drop unread bytes, so a stalled connection goes on reading."""
        with contextlib.suppress(OSError):
            while data := self.client.recv(65536):
                self.requests.put((data, not self.is_flowing.is_set()))
                if not self.is_flowing.is_set():
                    self.has_request.set()
        self.requests.put(None)

    def pass_requests(self):
        with contextlib.suppress(OSError):
            for data, is_late in iter(self.requests.get, None):
                self.is_flowing.wait()
                self.server.sendall(data)
                if is_late:
                    time.sleep(0.1)  # a member drops a request that arrives together with the end of its connection
        self.end()

    def pass_replies(self):
        with contextlib.suppress(OSError):
            while data := self.server.recv(65536):
                self.is_flowing.wait()
                with contextlib.suppress(OSError):
                    self.client.sendall(data)
        self.end()

    def end(self):
        self.has_ended.set()
        for end in self.client, self.server:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class LateLink:
    def __init__(self, target, address="127.0.0.1"):
        self.target, self.connections = target, []
        self.listener = socket.create_server((address, 0))
        self.address, self.port = self.listener.getsockname()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                try:
                    self.connections.append(Connection(client, socket.create_connection(self.target)))
                except OSError:
                    client.close()
                self.connections = [c for c in self.connections if not c.has_ended.is_set()]

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for connection in self.connections:
            connection.is_flowing.set()
            connection.end()


@contextlib.contextmanager
def stalled(links, source=None):
    """The present connections from this address deliver nothing until the end of the context. New connections work."""
    connections = [c for link in links for c in link.connections if source in (None, c.source)]
    for connection in connections:
        connection.is_flowing.clear()
    try:
        yield connections
    finally:
        for connection in connections:
            connection.is_flowing.set()
