"""Seeded histories with real processes. ARRIVAL_SEEDS has other seeds, separated by commas."""

import os
import random

import pytest
from arrival_checker import faults
from scanner_room import ScannerRoom, levels, listed, slide
from servers import eventually
from slide_writing import save
from test_dicom_in import commit, send


class History:
    def __init__(self, room, seed):
        self.room = room
        self.random = random.Random(seed)
        self.s3 = room.s3("scans")
        self.placed = {}
        self.present = {}
        self.series = {way: levels(f"S26-0000{number}_B1") for number, way in enumerate(["put", "watch", "dicom"])}
        self.finest = dict.fromkeys(self.series, 2)
        self.names = {way: [series[0].ContainerIdentifier] for way, series in self.series.items()} | {"s3": []}
        for way in ["put", "watch", "s3"]:
            (room.folder / way / "day").mkdir(parents=True)
            self.scan(way)
        for way in ["put", "watch"]:
            self.write_series(way)

    def day(self, way):
        return next((self.room.folder / way).glob("day*"))

    def write_series(self, way):
        save(self.day(way) / self.names[way][0], *reversed(self.series[way][self.finest[way] :]))

    def scan(self, way):
        name = f"S26-{self.random.randrange(10_000, 100_000)}_A1"
        self.names[way].append(name)
        (self.day(way) / f"{name}.svs").write_bytes(slide(name))

    def rename(self, way):
        self.day(way).rename(f"{self.day(way)}+")

    def complete(self, way):
        self.finest[way] -= 1
        if way != "dicom":
            self.write_series(way)

    def correct(self, way):
        self.check()
        name = self.random.choice(self.names[way])
        self.placed[name] = self.random.choice(["case-1", None])
        self.room.move(self.room.filed(name)["id"], self.placed[name])

    def send(self, way):
        if way == "put":
            self.room.scanner("put", "put", "--space", "scans")
        elif way == "watch":
            self.room.watch("watch", "scans")
        elif way == "s3":
            known = listed(self.s3, "scans")
            for path in sorted(self.day(way).iterdir()):
                if self.random.random() < 0.5 or path.name not in known:
                    self.s3.put_object(Bucket="scans", Key=path.name, Body=path.read_bytes())
        else:
            instances = self.series[way][self.finest[way] :]
            assert not any(send(self.room, *instances))
            assert not any(commit(self.room, *(one.SOPInstanceUID for one in instances)))
        self.present |= dict.fromkeys(self.names[way], True)

    def check(self):
        eventually(lambda: not list(faults(self.room, self.placed, self.present)))


@pytest.mark.parametrize("seed", os.environ.get("ARRIVAL_SEEDS", "1").split(","))
def test_a_history(tmp_path, seed):
    with ScannerRoom(tmp_path) as room:
        room.found().run("schedules", "add", "arrival", "tissue", "--space", "scans")
        history = History(room, seed)
        ways = list(history.names)
        steps = [("lose", None), ("scan", "s3"), ("rename", "put"), ("rename", "watch")]
        steps += [("complete", way) for way in history.series] + [("correct", way) for way in ways]
        history.random.shuffle(steps)
        for step, way in [("begin", None), *steps]:
            print(step, way)
            if step == "lose":
                history.check()
                room.lose_replicas()
            elif way:
                getattr(history, step)(way)
            for sender in [way] if way else ways:
                history.send(sender)
        history.check()
