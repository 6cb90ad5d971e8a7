// Charts over time. They share one time range and one playhead: click to seek, drag to zoom, and double-click to reset.

// A pair's status is stored as a string with one digit per update.
const [AMBIGUOUS, POSITION, TRACKED] = ["1", "3", "4"];

/** Turns the seconds since the first update into the log's own time, which the warnings and the CSV files use too. */
class LogClock {
  /** `start` is the time of the first update. There are `zones` only if that is Unix time. */
  constructor(start, zones) {
    Object.assign(this, { start, zones });
  }

  /** Return the date, time of day and zone, or "" if the log is not in Unix time. */
  dateAt(t) {
    const zone = this.zones.findLast((each) => each.t <= t) ?? this.zones[0];
    if (!zone) return "";
    return `${new Date(Math.round(1000 * (this.start + t + zone.offset))).toISOString().slice(0, 19).replace("T", " ")} ${zone.name}`;
  }

  /** Return the time of day with its zone, or else the log's seconds. */
  timeAt(t) {
    return this.dateAt(t).slice("YYYY-MM-DD ".length) || `${(this.start + t).toFixed(1)} s`;
  }

  tickAt(t) {
    return this.dateAt(t).split(" ")[1] ?? `${Number((this.start + t).toFixed(3))} s`;
  }
}

class TimeCharts {
  /** `end` is the duration of the recording in seconds. `onSeek` receives the time that is clicked. `clock` labels the axis. */
  constructor(end, onSeek, clock) {
    Object.assign(this, { end: Math.max(end, 1), onSeek, clock, figures: [], playheads: [] });
  }

  /** Create a chart in `holder`. Without a `top`, its vertical range follows the data. */
  add(holder, label, { top = null } = {}) {
    const { Plotting, Range1d, DataRange1d, Span, BoxZoomTool } = Bokeh;
    const figure = Plotting.figure({
      x_range: new Range1d({ start: 0, end: this.end }),
      y_range: top == null ? new DataRange1d({ range_padding: 0.1 }) : new Range1d({ start: 0, end: top }),
      tools: touchScreen.matches ? [] : [new BoxZoomTool({ dimensions: "width" })],
      toolbar_location: null, sizing_mode: "stretch_both", min_border_right: 8, min_border_left: 44, y_axis_label: label,
    });
    this.labelWithClock(figure.xaxes[0]);
    figure.yaxes[0].ticker.desired_num_ticks = 4;
    const playhead = new Span({ location: 0, dimension: "height", line_width: 1.5, line_color: cssColor("accent") });
    figure.add_layout(playhead);
    figure.on_event("tap", (event) => this.onSeek(event.x));
    figure.on_event("doubletap", () => this.zoom(0, this.end));
    figure.x_range.properties.end.change.connect(() => this.zoom(figure.x_range.start, figure.x_range.end));
    this.figures.push(figure);
    this.playheads.push(playhead);
    applyTheme(figure);
    Plotting.show(figure, holder);
    return figure;
  }

  /** Put the ticks of an axis at round times of the log's clock. */
  labelWithClock(axis) {
    const { clock } = this;
    // The page's security policy forbids the code evaluation that CustomJSTickFormatter and CustomJSTicker need.
    axis.formatter.doFormat = (ticks) => ticks.map((t) => clock.tickAt(t));
    const findTicks = axis.ticker.get_ticks_no_defaults.bind(axis.ticker);
    axis.ticker.get_ticks_no_defaults = (low, high, ...others) => {
      const { major } = findTicks(clock.start + low, clock.start + high, ...others);
      return { major: major.map((stamp) => stamp - clock.start), minor: [] };
    };
  }

  zoom(start, end) {
    if (this.isZooming) return; // Changing a range calls this method again.
    this.isZooming = true;
    for (const { x_range } of this.figures) {
      if (x_range.start !== start || x_range.end !== end) x_range.setv({ start, end });
    }
    this.isZooming = false;
  }

  movePlayhead(t) {
    for (const playhead of this.playheads) playhead.setv({ location: t, line_color: cssColor("accent") });
  }
}

const nullToNaN = (values) => values.map((value) => value ?? NaN);

/** Split `values`, sampled at times `t`, into runs of equal values. Each run is {left, right, value}. */
function runs(t, values, end = t.at(-1)) {
  const found = [];
  for (let first = 0, next = 1; first < values.length; first = next++) {
    while (next < values.length && values[next] === values[first]) next++;
    found.push({ left: t[first], right: t[next] ?? end, value: values[first] });
  }
  return found;
}

/** Return the latest of `values` at each time in `t`, or null before the first. `samples` holds their times as {t}. */
function resample(samples, values, t) {
  let latest = -1;
  return t.map((time) => {
    while (samples[latest + 1]?.t <= time) latest++;
    return values[latest] ?? null;
  });
}

