// The estimator's events on the timeline, and the innovations of the selected link. decisions.py describes the data.

const LISTED_EVENTS = 7; // Each of the two groups lists this many.
const BOUND_SIGMAS = 3;
const LINK_USE_COLORS = { clear: "ink", blocked: "warning", outlier: "bad", unused: "truth" };
const LINK_USE_LABELS = { clear: "clear except for any mapped obstacles", blocked: "blocked (NLOS)", unused: "left out, as for a suspected robot" };
const MEASUREMENT_UNITS = { range: "m", rssi: "dB", bearing: "rad", fix: "m", map_match: "m" };

/** One row of marks for each kind of event, and tables of the last events before the playhead. */
class EventChart {
  constructor(charts, events, clock) {
    Object.assign(this, { events, clock });
    const titles = (changesPose) => events.filter((each) => each.changes_pose === changesPose).map(({ title }) => title).sort();
    this.titles = [...new Set([...titles(true), ...titles(false)])];
    this.markWidth = charts.end / 300;
    this.chart = new StateChart(charts, $("events"), this.titles.length);
  }

  /** Show the events that concern any of the named robots. */
  draw(names) {
    this.shown = this.events.filter(({ robots }) => robots.some((robot) => names.includes(robot)));
    const colorOf = ({ words, changes_pose }) => (!changes_pose ? "faint" : words[0] === "admission" ? "accent" : "bad");
    const mark = (event) => ({ left: event.t, right: event.t + this.markWidth, color: cssColor(colorOf(event)) });
    this.chart.draw(this.titles.map((label) => ({ label, color: cssColor("soft"), bars: this.shown.filter(({ title }) => title === label).map(mark) })));
  }

  /** List the events that changed a pose first, so that routine ones never push them out. */
  listUntil(now) {
    const rowOf = ({ t, robots, words, sentence, numbers }) => element("tr", {},
      element("td", { className: "time-cell" }, this.clock.timeAt(t)),
      element("td", {}, robots.join(", ")),
      element("td", {}, sentence, numbers ? element("span", { className: "soft" }, ` (${numbers})`) : null),
      element("td", { className: "soft" }, words.join(" ").trim()));
    const group = (heading, changesPose) => {
      const last = this.shown.filter(({ t, changes_pose }) => t <= now && changes_pose === changesPose).slice(-LISTED_EVENTS);
      const headers = element("tr", {}, ...["Time", "Robots", heading, "Codes in events.csv"].map((text) => element("th", {}, text)));
      return last.length ? [headers, ...last.map(rowOf)] : [];
    };
    $("event-list").replaceChildren(...group("Decisions that changed a pose", true), ...group("Other decisions", false));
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

  draw(names, label = "range") {
    const own = this.links.filter(({ robots }) => robots.every((robot) => names.includes(robot) || robot === "world"));
    // Each of the two robots can have its own fixes and map matches.
    const labelOf = (each) => (each.robots.includes("world") ? `${each.kind} of ${each.robots.find((robot) => robot !== "world")}` : each.kind);
    const link = own.find((each) => labelOf(each) === label) ?? own[0];
    const rows = link?.rows ?? [];
    const colors = Object.fromEntries(Object.entries(LINK_USE_COLORS).map(([state, name]) => [state, cssColor(name)]));
    this.dots.setRows(rows.map(([t, value, sigma, state]) => ({ t, value, low: -BOUND_SIGMAS * sigma, high: BOUND_SIGMAS * sigma, color: colors[state] })));
    // A few gross outliers must not flatten all other dots.
    const sizes = rows.map(([, value, sigma]) => Math.max(Math.abs(value), BOUND_SIGMAS * sigma)).sort((a, b) => a - b);
    const top = 1.5 * (sizes[Math.floor(0.99 * sizes.length)] || 1);
    this.figure.y_range.setv({ start: -top, end: top });
    this.figure.yaxes[0].axis_label = link ? `innovation [${MEASUREMENT_UNITS[link.kind] ?? link.kind}]` : "no tracked link";
    for (const bound of this.bounds) bound.glyph.fill_color = cssColor("bound");
    showChoices($("innovation-kinds"), own.map(labelOf), link && labelOf(link), (chosen) => this.draw(names, chosen));
    const states = Object.entries(colors).map(([state, color]) => ({ symbol: "swatch", color, label: LINK_USE_LABELS[state] ?? state }));
    showLegend($("innovations-legend"), [...states, { color: cssColor("bound"), label: `predicted ±${BOUND_SIGMAS}σ` }]);
  }
}
