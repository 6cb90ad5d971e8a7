"""A deferred field is computed once, only when it is read, and otherwise behaves like any other field."""

import copy
import pickle
from dataclasses import FrozenInstanceError, asdict, replace

import pytest

from dgorl import PeerEstimate, Status
from dgorl.runtime.deferred import cached, changed, defer

PLAIN = PeerEstimate(None, None, Status.ISOLATED, 0.0, 1.0, "why", "how")


def deferred(calls):
    peer = PeerEstimate(None, None, Status.ISOLATED, 0.0, 1.0, resolve_by="how")
    return defer(peer, reason=lambda: calls.append(1) or "why")


def test_a_field_is_computed_at_its_first_reading_only():
    peer = deferred(calls := [])
    assert (peer.status, peer.resolve_by, calls) == (Status.ISOLATED, "how", [])
    assert (peer.reason, peer.reason, calls) == ("why", "why", [1])


@pytest.mark.parametrize(
    "view",
    [vars, asdict, repr, replace, copy.copy, copy.deepcopy, lambda each: pickle.loads(pickle.dumps(each))],
)
def test_every_view_of_an_instance_includes_the_field(view):
    assert view(deferred([])) == view(PLAIN)


def test_a_changed_copy_keeps_the_field_deferred_unless_it_replaces_it():
    peer = deferred(calls := [])
    older, explained = changed(peer, age=2.0), changed(peer, reason="other")
    assert (vars(explained)["reason"], peer.age, calls) == ("other", 1.0, [])
    assert older == replace(PLAIN, age=2.0)


def test_defaults_and_immutability_are_kept():
    assert PeerEstimate(None, None, Status.ISOLATED, 0.0, 1.0).reason == PeerEstimate.reason == ""
    with pytest.raises(FrozenInstanceError):
        deferred([]).reason = "other"


def test_a_cached_property_is_computed_once_and_leaves_the_fields_deferred():
    class Aged(PeerEstimate):
        @cached
        def is_old(self):
            calls.append("property")
            return self.age > 0.5

    calls = []
    peer = defer(Aged(None, None, Status.ISOLATED, 0.0, 1.0), reason=lambda: calls.append("field"))
    assert (peer.is_old, peer.is_old, calls) == (True, True, ["property"])
