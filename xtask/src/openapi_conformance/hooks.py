"""schemathesis hooks: stricter errors, a serializer for tus bodies, and integer normalisation."""

import schemathesis


@schemathesis.hook
def before_load_schema(ctx, raw_schema):
    """The description lets clients expect any problem. The server must give only those that an operation lists."""
    for operations in raw_schema["paths"].values():
        for operation in operations.values():
            del operation["responses"]["4XX"]
            del operation["responses"]["5XX"]
    # The schema describes the whole stream, but schemathesis would apply it to each event.
    del raw_schema["paths"]["/v1/events"]["get"]["responses"]["200"]["content"]["text/event-stream"]["schema"]
    for response in raw_schema["components"]["responses"].values():
        if "x-codes" in response and "content" in response:
            content = response["content"]["application/problem+json"]
            content["schema"] = {"allOf": [content["schema"], {"properties": {"code": {"enum": response["x-codes"]}}}]}


@schemathesis.serializer("application/offset+octet-stream")
def plain_bytes(ctx, value):
    return value if isinstance(value, bytes) else b"bytes"


@schemathesis.hook
def before_call(ctx, case, kwargs):
    """Sends 12.0 as 12. JSON Schema treats them as equal, but the API does not (docs/reference/limits.md)."""
    case.body = with_digits(case.body)


def with_digits(value):
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if isinstance(value, dict):
        return {name: with_digits(item) for name, item in value.items()}
    if isinstance(value, list):
        return [with_digits(item) for item in value]
    return value
