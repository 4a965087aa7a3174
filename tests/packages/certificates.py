# SPDX-License-Identifier: Apache-2.0
"""The wheel's libcurl trusts the certificates of the host, and no others.

Usage: certificates.py CERTIFICATE KEY, of 127.0.0.1, in a root file system that trusts nobody yet.
"""
import contextlib
import http.server
import os
import pathlib
import shutil
import ssl
import sys
import tempfile
import threading

import objd

requests = []


class Bucket(http.server.BaseHTTPRequestHandler):
    def refuse(self):
        requests.append(self.path)
        self.send_error(403)

    do_GET = do_HEAD = do_PUT = refuse


class Server(http.server.HTTPServer):
    was_dialled = threading.Event()

    def finish_request(self, request, client_address):
        with contextlib.suppress(OSError), tls.wrap_socket(request, server_side=True) as stream:
            super().finish_request(stream, client_address)
        self.was_dialled.set()


def is_trusted():
    requests.clear()
    with Server(("127.0.0.1", 0), Bucket) as server, tempfile.TemporaryDirectory() as folder:
        server.was_dialled.clear()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        bucket = f"s3://bucket/a?endpoint=https://127.0.0.1:{server.server_port}&addressing=path"
        with contextlib.suppress(objd.StartError):
            with objd.start(memory="64M", spill_directory=[folder, bucket], node_id=1):
                server.was_dialled.wait(60)
        assert server.was_dialled.wait(10)
        server.shutdown()
    return bool(requests)


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(*sys.argv[1:])
os.environ.update(AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="key")

assert not is_trusted()
for name in ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"]:
    bundle = pathlib.Path(name)
    bundle.parent.mkdir(parents=True)
    shutil.copy(sys.argv[1], bundle)
    assert is_trusted(), name
    bundle.unlink()
