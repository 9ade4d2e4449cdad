"""Writes DICOM slides with pydicom and imagecodecs."""

import imagecodecs
import numpy as np
from pydicom import Dataset, encaps, uid
from pydicom.dataset import FileMetaDataset

SYNTAX = "1.2.840.10008.1.2"
TILE = 32


def picture(width, height, seed=0):
    """Smooth colours that differ from place to place."""
    y, x = np.mgrid[:height, :width]
    waves = [np.sin(x / 17 + seed), np.cos(y / 13 + seed), np.sin((x + y) / 23)]
    return (np.dstack(waves) * 70 + [170, 110, 150]).astype(np.uint8)


def item(**attributes):
    dataset = Dataset()
    dataset.update({name: value for name, value in attributes.items() if value is not None})
    return dataset


def padded(pixels, tile=TILE):
    return np.pad(pixels, [(0, -side % tile) for side in pixels.shape[:2]] + [(0, 0)] * (pixels.ndim - 2), "edge")


def tiles(pixels, tile=TILE):
    return [pixels[y : y + tile, x : x + tile].copy() for y in range(0, len(pixels), tile) for x in range(0, pixels.shape[1], tile)]


def instance(pixels, mpp=0.5, origin=(20, 40), syntax=".1", encode=np.ndarray.tobytes, frames=None, tile=TILE, kind="VOLUME", **more):
    frames = [encode(frame) for frame in (tiles(padded(pixels, tile), tile) if frames is None else frames)]
    bits, is_color = 8 * pixels.itemsize, pixels.ndim == 3
    attributes = dict(
        SOPClassUID=uid.VLWholeSlideMicroscopyImageStorage, SOPInstanceUID=uid.generate_uid(), Modality="SM",
        StudyInstanceUID="1.2.3", SeriesInstanceUID="1.2.3.4", ImageType=["ORIGINAL", "PRIMARY", kind, "NONE"],
        Rows=tile, Columns=tile, TotalPixelMatrixRows=len(pixels), TotalPixelMatrixColumns=pixels.shape[1],
        NumberOfFrames=len(frames), SamplesPerPixel=3 if is_color else 1, BitsAllocated=bits, BitsStored=bits,
        PhotometricInterpretation="RGB" if is_color else "MONOCHROME2", ImageOrientationSlide=[0, -1, 0, -1, 0, 0],
        TotalPixelMatrixOriginSequence=[item(XOffsetInSlideCoordinateSystem=origin[0], YOffsetInSlideCoordinateSystem=origin[1])],
        SharedFunctionalGroupsSequence=mpp and [item(PixelMeasuresSequence=[item(PixelSpacing=[f"{mpp / 1000:.8f}"] * 2)])],
        PixelData=b"".join(frames) if syntax in ("", ".1") else encaps.encapsulate(frames),
    )
    dataset = item(**attributes | more)
    dataset.file_meta = FileMetaDataset()
    dataset.file_meta.TransferSyntaxUID = SYNTAX + syntax
    return dataset


def jpeg(pixels):
    return imagecodecs.jpeg8_encode(pixels, level=95)


def save(folder, *instances):
    folder.mkdir(parents=True, exist_ok=True)
    for number, dataset in enumerate(instances):
        meta = dataset.file_meta
        meta.MediaStorageSOPClassUID, meta.MediaStorageSOPInstanceUID = dataset.SOPClassUID, dataset.SOPInstanceUID
        meta.FileMetaInformationGroupLength, meta.FileMetaInformationVersion, dataset.preamble = 0, b"\0\1", bytes(128)
        # Forced, because pydicom does not know the syntaxes of JPEG XL.
        dataset["PixelData"].is_undefined_length = ".4." in meta.TransferSyntaxUID
        dataset["PixelData"].VR = "OB"
        dataset.save_as(folder / f"{number}.dcm", implicit_vr=meta.TransferSyntaxUID == SYNTAX, little_endian=True, force_encoding=True)
    return folder