/** The position or heading error of one pair, with its 95 % bound. The background shows every status except `tracked`. */
class ErrorChart {
  constructor(charts, holder, label, isSigned) {
    this.isSigned = isSigned;
    const figure = (this.figure = charts.add(holder, label, { top: 1 }));
    this.background = new Table("left", "right", "bottom", "top", "color");
    this.bound = new Table("t", "low", "high");
    this.error = new Table("t", "error");
    this.candidateError = new Table("t", "error");
    figure.quad(field("left"), field("right"), field("bottom"), field("top"), { source: this.background.source, fill_color: field("color"), fill_alpha: 0.2, line_color: null });
    this.candidateDots = figure.scatter(field("t"), field("error"), { source: this.candidateError.source, size: 3, line_color: null });
    this.boundLines = (isSigned ? ["high", "low"] : ["high"]).map((side) => figure.line(field("t"), field(side), { source: this.bound.source, line_width: 1.3 }));
    this.errorLine = figure.line(field("t"), field("error"), { source: this.error.source, line_width: 1.5 });
  }

  /** `error` and `bound` hold null where they are unknown. `statusColors` is indexed by the status digit. */
  draw(t, status, error, bound, statusColors) {
    const isAmbiguous = (k) => status[k] === AMBIGUOUS;
    const isUnambiguous = (k) => !isAmbiguous(k);
    const errors = nullToNaN(error);
    const bounds = nullToNaN(bound).map((value) => (this.isSigned ? Math.min(value, 180) : value));
    // The axis holds all lines. The errors of candidates can be many times larger, so they count only if there are no lines.
    const magnitudes = (include) => errors.concat(bounds).filter((value, k) => Number.isFinite(value) && include(k % t.length)).map(Math.abs);
    const visible = [isUnambiguous, () => true].map(magnitudes).find((found) => found.length) ?? [1];
    const top = 1.12 * visible.reduce((a, b) => Math.max(a, b), 0) || 1;
    const bottom = this.isSigned ? -top : 0;
    this.figure.y_range.setv({ start: bottom, end: top });
    this.background.setRows(runs(t, status).filter(({ value }) => value !== null && value !== TRACKED).map((run) => ({ ...run, bottom, top, color: themed(statusColors[run.value]) })));
    const only = (column, include) => column.map((value, k) => (include(k) ? value : NaN));
    const upper = only(bounds, isUnambiguous);
    this.bound.setColumns(t, upper.map((value) => -value), upper);
    // Interrupt the line where an angle wraps around.
    this.error.setColumns(t, only(errors, isUnambiguous).map((value, k, all) => (this.isSigned && Math.abs(value - all[k - 1]) > 180 ? NaN : value)));
    this.candidateError.setColumns(t, only(errors, isAmbiguous));
    for (const line of this.boundLines) line.glyph.line_color = cssColor("bound");
    this.errorLine.glyph.line_color = cssColor("ink");
    this.candidateDots.glyph.fill_color = themed(statusColors[AMBIGUOUS]);
  }
}

/** Labeled horizontal bars whose color shows a state over time. */
class StateChart {
  constructor(charts, holder, rowCount) {
    holder.style.height = `${34 * rowCount + 44}px`;
    this.figure = charts.add(holder, "", { top: 1 });
    this.figure.yaxes[0].visible = false;
    this.figure.ygrids[0].visible = false;
    this.bars = new Table("left", "right", "bottom", "top", "color");
    this.labels = new Table("y", "label", "color");
    this.figure.quad(field("left"), field("right"), field("bottom"), field("top"), { source: this.bars.source, fill_color: field("color"), line_color: null });
    this.figure.text({ value: 0 }, field("y"), field("label"), {
      source: this.labels.source, text_color: field("color"), text_font_size: "12px", text_font_style: "bold", text_baseline: "bottom", y_offset: -1,
    });
  }

  /** Each row is {label, color, bars}, and each bar is {left, right, color}. */
  draw(rows) {
    this.bars.setRows(rows.flatMap(({ bars }, row) => bars.map((bar) => ({ ...bar, bottom: -row - 1, top: -row - 0.55 }))));
    this.labels.setRows(rows.map(({ label, color }, row) => ({ label, color, y: -row - 0.55 })));
    this.figure.y_range.setv({ start: -rows.length - 0.1, end: 0 });
  }
}

/** Lines over time, with optional shaded bands. */
class LineChart {
  constructor(charts, holder, label, options) {
    this.figure = charts.add(holder, label, options);
    this.bands = new Table("xs", "ys", "color");
    this.lines = new Table("xs", "ys", "color", "width", "dash", "alpha");
    this.figure.patches(field("xs"), field("ys"), { source: this.bands.source, fill_color: field("color"), fill_alpha: 0.1, line_color: null });
    this.figure.multi_line(field("xs"), field("ys"), { source: this.lines.source, line_color: field("color"), line_width: field("width"), line_dash: field("dash"), line_alpha: field("alpha") });
  }

  /** Each line is {t, values, color} with an optional width, dash and alpha. Each band is a polygon {xs, ys, color}. */
  draw(lines, bands = []) {
    this.bands.setRows(bands);
    this.lines.setRows(lines.map(({ t, values, ...style }) => ({ width: 1.5, dash: "solid", alpha: 1, ...style, xs: t, ys: nullToNaN(values) })));
  }
}
