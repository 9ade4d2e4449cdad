"""Times `embed`, the bare model on patches in memory, and the same job with OpenSlide and a DataLoader.

    patch_features.py MATERIAL SLIDE

MATERIAL is the id of the file SLIDE in the cluster of MICROTOME_SERVER, which runs on the same cores and has `embed` with its
default model. The peer is given the coordinates, and takes the best batch size and number of workers of a short trial.

Needs `microtome` in PATH, the pipeline's environment.yml and variables, openslide-python and openslide-bin.
"""

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from typing import Any

import h5py
import numpy as np
import openslide
import torch
from PIL import Image
from torchvision import transforms
from transformers import AutoModel

TRIAL_PATCHES = 64
BARE_PATCHES = 512
TO_TENSOR = transforms.Compose([transforms.ToTensor(), transforms.Normalize([0.485, 0.456, 0.406], [0.229, 0.224, 0.225])])
MODEL = AutoModel.from_pretrained("facebook/dinov2-small").eval()


class Patches(torch.utils.data.Dataset[torch.Tensor]):
    def __init__(self, slide: str, features: str, count: int | None = None) -> None:
        with h5py.File(features) as file:
            self.slide, self.corners, self.side = openslide.OpenSlide(slide), file["coords"][:count].tolist(), int(file["coords"].attrs["patch_size_level0"])

    def __len__(self) -> int:
        return len(self.corners)

    def __getitem__(self, nth: int) -> Any:
        patch = self.slide.read_region(self.corners[nth], 0, (self.side, self.side))
        return TO_TENSOR(patch.convert("RGB").resize((224, 224), Image.Resampling.BOX))


def encode(batches: Iterable[torch.Tensor]) -> Any:
    with torch.inference_mode():
        return torch.cat([MODEL(batch).pooler_output.clone() for batch in batches]).numpy()


def timed(work: Callable[[], Any]) -> tuple[float, Any]:
    start = time.perf_counter()
    result = work()
    return time.perf_counter() - start, result


def compare(material: str, slide: str, path: str) -> None:
    ours, run = timed(lambda: json.loads(subprocess.check_output(["microtome", "run", "embed", material, "--follow", "--json", "--parts=1"])))
    subprocess.run(["microtome", "get", run["outputs"][0]["material"], "-o", path], check=True)
    in_memory = next(iter(torch.utils.data.DataLoader(Patches(slide, path), BARE_PATCHES)))
    batch = min([32, 16, 8, 4], key=lambda size: timed(lambda: encode(in_memory[:TRIAL_PATCHES].split(size)))[0])
    workers = min([0, 1, 2], key=lambda count: timed(lambda: encode(torch.utils.data.DataLoader(Patches(slide, path, TRIAL_PATCHES), batch, num_workers=count)))[0])
    bare = len(in_memory) / timed(lambda: encode(in_memory.split(batch)))[0]
    theirs, _ = timed(lambda: subprocess.run([sys.executable, __file__, "--peer", slide, path, str(batch), str(workers)], check=True))
    with h5py.File(path) as file:
        found, expected = file["features"][:], np.load(f"{path}.npy")
    rate, cosine = len(found) / ours, torch.cosine_similarity(torch.tensor(found), torch.tensor(expected)).min()
    print(f"{len(found)} patches at {rate:.2f}/s: {rate / bare:.3f} × the bare model, {theirs / ours:.3f} × the DataLoader ({batch=}, {workers=})")
    print(f"largest difference {np.abs(found - expected).max():.2g}, least cosine {cosine:.5f}")


if __name__ == "__main__":
    if sys.argv[1] == "--peer":
        np.save(f"{sys.argv[3]}.npy", encode(torch.utils.data.DataLoader(Patches(sys.argv[2], sys.argv[3]), int(sys.argv[4]), num_workers=int(sys.argv[5]))))
    else:
        with tempfile.TemporaryDirectory() as folder:
            compare(sys.argv[1], sys.argv[2], f"{folder}/features.h5")
