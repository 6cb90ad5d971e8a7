// The map shows the team at one instant, as one robot (the ego) estimates it.
//
// A scene has these fields:
//   ego     the name of the ego
//   pose    T_map_ego
//   late    true if the ego has stopped reporting
//   peers   name -> {pose, ellipse, status, has_heading, is_tag, candidates, late}, in the ego's body frame
//   truth   name -> true pose in the map frame
//   trails  a list of {name, xs, ys, isTruth}
//   links   a list of {from, to, state}, where state is a key of LINK_STYLES
//   searched   name -> the candidates of Monte Carlo localization, in the map frame
//   beacons    name -> position in the map frame, which replaces a peer of that name
//   isWorldFrame  true if the map frame is the world frame, in which the site map is drawn
//   obstacles  a list of rectangles [left, bottom, right, top] in the map frame
//   incidents  a list of {robot, label} for the current stalls and faults
// A candidate is {probability, pose, ellipse, has_heading}. An ellipse is [major semi-axis, minor semi-axis, direction].

const MAX_ELLIPSE_M = 40; // A larger ellipse would hide the rest of the map.
const LEAST_LABELED = 0.1; // The labels of less probable candidates on the site map would cover those of the others.

/** The appearance of each link state. `color` names a CSS variable, and `symbol` is the line style. */
const LINK_STYLES = {
  line_of_sight: { color: "link", symbol: "solid", label: "clear" },
  consistent: { color: "link", symbol: "solid", label: "RSSI, bearing or pose link" },
  fits: { color: "link", symbol: "solid", label: "link that fits its tag" },
  nlos: { color: "warning", symbol: "dashed", label: "left out: blocked (NLOS), outlier or suspected robot" },
  mapped: { color: "mapped", symbol: "dashed", label: "clear except for mapped obstacles" },
  stale: { color: "ink", symbol: "dotted", label: "stale ranges" },
  outlier: { color: "bad", symbol: "solid", label: "residual above 3σ" },
  unused: { color: "unused", symbol: "dotted", label: "link not used" },
  low_loss: { color: "link", symbol: "solid", label: "message loss below 10 %" },
  medium_loss: { color: "warning", symbol: "dashed", label: "loss 10–50 %" },
  high_loss: { color: "bad", symbol: "solid", label: "loss above 50 %" },
};
const LOSS_STATES = ["low_loss", "medium_loss", "high_loss"];

/** Return the link state for a fraction of lost messages. */
const lossState = (fraction) => LOSS_STATES[(fraction >= 0.1) + (fraction > 0.5)];

/** Return the legend entries of the given link states. */
const linkLegend = (states) =>
  Object.entries(LINK_STYLES).filter(([state]) => states.includes(state)).map(([, style]) => ({ ...style, color: cssColor(style.color) }));

class TeamMap {
  /** `colors` maps each robot to [light, dark]. `onSelect` receives the name of a robot that is clicked. */
  constructor(holder, colors, onSelect, siteMap) {
    this.colors = colors;
    this.siteMap = siteMap;
    this.extent = null;
    const { Plotting, Range1d } = Bokeh;
    const figure = (this.figure = Plotting.figure({
      x_range: new Range1d({ start: -5, end: 5 }), y_range: new Range1d({ start: -5, end: 5 }),
      tools: touchScreen.matches ? "tap" : "pan,wheel_zoom,tap", active_scroll: touchScreen.matches ? null : "wheel_zoom",
      toolbar_location: null, sizing_mode: "stretch_both", min_border: 0, x_axis_label: "x [m]", y_axis_label: "y [m]",
    }));
    this.obstacles = new Table("left", "bottom", "right", "top", "color");
    this.trails = new Table("xs", "ys", "color", "alpha", "width");
    this.links = new Table("x0", "y0", "x1", "y1", "color", "dash");
    this.ellipses = new Table("xs", "ys", "color", "alpha", "fill");
    this.headings = new Table("x", "y", "angle", "color", "alpha");
    this.robots = new Table("x", "y", "color", "inside", "alpha", "size", "marker", "name");
    this.labels = new Table("x", "y", "text", "color", "halo");
    this.incidents = new Table("x", "y", "text", "color");
    const stroke = { line_color: field("color"), line_alpha: field("alpha") };
    if (siteMap) {
      const { url, x, y, width, height, angle } = siteMap;
      const center = compose([x, y, angle], [width / 2, height / 2, 0]); // Bokeh rotates an image about its center.
      this.picture = figure.image_url({ url: [url], x: [center[0]], y: [center[1]], w: [width], h: [height], angle, anchor: "center" });
    }
    figure.quad(field("left"), field("right"), field("bottom"), field("top"), {
      source: this.obstacles.source, fill_color: field("color"), fill_alpha: 0.6, line_color: field("color"),
    });
    figure.multi_line(field("xs"), field("ys"), { source: this.trails.source, ...stroke, line_width: field("width"), line_cap: "round", line_join: "round" });
    figure.segment(field("x0"), field("y0"), field("x1"), field("y1"), {
      source: this.links.source, line_color: field("color"), line_width: 1.6, line_dash: field("dash"),
    });
    figure.patches(field("xs"), field("ys"), {
      source: this.ellipses.source, ...stroke, fill_color: field("color"), fill_alpha: field("fill"),
      nonselection_line_alpha: field("alpha"), nonselection_fill_alpha: field("fill"),
    });
    figure.ray(field("x"), field("y"), 15, {
      source: this.headings.source, ...stroke, length_units: "screen", angle: field("angle"), line_width: 3.5, line_cap: "round",
    });
    figure.scatter(field("x"), field("y"), {
      source: this.robots.source, ...stroke, size: field("size"), marker: field("marker"), line_width: 2.5, fill_color: field("inside"), fill_alpha: field("alpha"),
      nonselection_line_alpha: field("alpha"), nonselection_fill_alpha: field("alpha"),
    });
    const label = {
      source: this.labels.source, x_offset: 11, y_offset: -8, text_color: field("color"),
      text_font_size: "13px", text_font_style: "bold", text_baseline: "bottom",
    };
    // The first pass draws a halo, which keeps a label readable on top of lines.
    figure.text(field("x"), field("y"), field("text"), { ...label, text_outline_color: field("halo"), text_outline_width: 4 });
    figure.text(field("x"), field("y"), field("text"), label);
    figure.scatter(field("x"), field("y"), { source: this.incidents.source, size: 30, fill_color: null, line_color: field("color"), line_width: 2 });
    figure.text(field("x"), field("y"), field("text"), { ...label, source: this.incidents.source, x_offset: 0, y_offset: 18, text_align: "center", text_baseline: "top" });
    const { selected } = this.robots.source;
    selected.properties.indices.change.connect(() => {
      if (!selected.indices.length) return;
      const name = this.robots.source.data.name[selected.indices[0]];
      selected.indices = [];
      onSelect(name);
    });
    applyTheme(figure);
    for (const side of ["inner_width", "inner_height"]) figure.properties[side].change.connect(() => this.updateRanges());
    Plotting.show(figure, holder);
  }

