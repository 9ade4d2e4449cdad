"""Knows the true links of five servers, and says what the cluster owes its users. It calls nothing."""

import re

SERVERS = ["s1", "s2", "s3", "s4", "s5"]
COORDINATORS = SERVERS[:3]
COORDINATOR_PORT = 7400
NODE_PORT = 7500
WORDS = {"drop": "no answer", "reject": "the connection is refused"}

CALLER = r"(?:coordinator|node) [\w-]+ on (s\d)"
FAILED_CALL = re.compile(rf"((?:{CALLER}(?:, | and )?)+)(?:\d+ more)? cannot call (s\d):(\d+): ([a-z ]+)")
SILENT_SERVER = re.compile(r"does not respond to the leader at (s\d):(\d+): ([a-z ]+)")


class Links:
    def __init__(self):
        # By caller, callee and port, what the firewalls on the way do.
        self.blocked = {}
        self.has_bad_name_servers = False
        # Calls to and from these may fail for a moment.
        self.moved = set()

    def block(self, caller, callee, port, action):
        if caller != callee:
            self.blocked.setdefault((caller, callee, port), set()).add(action)

    def can_call(self, caller, callee, port):
        return (caller, callee, port) not in self.blocked

    def working_coordinators(self):
        """Two of three are a majority."""
        pairs = [(one, other) for one in COORDINATORS for other in COORDINATORS if one != other]
        open_ways = {pair for pair in pairs if self.can_call(*pair, COORDINATOR_PORT)}
        return sorted({one for one, other in open_ways if (other, one) in open_ways})

    def is_heard(self, node):
        return any(self.can_call(node, coordinator, COORDINATOR_PORT) for coordinator in self.working_coordinators())

    def is_reachable(self, node):
        callers = [*COORDINATORS, "desk"]
        return self.is_heard(node) and all(self.can_call(caller, node, NODE_PORT) for caller in callers)

    def is_cut_off(self, node):
        callers = [coordinator for coordinator in COORDINATORS if coordinator != node]
        return not self.is_heard(node) or not any(self.can_call(caller, node, NODE_PORT) for caller in callers)

    def must_be_readable(self, holders):
        return any(map(self.is_reachable, holders))

    def lacks_a_replica(self, holders):
        """Whether a file has fewer than two usable replicas, although a reachable node could fetch one."""
        if sum(not self.is_cut_off(node) for node in holders) >= 2:
            return False
        sources = [node for node in holders if self.is_reachable(node)]
        targets = [node for node in SERVERS if node not in holders and self.is_reachable(node)]
        return any(self.can_call(target, source, NODE_PORT) for source in sources for target in targets)

    def hinders(self):
        """A link from a node matters only to those who use it, unless it is the node's last way to a coordinator."""
        by_coordinator = any(caller in COORDINATORS for caller, _, _ in self.blocked)
        return by_coordinator or not all(map(self.is_heard, SERVERS)) or self.has_bad_name_servers

    def judge(self, status):
        """Returns the true and the false claims in a text."""
        claims = []
        for callers, _, callee, port, failure in FAILED_CALL.findall(status):
            for caller in re.findall(CALLER, callers):
                claims.append((f"{caller} to {callee}:{port}: {failure}", self.fails(caller, callee, port, failure)))
        for callee, port, failure in SILENT_SERVER.findall(status):
            is_true = any(self.fails(caller, callee, port, failure) for caller in COORDINATORS)
            claims.append((f"the leader to {callee}:{port}: {failure}", is_true))
        if re.search(r"the lookup of s\d", status):
            claims.append(("lookups", self.has_bad_name_servers))
        return [text for text, is_true in claims if is_true], [text for text, is_true in claims if not is_true]

    def fails(self, caller, callee, port, failure):
        if self.moved & {caller, callee}:
            return True
        if "lookup" in failure:
            return self.has_bad_name_servers
        return failure.strip() in {WORDS[action] for action in self.blocked.get((caller, callee, int(port)), [])}

    def wrong_advice(self, status):
        """All servers run. That cannot be known only of one that neither calls nor can be called."""
        for node in SERVERS:
            if not self.is_heard(node) and not self.is_reachable_by_all_coordinators(node):
                return []
        if len(self.working_coordinators()) < len(COORDINATORS):
            return re.findall(r"nodes rm|check its disk", status)
        return re.findall(r"Start it|nodes rm|replace it", status)

    def is_reachable_by_all_coordinators(self, node):
        return all(self.can_call(caller, node, NODE_PORT) for caller in COORDINATORS)
