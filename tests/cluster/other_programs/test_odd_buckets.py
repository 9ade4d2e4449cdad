"""A public bucket on a gateway that has no tokens for its listings, no usable ETags, and objects in Glacier."""

import http.server
import re
import threading
import urllib.parse

from servers import eventually
from source_lab import Lab, Source, slide

PAGE_LEN = 2


class Gateway(http.server.BaseHTTPRequestHandler):
    """Follows Amazon's description of ListObjects and GetObject."""

    def log_message(self, *_):
        pass

    def answer(self, status, body, **headers):
        self.send_response(status)
        for name, value in {"Content_Length": len(body), **headers}.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(url.path.removeprefix("/slides").removeprefix("/"))
        if "Authorization" in self.headers:
            self.answer(403, b"<Error><Code>InvalidAccessKeyId</Code></Error>")
        elif not key:
            self.list(dict(urllib.parse.parse_qsl(url.query)))
        elif key not in self.server.objects:
            self.answer(404, b"<Error><Code>NoSuchKey</Code></Error>")
        elif key in self.server.frozen:
            self.answer(403, b"<Error><Code>InvalidObjectState</Code></Error>")
        else:
            content = self.server.objects[key]
            first, last = map(int, re.findall(r"\d+", self.headers["Range"]))
            part = content[first : last + 1]
            self.answer(206, part, ETag='"not the listed one"', Content_Range=f"bytes {first}-{last}/{len(content)}")

    def list(self, query):
        objects = dict(self.server.objects)
        rest = sorted(
            key for key in objects if key.startswith(query.get("prefix", "")) and key > query.get("marker", "")
        )
        text = f"<IsTruncated>{str(len(rest) > PAGE_LEN).lower()}</IsTruncated>"
        for key in rest[:PAGE_LEN]:
            storage_class = "GLACIER" if key in self.server.frozen else "STANDARD"
            text += f"<Contents><Key>{key}</Key><Size>{len(objects[key])}</Size><ETag></ETag>"
            text += "<LastModified>2026-01-01T00:00:00Z</LastModified>"
            text += f"<StorageClass>{storage_class}</StorageClass></Contents>"
        self.answer(200, f"<ListBucketResult>{text}</ListBucketResult>".encode())


def test_content_and_real_reads_decide(tmp_path):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Gateway) as gateway:
        gateway.objects = {f"{seed}.svs": slide(seed) for seed in range(5)}
        gateway.frozen = set()
        threading.Thread(target=gateway.serve_forever, daemon=True).start()
        settings = f'[sources.bucket]\nlocation = "s3://slides"\nendpoint = "http://127.0.0.1:{gateway.server_port}"\n'
        with Lab(tmp_path, settings, nodes=1) as lab:
            source = Source(lab, "bucket")
            first, second, third, *others = source.attach(location="s3://slides")
            assert len(others) == 2
            source.verified()
            for material in first, second:
                lab.annotate(material)
            gateway.objects["moved.svs"] = gateway.objects.pop("0.svs")
            del gateway.objects["1.svs"]
            gateway.objects["other.svs"] = slide(9)
            assert source.scan() == {"new": 1, "moved": 1, "missing": 1}
            assert (source.keys()["moved.svs"], lab.annotations(source.keys()["other.svs"])) == (first, set())

            gateway.frozen.add("2.svs")
            source.scan()
            eventually(lambda: "2.svs: it is in an archival storage class" in str(source.evidence("unknown")))
            assert "Glacier" in lab.region(third).text and "Glacier" in lab.material(third)["source"]["failure"]
            gateway.frozen.clear()
            eventually(lambda: lab.shows_pixels(third, 2) and source.evidence("good"))
        gateway.shutdown()
