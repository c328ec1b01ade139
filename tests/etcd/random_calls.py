"""Seeded random calls of etcd's KV, Lease and Watch services, valid and invalid."""

import random

# Use at most 12 keys. With more, etcd's sort does not keep equal items in key order.
KEYS = [b"\0", b"a", b"a\0", b"a/1", b"a/2", b"ab", b"b", b"b/1", b"c", b"\xff", b"\xff\xff"]
BOUNDS = KEYS + [b"a/", b"a0", b"z"]
VALUES = [b"", b"1", b"2", b"10", b"\0\xff", b"large" * 1000]
LEASES = [1000001, 2**63 - 1, -5]
FUTURE = 10**12
OPERANDS = dict(VERSION="version", CREATE="create_revision", MOD="mod_revision", VALUE="value", LEASE="lease")


class Revision(int):
    """A revision of etcd, which must be mapped for raftkv."""


class ReadRevision(Revision):
    """One of etcd's revisions, used in a read. raftkv's revisions have gaps, so raftkv gets a number from the
    gap after the matching revision."""


class RandomCalls(random.Random):
    latest = 1  # etcd's revision

    def chance(self, percent):
        return self.randrange(100) < percent

    def flags(self, percent, *names):
        return {name: True for name in names if self.chance(percent)}

    def key(self):
        return b"" if self.chance(1) else self.choice(KEYS)

    def keys(self, percent_ranges=60):
        if not self.chance(percent_ranges):
            return dict(key=self.key())
        start, end = sorted(self.choices(BOUNDS, k=2), reverse=self.chance(10))
        return dict(key=start, range_end=b"\0" if self.chance(25) else end)

    def revision(self, kind=Revision):
        if self.chance(12):
            return self.choice([0, -1, FUTURE])
        return kind(max(1, self.latest - int(self.expovariate(1 / 8))))

    def lease(self):
        return 0 if self.chance(10) else self.choice(LEASES)

    def range(self):
        fields = self.keys(75) | self.flags(15, "serializable", "keys_only", "count_only")
        if self.chance(40):
            fields["limit"] = self.choice([1, 1, 2, 5, -1, 2**40])
        if self.chance(25):
            fields["revision"] = self.revision(ReadRevision)
        if self.chance(50):
            fields["sort_target"] = self.randrange(5)
            # With a limit and no order, etcd sorts only the first keys.
            fields["sort_order"] = self.randrange("limit" in fields, 3)
        for name in ("min_mod", "max_mod", "min_create", "max_create"):
            if self.chance(10):
                fields[f"{name}_revision"] = self.revision()
        return fields

    def put(self):
        fields = dict(key=self.key()) | self.flags(40, "prev_kv")
        fields |= self.flags(8, "ignore_value", "ignore_lease")
        if "ignore_value" not in fields or self.chance(15):
            fields["value"] = self.choice(VALUES)
        if self.chance(20):
            fields["lease"] = self.lease()
        return fields

    def single_put(self):
        fields = self.put()
        if "ignore_value" in fields:
            fields.pop("lease", None)  # if key and lease are both missing, etcd reports the lease
        return fields

    def delete(self):
        return self.keys(25) | self.flags(50, "prev_kv")

    def compare(self):
        target = self.choice(list(OPERANDS))
        fields = self.keys(25) | dict(target=target, result=self.randrange(4))
        kind = self.choice(list(OPERANDS)) if self.chance(5) else target
        operands = dict(VERSION=self.randrange(-1, 4), VALUE=self.choice(VALUES), LEASE=self.lease())
        if self.chance(95):
            fields[OPERANDS[kind]] = operands.get(kind, self.revision())
        return fields

    def operation(self):
        if self.chance(1):
            return {}
        if self.chance(45):
            fields = self.range()
            if fields.get("revision") == -1:
                del fields["revision"]  # in a Txn, etcd reports -1 as compacted after the first Compact
            return dict(request_range=fields)
        if self.chance(70):
            return dict(request_put=self.put())
        fields = self.delete()
        if fields.get("range_end", b"") <= fields["key"]:
            fields.pop("range_end", None)  # etcd's check for duplicate keys overlooks open ranges
        return dict(request_delete_range=fields)

    def branch(self, depth):
        if self.chance(1):
            return [dict(request_range=dict(key=b"a"))] * self.choice([126, 128, 129])
        operations = [self.operation() for _ in range(self.randrange(4))]
        # At most one nested Txn, because etcd's check for duplicate keys overlooks later siblings.
        if depth < 3 and self.chance(20):
            operations.insert(self.randint(0, len(operations)), dict(request_txn=self.txn(depth + 1)))
        return operations

    def txn(self, depth=1):
        compares = [self.compare() for _ in range(self.choice([0, 1, 1, 1, 2]))]
        return dict(compare=compares, success=self.branch(depth), failure=self.branch(depth))

    def watch(self):
        fields = self.keys() | self.flags(40, "prev_kv", "fragment")
        fields["filters"] = [name for name in ("NOPUT", "NODELETE") if self.chance(20)]
        if self.chance(50):
            fields["start_revision"] = max(self.revision(), 0)
        if self.chance(30):
            fields["watch_id"] = self.choice([1, 2, 7, 2**62])
        return fields

    def grant(self):
        return dict(ID=self.choice(LEASES), TTL=self.choice([3600, 7200, 9 * 10**9 + 1, 2**63 - 1, 10**8]))

    def call(self):
        table = [
            (25, "Range", self.range),
            (25, "Put", self.single_put),
            (5, "DeleteRange", self.delete),
            (30, "Txn", self.txn),
            (1, "Compact", lambda: dict(revision=self.revision() or -1) | self.flags(50, "physical")),
            (5, "Watch", self.watch),
            (4, "LeaseGrant", self.grant),
            (1, "LeaseRevoke", lambda: dict(ID=self.lease())),
            (1, "LeaseKeepAlive", lambda: dict(ID=self.lease())),
            (2, "LeaseTimeToLive", lambda: dict(ID=self.lease()) | self.flags(70, "keys")),
            (1, "LeaseLeases", dict),
        ]
        _, name, make = self.choices(table, [row[0] for row in table])[0]
        return name, make()
