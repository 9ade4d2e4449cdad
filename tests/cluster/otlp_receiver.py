"""An OTLP/HTTP receiver on loopback. Prints its port, then each span as a line of JSON.

Requests are decoded with OpenTelemetry's own message definitions, which reject unknown fields and wrong types.
"""

import base64
import json
from http.server import BaseHTTPRequestHandler, HTTPServer

from google.protobuf.json_format import ParseDict
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest


def decode_ids(fields):
    """OTLP writes ids in hexadecimal, where Protobuf's JSON mapping expects Base64."""
    for name in fields.keys() & {"traceId", "spanId", "parentSpanId"}:
        fields[name] = base64.b64encode(bytes.fromhex(fields[name])).decode()
    return fields


def attributes(message):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in message.attributes}


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        assert (self.path, self.headers["Content-Type"]) == ("/v1/traces", "application/json")
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        request = ParseDict(json.loads(body, object_hook=decode_ids), ExportTraceServiceRequest())
        for server in request.resource_spans:
            for span in (span for scope in server.scope_spans for span in scope.spans):
                line = {
                    "trace": span.trace_id.hex(),
                    "id": span.span_id.hex(),
                    "parent": span.parent_span_id.hex(),
                    "name": span.name,
                    "server": attributes(server.resource)["service.instance.id"],
                    "attributes": attributes(span),
                    "duration_ns": span.end_time_unix_nano - span.start_time_unix_nano,
                    "request": body,
                }
                print(json.dumps(line), flush=True)
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def log_request(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Receiver)
print(server.server_port, flush=True)
server.serve_forever()
