"""The API's objects. Each has its main fields as attributes, and the server's whole document as `json`."""

import re
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any


def parse_time(text: str) -> datetime:
    # Python 3.10 accepts neither "Z" nor fractions of other lengths than 3 and 6.
    text = re.sub(r"\.(\d+)", lambda match: f".{match[1][:6]:0<6}", text)
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


@dataclass(frozen=True)
class Material:
    """A stored file. `size` is in bytes, and `blake3` is None until it is uploaded or hashed."""

    id: str
    name: str
    size: int
    media_type: str = field(repr=False)
    state: str
    blake3: str | None = field(repr=False)
    space: str | None = field(repr=False)
    key: str | None = field(repr=False)
    case: str | None = field(repr=False)
    metadata: dict[str, str] = field(repr=False, hash=False)
    created_at: datetime = field(repr=False)
    json: dict[str, Any] = field(repr=False, compare=False)

    @classmethod
    def from_json(cls, json: dict[str, Any]) -> "Material":
        return cls(
            id=json["id"],
            name=json["name"],
            size=json["size"],
            media_type=json["media_type"],
            state=json["state"],
            blake3=json.get("blake3"),
            space=json.get("space"),
            key=json.get("key"),
            case=json.get("case"),
            metadata=json.get("metadata", {}),
            created_at=parse_time(json["created_at"]),
            json=json,
        )

    @property
    def nodes(self) -> list[str]:
        """The URLs of the running nodes that have a verified replica."""
        return [each["url"] for each in self.json["replicas"] if each["live"] and each["state"] == "verified"]


@dataclass(frozen=True)
class SpaceFile:
    """A key in a space. `id` is that of its current material."""

    key: str
    id: str
    size: int
    json: dict[str, Any] = field(repr=False, compare=False)

    @classmethod
    def from_json(cls, json: dict[str, Any]) -> "SpaceFile":
        return cls(key=json["key"], id=json["material"], size=json["size"], json=json)


@dataclass(frozen=True)
class Ticket:
    """One right to one material. Its holder sends `token` like any other."""

    token: str = field(repr=False)
    id: str
    scope: tuple[str, ...]
    user: str | None
    expires_at: datetime
    json: dict[str, Any] = field(repr=False, compare=False)

    @classmethod
    def from_json(cls, json: dict[str, Any]) -> "Ticket":
        return cls(
            token=json["token"],
            id=json["id"],
            scope=tuple(json["scope"]),
            user=json.get("user"),
            expires_at=parse_time(json["expires_at"]),
            json=json,
        )


@dataclass(frozen=True)
class Run:
    """A run of a pipeline. `progress` is from 0 to 1, and `outputs` maps the pipeline's names to materials' ids."""

    id: str
    pipeline: str
    state: str
    progress: float
    inputs: list[str] = field(repr=False, hash=False)
    outputs: dict[str, str] = field(repr=False, hash=False)
    result: Any = field(repr=False, hash=False)
    reason: str | None = field(repr=False)
    json: dict[str, Any] = field(repr=False, compare=False)

    @classmethod
    def from_json(cls, json: dict[str, Any]) -> "Run":
        return cls(
            id=json["id"],
            pipeline=json["pipeline"],
            state=json["state"],
            progress=json["progress"]["value"],
            inputs=json["inputs"],
            outputs={output["name"]: output["material"] for output in json["outputs"]},
            result=json.get("result"),
            reason=json.get("reason"),
            json=json,
        )

    @property
    def has_ended(self) -> bool:
        return self.state in ("done", "error", "canceled")


@dataclass(frozen=True)
class Share:
    """A share. `url` is its link, which contains the token and is known only when the share is created."""

    id: str
    target: dict[str, str] = field(hash=False)
    label: str | None
    expires_at: datetime = field(repr=False)
    used_at: datetime | None = field(repr=False)
    url: str | None = field(repr=False, compare=False)
    json: dict[str, Any] = field(repr=False, compare=False)

    @classmethod
    def from_json(cls, json: dict[str, Any], url: str | None = None) -> "Share":
        return cls(
            id=json["id"],
            target=json["target"],
            label=json.get("label"),
            expires_at=parse_time(json["expires_at"]),
            used_at=parse_time(json["used_at"]) if json.get("used_at") else None,
            url=url,
            json=json,
        )


MaterialRef = str | Material | SpaceFile


def id_of(item: str | Material | SpaceFile | Run | Share) -> str:
    return item if isinstance(item, str) else item.id
