// The estimator's events on the timeline, and the innovations of the selected link. decisions.py describes the data.

const LISTED_EVENTS = 14;
const BOUND_SIGMAS = 3;
const LINK_USE_COLORS = { clear: "ink", blocked: "warning", outlier: "bad", unused: "truth" };
const MEASUREMENT_UNITS = { range: "m", rssi: "dB", bearing: "rad", fix: "m", map_match: "m" };

/** One row of marks for each kind of event, and a table of the last events before the playhead. */
class EventChart {
  constructor(charts, events) {
    this.events = events;
    this.kinds = [...new Set(events.map(({ words }) => words[0]))].sort();
    this.markWidth = charts.end / 300;
    this.chart = new StateChart(charts, $("events"), this.kinds.length);
  }

  /** Show the events that concern any of the named robots. */
  draw(names) {
    this.shown = this.events.filter(({ robots }) => robots.some((robot) => names.includes(robot)));
    const mark = ({ t, words }) => ({ left: t, right: t + this.markWidth, color: cssColor(["removal", "world"].includes(words[0]) ? "bad" : "ink") });
    this.chart.draw(this.kinds.map((label) => ({ label, color: cssColor("soft"), bars: this.shown.filter(({ words }) => words[0] === label).map(mark) })));
  }

  listUntil(now) {
    const row = (tag, cells) => element("tr", {}, ...cells.map((cell) => element(tag, {}, cell)));
    const last = this.shown.filter(({ t }) => t <= now).slice(-LISTED_EVENTS);
    $("event-list").replaceChildren(
      row("th", ["Time", "Robots", "Kind", "Cause", "Result", "Numbers"]),
      ...last.map(({ t, robots, words, numbers }) => row("td", [fixed(t, 1, " s"), robots.join(", "), ...words, numbers])),
    );
  }
}

/** The innovations of one link within their predicted bounds. */
class InnovationChart {
  constructor(charts, links) {
    this.links = links;
    this.figure = charts.add($("innovations"), "", { top: 1 });
    this.dots = new Table("t", "value", "low", "high", "color");
    const source = this.dots.source;
    this.bounds = ["low", "high"].map((side) => this.figure.scatter(field("t"), field(side), { source, size: 2, line_color: null }));
    this.figure.scatter(field("t"), field("value"), { source, size: 3.5, fill_color: field("color"), line_color: null });
  }

  draw(names, kind = "range") {
    const own = this.links.filter(({ robots }) => robots.every((robot) => names.includes(robot) || robot === "world"));
    const link = own.find((each) => each.kind === kind) ?? own[0];
    const rows = link?.rows ?? [];
    const colors = Object.fromEntries(Object.entries(LINK_USE_COLORS).map(([state, name]) => [state, cssColor(name)]));
    this.dots.setRows(rows.map(([t, value, sigma, state]) => ({ t, value, low: -BOUND_SIGMAS * sigma, high: BOUND_SIGMAS * sigma, color: colors[state] })));
    // A few gross outliers must not flatten all other dots.
    const sizes = rows.map(([, value, sigma]) => Math.max(Math.abs(value), BOUND_SIGMAS * sigma)).sort((a, b) => a - b);
    const top = 1.5 * (sizes[Math.floor(0.99 * sizes.length)] || 1);
    this.figure.y_range.setv({ start: -top, end: top });
    this.figure.yaxes[0].axis_label = link ? `innovation [${MEASUREMENT_UNITS[link.kind] ?? link.kind}]` : "no tracked link";
    for (const bound of this.bounds) bound.glyph.fill_color = cssColor("bound");
    showChoices($("innovation-kinds"), own.map((each) => each.kind), link?.kind, (chosen) => this.draw(names, chosen));
    const states = Object.entries(colors).map(([label, color]) => ({ symbol: "swatch", color, label }));
    showLegend($("innovations-legend"), [...states, { color: cssColor("bound"), label: `predicted ±${BOUND_SIGMAS}σ` }]);
  }
}
