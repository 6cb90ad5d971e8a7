"""Random teams against their own variants: a symmetry must change nothing, and true information must do no harm."""

from tests.support.relations.comparison import VARIANTS, compare
from tests.support.relations.teams import SECONDS, draw_team

from benchmarks.options import Options
from benchmarks.tables import describe_seeds, table

TEAMS = 100


def measure(options: Options) -> str:
    """Return the table of the teams to which each variant applies, and of those that fail its relation."""
    seeds = options.reserved_seeds(TEAMS)
    compared = {seed: compare(draw_team(seed, min(SECONDS, options.seconds))) for seed in seeds}
    rows = []
    for variant in VARIANTS:
        results = {seed: each.fails for seed, own in compared.items() for each in own if each.variant == variant}
        failed = [str(seed) for seed, fails in results.items() if fails]
        rows.append([variant, str(len(results)), ", ".join(failed) or "–"])
    count = sum(any(each.fails for each in own) for own in compared.values())
    summary = f"Of {len(seeds)} teams, {count} failed a relation. {describe_seeds(seeds)}"
    return f"{table(('Variant', 'Teams', 'Teams that fail'), rows)}\n\n{summary}"
