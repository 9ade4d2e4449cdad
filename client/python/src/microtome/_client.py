"""`Client`: materials, runs and shares."""

import io
import os
import time
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import timedelta
from pathlib import Path
from typing import Any, Literal

from . import _annotations, _download, _links, _saved_clusters, _upload
from ._addresses import segment, server_list
from ._annotations import ImportReport, Origin
from ._credentials import FixedToken, SavedLogin, default_credentials
from ._errors import RunFailedError
from ._files import distinct_names, safe_name
from ._records import Material, MaterialRef, Run, Share, SpaceFile, Ticket, id_of
from ._retries import growing_delays
from ._selection import CORRECTED_PIXEL_SIZE, Selection, set_attributes, whole_names
from ._slide import Slide
from ._slide_address import SlideAddress, write_pointer
from ._transport import DEFAULT_TIMEOUT_S, Request, Transport, default_ca
from ._upload import Progress


class Client:
    """A connection to a cluster. Threads can share it, and it can be pickled and used after a fork.

    The defaults are those of the command line: MICROTOME_SERVER, MICROTOME_CA, and MICROTOME_TOKEN or else the login
    that 'microtome login' has saved. If a server fails, requests go to the next one in `servers`. They are repeated
    for `timeout` seconds.
    """

    def __init__(
        self,
        servers: str | Iterable[str] | None = None,
        *,
        token: str | None = None,
        ca: str | os.PathLike[str] | None = None,
        timeout: float = DEFAULT_TIMEOUT_S,
    ) -> None:
        urls = server_list(servers)
        credentials = default_credentials(urls) if token is None else FixedToken(token)
        self._transport = Transport(urls, credentials, os.path.abspath(ca) if ca else default_ca(), timeout)

    def __repr__(self) -> str:
        return f"Client({','.join(self._transport.servers)!r})"

    def login(self, name: str, password: str) -> None:
        """Logs in, and saves the login where the command line and other processes find it."""
        login = SavedLogin(self._transport.servers)
        login.save(self._transport.anonymous().post("/v1/login", {"name": name, "password": password}))
        self._transport.credentials = login
        if self._transport.ca:
            _saved_clusters.save_authority(self._transport.servers[0], self._transport.ca)

    def material(self, material: MaterialRef) -> Material:
        """Returns the current state of a material."""
        return Material.from_json(self._transport.get(_material_path(material)))

    def materials(self, *, space: str | None = None, where: Mapping[str, str] | None = None) -> Iterator[Material]:
        """Yields the materials that the caller may read, the newest first. `where` is metadata that they must have."""
        pairs = _texts(where).items()
        items = self._transport.items("/v1/materials", space=space, where=[f"{key}={value}" for key, value in pairs])
        return map(Material.from_json, items)

    def select(self, filter: str | None = None, *, space: str | None = None, prefix: str | None = None) -> Selection:
        """Returns the files that meet conditions such as "diagnosis in (ILC, IDC) and age >= 50"."""
        if not isinstance(filter, str | None):
            raise TypeError('select takes conditions as one text, such as "name in (a.svs, b.svs)"')
        selection = Selection(self._transport, {"filter": filter, "space": space, "prefix": prefix})
        # A wrong filter fails where it is written.
        len(selection)
        return selection

    def set_attributes(self, material: MaterialRef, values: Mapping[str, object]) -> None:
        """Changes these entries of a material's metadata. None removes one."""
        set_attributes(self._transport, [id_of(material)], values)

    def set_pixel_size(self, material: MaterialRef, microns: float | None) -> None:
        """Corrects a slide's pixel size. None returns to the file's own. An open `Slide` keeps the size that it has."""
        self.set_attributes(material, {CORRECTED_PIXEL_SIZE: microns})

    def files(self, space: str, prefix: str | None = None) -> Iterator[SpaceFile]:
        """Yields the files of a space in the order of their keys. `prefix` is a folder, or a whole key."""
        items = self._transport.items(f"/v1/spaces/{segment(space)}/files", prefix=prefix, **whole_names(prefix))
        return map(SpaceFile.from_json, items)

    def search(
        self,
        words: str = "",
        *,
        kind: Literal["slide", "output", "other"] | None = None,
        case: str | None = None,
        sort: Literal["newest", "oldest", "name", "case", "sender"] | None = None,
    ) -> Iterator[Material]:
        """Yields the materials that have all `words` in their name, barcode, case's name or uploader's name."""
        for item in self._transport.items("/v1/search/materials", q=words or None, kind=kind, case=case, sort=sort):
            yield Material.from_json(item["material"])

    def upload(
        self,
        path: str | os.PathLike[str],
        *,
        name: str | None = None,
        space: str | None = None,
        key: str | None = None,
        case: str | None = None,
        metadata: Mapping[str, str] | None = None,
        media_type: str | None = None,
        population: int | None = None,
        expires_in: timedelta | None = None,
        progress: Progress | None = None,
    ) -> Material:
        """Uploads a file, and returns once it is durable on a node. After an interruption, the same call resumes.

        `progress` is called with the bytes sent and the file's size. If the token only allows uploads, the result is
        the material as it was before the first byte.
        """
        if Path(path).is_dir():
            raise IsADirectoryError(f"{path} is a folder: upload each of its files, or run 'microtome put {path}'")
        fields = {
            "name": name or Path(path).name,
            "space": space,
            "key": key,
            "case": case,
            "metadata": _texts(metadata) or None,
            "media_type": media_type,
            "population": None if population is None else int(population),
            "expires_in_s": None if expires_in is None else round(expires_in.total_seconds()),
        }
        return _upload.upload(self._transport, Path(path), fields, progress)

    def download(
        self,
        material: MaterialRef,
        to: str | os.PathLike[str] = ".",
        *,
        overwrite: bool = False,
        progress: Progress | None = None,
    ) -> Path:
        """Downloads to the file `to`, or into it if it is a folder. After an interruption, the same call resumes.

        An existing file with other content raises `FileExistsError`, unless `overwrite` is set.
        """
        found = self.material(material)
        path = Path(to, safe_name(found.name)) if os.path.isdir(to) else Path(to)
        _download.download(self._transport, found, path, overwrite, progress)
        return path

    def read(self, material: MaterialRef) -> bytes:
        """Returns the content of a material that fits in memory, such as an output of a run."""
        content = io.BytesIO()
        _download.copy_to(self._transport, self.material(material), content, None)
        return content.getvalue()

    def delete(self, material: MaterialRef, *, for_good: bool = False) -> None:
        """Deletes a material. The trash keeps it for a while, unless `for_good` is set."""
        query = "?for_good=true" if for_good else ""
        self._transport.send(Request("DELETE", _material_path(material) + query))

    def slide(self, material: MaterialRef, *, decode: Literal["client", "node"] = "client") -> Slide:
        """Opens a material as a `Slide`."""
        return Slide(id_of(material), client=self, decode=decode)

    def write_pointers(self, materials: Iterable[Material], folder: str | os.PathLike[str]) -> list[Path]:
        """Writes a pointer file for each slide, for libraries that only open existing paths. See `install`.

        The files contain no token. All end in `.svs`, because libraries choose OpenSlide by that extension.
        """
        named = [(f"{os.path.splitext(material.name)[0]}.svs", material.id) for material in materials]
        paths = [Path(folder, name) for name in distinct_names(named)]
        for path, (_, material) in zip(paths, named, strict=True):
            write_pointer(path, SlideAddress(tuple(self._transport.servers), material))
        return paths

    def import_annotations(
        self,
        material: MaterialRef,
        source: object,
        *,
        origin: Origin | None = None,
        replace: bool = False,
        dry_run: bool = False,
        progress: Callable[[float], object] | None = None,
    ) -> ImportReport:
        """Adds the annotations of a file, of its content, of GeoJSON objects, or of those of shapely and geopandas.

        QuPath counts from the slide's `"bounds"`. `progress` is called with the part that is done.
        """
        options = {"origin": origin, "replace": "true" if replace else None, "dry_run": "true" if dry_run else None}
        path = f"{_material_path(material)}/annotations/import"
        return _annotations.import_from(self._transport, path, source, options, progress)

    def export_annotations(self, material: MaterialRef, *, origin: Origin | None = None) -> dict[str, Any]:
        """Returns a slide's annotations as a GeoJSON collection."""
        return _annotations.export(self._transport, f"{_material_path(material)}/annotations/export", origin)

    def start_run(
        self,
        pipeline: str,
        *inputs: MaterialRef,
        parameters: Mapping[str, Any] | None = None,
        name: str | None = None,
    ) -> Run:
        """Submits a run of a built-in analysis or an installed pipeline."""
        fields = {
            "pipeline": pipeline,
            "inputs": [id_of(material) for material in inputs],
            "parameters": {} if parameters is None else dict(parameters),
            "name": name,
        }
        return Run.from_json(self._transport.post("/v1/runs", fields))

    def run(self, run: str | Run) -> Run:
        """Returns the current state of a run."""
        return Run.from_json(self._transport.get(_run_path(run)))

    def runs(self) -> Iterator[Run]:
        """Yields the runs that the caller may see."""
        return map(Run.from_json, self._transport.items("/v1/runs"))

    def wait(
        self, run: str | Run, *, timeout: float | None = None, progress: Callable[[Run], object] | None = None
    ) -> Run:
        """Returns the run once it is done. Raises `RunFailedError`, or `TimeoutError` after `timeout` seconds."""
        start = time.monotonic()
        delays = growing_delays()
        while True:
            run = self.run(run)
            if progress:
                progress(run)
            if run.state == "done":
                return run
            if run.has_ended:
                outcome = "was cancelled" if run.state == "canceled" else f"failed: {run.reason}"
                raise RunFailedError(f"The run {run.id} of {run.pipeline} {outcome}. `Client.log` returns its output.")
            if timeout is not None and time.monotonic() - start >= timeout:
                raise TimeoutError(
                    f"The run {run.id} is still {run.state} after {timeout} s. Wait again, or cancel it."
                )
            time.sleep(next(delays))

    def cancel(self, run: str | Run) -> Run:
        """Cancels a run."""
        return Run.from_json(self._transport.post(f"{_run_path(run)}/cancel", {}))

    def log(self, run: str | Run, stream: Literal["stdout", "stderr"] = "stdout") -> str:
        """Returns what the run's program has written so far."""
        path = f"{_run_path(run)}/logs/{segment(stream)}"
        return self._transport.send(Request("GET", path)).body.decode(errors="replace")

    def download_results(
        self, run: str | Run, folder: str | os.PathLike[str], *, overwrite: bool = False
    ) -> dict[str, Path]:
        """Waits for a run, and downloads its outputs. Returns their paths by the pipeline's names for them."""
        outputs = {name: self.material(material) for name, material in self.wait(run).outputs.items()}
        names = distinct_names((material.name, material.id) for material in outputs.values())
        paths = {output: Path(folder, name) for output, name in zip(outputs, names, strict=True)}
        os.makedirs(folder, exist_ok=True)
        for output, material in outputs.items():
            _download.download(self._transport, material, paths[output], overwrite, None)
        return paths

    def share(
        self,
        material: MaterialRef | None = None,
        *,
        space: str | None = None,
        case: str | None = None,
        expires_in: timedelta,
        label: str | None = None,
        hide: _links.Hidden = "identifiers",
        pictures: Iterable[MaterialRef] = (),
        annotations: bool = False,
    ) -> Share:
        """Creates a link to a material, a space or a case. The link is the result's `url`.

        A link that hides something has only slides and the plain `pictures` that you name. If it leaves out files,
        there is a warning. `preview_share` names them beforehand.
        """
        fields = _links.fields(material, space, case, hide, pictures)
        fields["expires_in_s"] = round(expires_in.total_seconds())
        fields["label"] = label
        fields["annotations"] = annotations or None
        created = self._transport.post("/v1/shares", fields)
        if left_out := _links.left_out_text(created.get("contents")):
            warnings.warn(left_out, stacklevel=2)
        return Share.from_json(created, self._transport.preferred_server + created.pop("path"))

    def preview_share(
        self,
        material: MaterialRef | None = None,
        *,
        space: str | None = None,
        case: str | None = None,
        hide: _links.Hidden = "identifiers",
        pictures: Iterable[MaterialRef] = (),
    ) -> dict[str, Any]:
        """Returns what such a link would have: the numbers `files` and `left_out`, and the list `left_out_files`."""
        return self._transport.post("/v1/link/preview", _links.fields(material, space, case, hide, pictures))

    def ticket(
        self,
        material: MaterialRef,
        *,
        scope: Iterable[Literal["pixels", "label", "original", "results"]],
        user: str | None = None,
        expires_in: timedelta = timedelta(minutes=5),
    ) -> Ticket:
        """Makes a token that gives `scope` of one material, for at most 15 minutes.

        `user` is whom it is for. The audit log shows that name beside yours.
        """
        rights = [scope] if isinstance(scope, str) else list(scope)
        fields = {"scope": rights, "user": user, "expires_in_s": round(expires_in.total_seconds())}
        return Ticket.from_json(self._transport.post(f"{_material_path(material)}/tokens", fields))

    def shares(self) -> Iterator[Share]:
        """Yields the shares that the caller may revoke, without their links."""
        yield from map(Share.from_json, self._transport.items("/v1/shares"))

    def unshare(self, share: str | Share) -> None:
        """Revokes a share."""
        self._transport.send(Request("DELETE", f"/v1/shares/{segment(id_of(share))}"))


def _texts(metadata: Mapping[str, object] | None) -> dict[str, str]:
    """Also takes the row of a table, with its numbers."""
    return {} if metadata is None else {str(key): str(value) for key, value in metadata.items()}


def _material_path(material: MaterialRef) -> str:
    return f"/v1/materials/{segment(id_of(material))}"


def _run_path(run: str | Run) -> str:
    return f"/v1/runs/{segment(id_of(run))}"
