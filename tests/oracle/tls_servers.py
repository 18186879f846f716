"""tls_servers.py 'NAME NAME:1.2 …' COMMAND…: runs a playbook command while HTTPS servers listen on this machine.

Each server has the certificate NAME.crt and the key `key`; the command gets their ports in the variable `ports`. /login sets a
cookie and redirects to a page that needs it."""

import json
import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/login":
            self.send_response(302)
            self.send_header("Location", "/home")
            self.send_header("Set-Cookie", "session=1")
        else:
            self.send_response(200 if self.headers.get("Cookie") == "session=1" else 403)
        self.send_header("Content-Length", "0")
        self.end_headers()


def serve(name: str) -> int:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(name.removesuffix(":1.2") + ".crt", "key")
    if name.endswith(":1.2"):
        context.maximum_version = ssl.TLSVersion.TLSv1_2
    server = HTTPServer(("127.0.0.1", 0), Handler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


ports = {name: serve(name) for name in sys.argv[1].split()}
sys.exit(subprocess.call([*sys.argv[2:], "-e", json.dumps({"ports": ports})]))