  /** Label the axes and fill the legend. `isBodyFrame` is true if the map moves with the ego. */
  describe(legend, { ego, isBodyFrame, isWorldFrame, hasTruth, hasObstacles, hasTags, hasBeacons, hasSearches, linkStates }) {
    this.figure.xaxes[0].axis_label = isBodyFrame ? `forward of ${ego} [m]` : "x [m]";
    this.figure.yaxes[0].axis_label = isBodyFrame ? `left of ${ego} [m]` : "y [m]";
    const color = cssColor("soft");
    showLegend(legend, [
      { symbol: "disc", color, label: "located" },
      { symbol: "ring", color, label: "not located, or candidate pose" },
      ...(hasSearches ? [{ symbol: "ring", color, label: "candidate of Monte Carlo localization, with its probability from 10 % on" }] : []),
      { symbol: "heading", color, label: "heading, if known" },
      ...(hasTags ? [{ symbol: "diamond", color, label: "tag" }] : []),
      ...(hasBeacons ? [{ symbol: "square", color, label: "beacon" }] : []),
      { symbol: "ellipse", color, label: "95 % ellipse" },
      { symbol: "trail", color, label: isBodyFrame ? `recent path relative to ${ego}` : "recent path" },
      ...(hasTruth ? [{ symbol: "wide", color: cssColor("truth"), label: "ground truth" }] : []),
      ...(hasObstacles ? [{ symbol: "swatch", color: cssColor("line"), label: "rack, unknown to the robots" }] : []),
      ...(isWorldFrame && this.siteMap ? [{ symbol: "swatch", color: "#808890", label: "occupied on the site map" }] : []),
      ...linkLegend(linkStates),
    ]);
  }

  /** Return the corners [x, y] of the site map, or none if there is no such map. */
  siteCorners() {
    if (!this.siteMap) return [];
    const { x, y, angle, width, height } = this.siteMap;
    return [[0, 0], [width, 0], [0, height], [width, height]].map((corner) => compose([x, y, angle], [...corner, 0]));
  }

  /** Zoom so that all points [x, y] are visible, with equal scales on both axes. */
  fit(points, minimumSize = 4) {
    if (!points.length) return;
    const bounds = (axis) => points.reduce(([low, high], p) => [Math.min(low, p[axis]), Math.max(high, p[axis])], [Infinity, -Infinity]);
    const [[left, right], [bottom, top]] = [bounds(0), bounds(1)];
    this.extent = {
      x: (left + right) / 2, y: (bottom + top) / 2,
      width: Math.max(right - left, minimumSize), height: Math.max(top - bottom, minimumSize),
    };
    this.updateRanges();
  }

