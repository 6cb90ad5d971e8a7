"""The conclusion of a plan in sentences and tables, which the terminal and the report share."""

from collections.abc import Iterator

from dgorl.io.text import counted
from dgorl.simulation.floors.anchors import SPACING_M
from dgorl.tools.evaluation.driving import ANCHORS_ONLY_NOTE
from dgorl.tools.evaluation.floor_tables import Table, tabulate_anchors, tabulate_contacts, tabulate_passages
from dgorl.tools.evaluation.plans import ANCHOR_COUNTS, MOST_STOPPED_SHARE, Cure, Plan, driving_of
from dgorl.tools.evaluation.recommendation import CONFIDENCE, TOLERANCE

COMMON_BOARD_ANCHORS = 8
"""The most anchors that a tag with the firmware of Makerfabs' MaUWB measures."""


def describe_plan(plan: Plan) -> Iterator[str]:
    """Yield the limits of the plan and what remains, and last the recommendation."""
    if plan.anchors_only:
        yield ANCHORS_ONLY_NOTE
        yield "One lidar would thus help no other robot, so the plan leaves that setup out."
    yield from _describe_figure(plan)
    yield from _describe_remainder(plan)
    if plan.doubt is not None:
        yield f"Do not rely on this: {plan.doubt}, so simulate more --minutes."
    elif not plan.recommendation.is_stable:
        yield "The comparison is close, so another seed may choose a neighboring setup. More --rounds may settle it."
    purchase = f"{plan.recommended_anchors} anchors" if plan.recommended_anchors else "no anchors, but one lidar"
    condition = "" if plan.doubt is None else ", if a longer plan confirms it"
    limit = f" A MaUWB tag serves only {COMMON_BOARD_ANCHORS} anchors, so you need other boards."
    is_beyond = plan.recommended_anchors > COMMON_BOARD_ANCHORS
    yield f"Recommendation: buy {purchase}{condition}.{limit if is_beyond else ''}"


def tabulate_plan(plan: Plan) -> list[Table]:
    """Return the contacts of the recommended setup, its narrow passages with their cures, and its anchors."""
    summary = plan.recommended.summarize()
    passages = tabulate_passages(summary)
    cures = (_describe_cure(plan.find_cure(each)) for each in plan.recommended.passages)
    rows = [[*row, cure] for row, cure in zip(passages.rows, cures, strict=False)]
    cured = passages._replace(header=["", *passages.header[1:], "cure"], rows=rows)
    return [tabulate_contacts(summary), cured, tabulate_anchors(plan.chosen_anchors)]


def _describe_figure(plan: Plan) -> Iterator[str]:
    driving = driving_of(plan.recommended).summarize()
    share = f"{100 * driving['restricted_fraction']:.1f} % of their route"
    if (interval := driving["restricted_interval"]) is not None:
        share += f" ({100 * CONFIDENCE:.0f} % interval: {100 * interval[0]:.1f} to {100 * interval[1]:.1f} %)"
    yield f"With {driving['setup']}, the permit slows or stops the robots on {share}."
    if plan.recommendation.setup < len(plan.setups) - 1:
        yield f"No larger setup lowers that by more than {100 * TOLERANCE:g} percentage points."
    elif plan.recommended_anchors < max(ANCHOR_COUNTS):
        yield f"The floor has no room for the next setup, whose anchors would be less than {SPACING_M:g} m apart."
    else:
        yield "That is the largest setup. `dgorl demo --floor` with `--anchors N` shows whether more would help."


def _describe_remainder(plan: Plan) -> Iterator[str]:
    driving = driving_of(plan.recommended)
    if driving.without_permit_share > MOST_STOPPED_SHARE:
        share = f"{100 * driving.without_permit_share:.0f} %"
        yield f"The robots had no permit for {share} of the time. Give them docks with known poses, or more anchors."
    if driving.contacts:
        yield f"They had {counted(len(driving.contacts), 'wall contact')} in {driving.driven_m:,.0f} m."
    if count := len(plan.recommended.passages):
        yield f"{counted(count, 'passage')} {'remain' if count > 1 else 'remains'} too narrow for full speed."
        yield "The table's cure is a greater width or more anchors. Or keep the robots out, or accept slow contacts."
    elif driving.driven_m:
        yield "No passage on their way is usually too narrow."


def _describe_cure(cure: Cure) -> str:
    widening = f"+{100 * cure.widen_m:.0f} cm"
    return widening if cure.anchors is None else f"{widening} or {cure.anchors} anchors"
