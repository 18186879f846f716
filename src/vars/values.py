# A part of each script that runs plug-ins: values as JSON that keeps their types. `bridge.rs` is the other side.
import datetime
from collections.abc import Iterable, Mapping
from typing import Any

from ansible import template

# before ansible-core 2.19, text has no mark of trust
trust = getattr(template, "trust_as_template", lambda text: text)


def to_wire(value: Any) -> Any:
    if value is None or isinstance(value, (str, int, float)):
        return value
    if isinstance(value, (bytes, bytearray)):
        return value.decode("utf-8", "surrogateescape")
    if isinstance(value, datetime.date):
        return {"__quorate_date": value.isoformat()}
    if isinstance(value, Mapping):
        if all(isinstance(key, str) for key in value):
            return {key: to_wire(item) for key, item in value.items()}
        return {"__quorate_pairs": to_wire(value.items())}
    return [to_wire(item) for item in value] if isinstance(value, Iterable) else str(value)


def from_wire(entries: dict[str, Any]) -> Any:
    """The `object_hook` for a line of the controller."""
    if "__quorate_trusted" in entries:
        return trust(entries["__quorate_trusted"])
    if "__quorate_date" in entries:
        text = entries["__quorate_date"]
        return (datetime.datetime if ":" in text else datetime.date).fromisoformat(text)
    return dict(entries.get("__quorate_pairs", entries))