  updateRanges() {
    const sides = ["inner_width", "inner_height"].map((side) => this.figure.properties[side]);
    if (!this.extent || sides.some((side) => side.is_unset)) return; // Bokeh has not laid out the figure yet.
    const [width, height] = sides.map((side) => side.get_value());
    const { x, y } = this.extent;
    const metersPerPixel = 1.16 * Math.max(this.extent.width / width, this.extent.height / height);
    this.figure.x_range.setv({ start: x - (metersPerPixel * width) / 2, end: x + (metersPerPixel * width) / 2 });
    this.figure.y_range.setv({ start: y - (metersPerPixel * height) / 2, end: y + (metersPerPixel * height) / 2 });
  }

  draw(scene) {
    const [card, truthColor] = [cssColor("card"), cssColor("truth")];
    const [robots, headings, labels, ellipses] = [[], [], [], []];
    const positions = new Map(); // The end points of links.
    const addRobot = (name, [x, y, angle], { filled, hasHeading, alpha = 1, label = name, marker = "circle", size = (filled ? 12 : 10) * (marker === "diamond" ? 1.7 : 1), color = themed(this.colors[name]) }) => {
      robots.push({ x, y, color, inside: filled ? color : card, alpha, size, marker, name });
      if (hasHeading) headings.push({ x, y, angle, color, alpha });
      if (label) labels.push({ x, y, text: label, color, halo: card });
    };
    const addEllipse = (name, [x, y], ellipse, alpha) => {
      if (ellipse?.[0] == null || ellipse[0] >= MAX_ELLIPSE_M) return;
      ellipses.push({ ...ellipseOutline(x, y, scene.pose[2], ellipse), color: themed(this.colors[name]), alpha, fill: 0.16 * alpha });
    };
    const addCandidate = (name, pose, { probability, ellipse, has_heading }, { opacity = 1, marker = "circle", hasLabel = true }) => {
      const alpha = opacity * (0.25 + 0.75 * probability);
      addEllipse(name, pose, ellipse, 0.7 * alpha);
      addRobot(name, pose, { hasHeading: has_heading, marker, alpha, label: hasLabel ? `${name}? ${Math.round(100 * probability)} %` : "" });
    };
    for (const [name, candidates] of Object.entries(scene.searched ?? {})) {
      for (const candidate of candidates) addCandidate(name, candidate.pose, candidate, { hasLabel: candidate.probability >= LEAST_LABELED });
    }
    for (const [name, pose] of Object.entries(scene.truth ?? {})) {
      if (hasPosition(pose)) addRobot(name, pose, { filled: true, size: 7, label: "", color: truthColor });
    }
    for (const [name, position] of Object.entries(scene.beacons ?? {})) {
      positions.set(name, position);
      addRobot(name, position, { filled: true, marker: "square", color: cssColor("soft") });
    }
    for (const [name, peer] of Object.entries(scene.peers)) {
      if (Object.hasOwn(scene.beacons ?? {}, name)) continue;
      const [opacity, marker] = [peer.late ? 0.35 : 1, peer.is_tag ? "diamond" : "circle"];
      for (const candidate of peer.candidates) addCandidate(name, compose(scene.pose, candidate.pose), candidate, { opacity, marker });
      if (!hasPosition(peer.pose) || peer.candidates.length) continue;
      const pose = compose(scene.pose, peer.pose);
      const filled = isLocated(peer.status);
      positions.set(name, pose);
      addEllipse(name, pose, peer.ellipse, opacity);
      addRobot(name, pose, { filled, hasHeading: peer.has_heading, marker, alpha: opacity, label: filled ? name : `${name} ${peer.status}` });
    }
    positions.set(scene.ego, scene.pose);
    if (scene.ego !== "world") addRobot(scene.ego, scene.pose, { filled: true, hasHeading: true, size: 17, alpha: scene.late ? 0.35 : 1 });

    if (this.picture) this.picture.visible = Boolean(scene.isWorldFrame);
    this.obstacles.setRows((scene.obstacles ?? []).map(([left, bottom, right, top]) => ({ left, bottom, right, top, color: cssColor("line") })));
    this.trails.setRows(scene.trails.map(({ name, xs, ys, isTruth }) =>
      isTruth ? { xs, ys, color: truthColor, alpha: 0.55, width: 4 } : { xs, ys, color: themed(this.colors[name]), alpha: 0.7, width: 1.8 }));
    this.links.setRows(scene.links.filter(({ from, to }) => positions.has(from) && positions.has(to)).map(({ from, to, state }) => {
      const [[x0, y0], [x1, y1]] = [positions.get(from), positions.get(to)];
      return { x0, y0, x1, y1, color: cssColor(LINK_STYLES[state].color), dash: LINK_STYLES[state].symbol };
    }));
    this.incidents.setRows([...positions].flatMap(([name, [x, y]]) => {
      const own = (scene.incidents ?? []).filter(({ robot }) => robot === name);
      return own.length ? [{ x, y, text: own.map(({ label }) => label).join(", "), color: cssColor("bad") }] : [];
    }));
    this.ellipses.setRows(ellipses);
    this.headings.setRows(headings);
    this.robots.setRows(robots);
    this.labels.setRows(labels);
  }
}
