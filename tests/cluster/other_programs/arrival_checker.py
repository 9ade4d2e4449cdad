"""What must hold after any history of arrivals. It uses only routes that every release has."""


def faults(room, placed, present):
    """`placed` has the case that a person has last chosen for a slide. `present` says for each slide whether its
    sender has heard of success since the last loss."""
    runs = room.get("runs?limit=1000")["items"]
    for name, was_called_present in present.items():
        found = room.named(name)
        if len(found) != 1:
            yield f"{name} exists {len(found)} times"
            continue
        [slide] = found
        if name in placed and slide.get("case") != placed[name]:
            yield f"{name} is not where a person has put it"
        if name not in placed and "case" not in slide:
            yield f"{name} is not filed"
        states = [run["state"] for run in runs if slide["id"] in run["inputs"]]
        if states != ["done"]:
            yield f"{name} has the runs {states}"
        if was_called_present and len(room.content(slide["id"])) != slide["size"]:
            yield f"{name} was called present, and cannot be read"
