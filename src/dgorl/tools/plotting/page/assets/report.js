// The report replays a recording from the viewpoint of any robot. contents.py describes the data.

const TRAIL_SECONDS = 30;
const PLAYBACK_SPEEDS = [1, 2, 4, 8, 16, 32, 64];
const PLAYBACK_SECONDS = 40; // Playback starts at the lowest speed at which it takes at most this long.
const MAX_TAG_LINKS = 40; // The chart has room for this many. links.csv lists all.
const MAX_LABELED_LINES = 8;
const GRAPH_TERMS = {
  rpmg: "RPMG (relative position measurement graph): one edge for each pair of robots that measured each other.",
  erpmg: "ERPMG (estimated RPMG): the edges of the RPMG on which at least one robot has moved. Only these help to locate a robot from ranges.",
  rank: "The rank of the ERPMG counts the pose coordinates that its edges connect. The paper calls n robots observable at rank 3(n − 1). Ranges also need relative motion.",
};

/** Decode the compressed JSON that is embedded in the page. */
async function loadData() {
  const text = atob($("data").textContent);
  const bytes = new Uint8Array(text.length);
  for (let k = 0; k < text.length; k++) bytes[k] = text.charCodeAt(k);
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
  return new Response(stream).json();
}

/** Wait until the browser has painted and handled pending input. */
const nextPaint = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
/** Return row `k` of a list of columns. */
const rowAt = (columns, k) => columns.map((values) => values[k]);

class Report {
  constructor(data) {
    this.data = data;
    this.egos = Object.keys(data.pairs);
    this.statusColors = Object.values(data.statuses);
    this.tags = new Set(Object.values(data.pairs).flatMap((peers) => Object.keys(peers).filter((name) => peers[name].is_tag)));
    this.end = data.t.at(-1);
    this.clock = new LogClock(data.start, data.zones);
    this.robotLinks = new RobotLinks(data);
    this.linkStates = [...new Set([...this.robotLinks.states, ...data.tag_links.flatMap(({ links }) => links.map((link) => link[2]))])];
    this.parameters = Object.keys(data.calibration.parameters);
    const speed = PLAYBACK_SPEEDS.findIndex((each, k) => this.end / each <= PLAYBACK_SECONDS || k === PLAYBACK_SPEEDS.length - 1);
    // `index` is the position of the displayed update in data.t.
    Object.assign(this, { ego: this.egos[0], peer: null, parameter: this.parameters[0], index: data.t.length - 1, speed, animation: null });
    this.map = new TeamMap($("map"), data.colors, (name) => this.egos.includes(name) && this.select(name, this.peer), data.site_map);
    this.worldPaths = Object.entries(data.views).filter(([, view]) => view.world_pose).map(([name, view]) => [name, view.world_pose]);
    this.hasSearches = Object.values(data.views).some((view) => Object.keys(view.world_candidates).length > 0);
    this.hasRobotsOnSite = this.worldPaths.length > 0 || this.hasSearches || Object.keys(data.world_positions).length > 0;
    if (this.hasRobotsOnSite || this.egos.includes("world")) {
      this.site = new SiteView(this.map);
      this.site.include(Object.values(data.summary.configuration?.beacons ?? {}));
      this.site.include(this.worldPaths.flatMap(([, columns]) => data.t.map((_, k) => rowAt(columns, k))));
    }
    this.list = new PeerList($("peers"), data.colors, data.statuses, (name) => this.select(this.ego, name));
    this.showSummary();
    this.connectControls();
    this.createCharts();
  }

  /** Create the charts one at a time, so that the map can be used in the meantime. */
  async createCharts() {
    const { checkpoints, pairs } = this.data;
    const charts = (this.charts = new TimeCharts(this.end, (t) => this.seek(this.indexAt(t)), this.clock));
    const peerCount = Math.max(...this.egos.map((ego) => Object.keys(pairs[ego]).length), 1);
    await nextPaint();
    const worldRows = Object.keys(this.data.world_shares).length;
    if (worldRows) this.worldChart = new StateChart(charts, $("world-poses"), worldRows);
    const verdictRows = Object.keys(this.data.verdicts.robots).length;
    if (verdictRows) this.verdictChart = new StateChart(charts, $("verdicts"), verdictRows);
    this.drawWorldPoses();
    this.drawVerdicts();
    this.statusChart = new StateChart(charts, $("statuses"), peerCount + this.incidentRows().length);
    this.drawStatuses();
    await nextPaint();
    if (this.linkStates.length) this.linkChart = new StateChart(charts, $("links"), Math.max(...this.egos.map((ego) => this.robotLinks.countPeers(ego) + this.tagLinkHistory(ego).size), 1));
    this.drawLinks();
    await nextPaint();
    if (this.data.events.length) this.eventChart = new EventChart(charts, this.data.events, this.clock);
    if (this.data.innovations.length) this.innovationChart = new InnovationChart(charts, this.data.innovations);
    this.drawDecisions();
    await nextPaint();
    this.positionChart = new ErrorChart(charts, $("position"), "error [m]", false);
    this.drawErrors();
    await nextPaint();
    this.headingChart = new ErrorChart(charts, $("heading"), "error [°]", true);
    const hasHeights = Object.values(this.data.pairs).flatMap(Object.values).some((pair) => pair.height);
    if (hasHeights) this.heightChart = new LineChart(charts, $("height"), "z [m]");
    this.drawErrors();
    await nextPaint();
    this.timingChart = new LineChart(charts, $("timing"), "CPU time [ms]");
    this.drawTiming();
    await nextPaint();
    const top = 1.15 * checkpoints.reduce((most, { links }) => Math.max(most, links.length), 1);
    if (checkpoints.length) this.graphChart = new LineChart(charts, $("contacts"), "links", { top });
    this.drawGraphSize();
    await nextPaint();
    if (this.parameters.length) this.calibrationChart = new LineChart(charts, $("calibration"), "");
    this.drawCalibration();
    charts.movePlayhead(this.data.t[this.index]);
    document.body.dataset.ready = "yes";
  }

  /** Fill the parts of the page that depend on neither the time nor the viewpoint. */
  showSummary() {
    const { summary, checkpoints, losses, robots } = this.data;
    const path = String(summary.log ?? "").split(/[\\/]/).filter(Boolean);
    const name = path.slice(path.at(-1) === "log" ? -2 : -1).join("/"); // A folder called "log" needs its parent's name.
    $("title").textContent = summary.title ?? name;
    document.title = `${$("title").textContent} – DGORL report`;
    $("kind").textContent = `DGORL report${summary.traffic ? " · live team" : ""}${summary.smoothed ? " · smoothed" : ""}${summary.simulated_ranges ? " · simulated ranges" : ""}`;
    const duration = this.end >= 120 ? `${(this.end / 60).toFixed(1)} min` : `${this.end.toFixed(0)} s`;
    const sensors = (summary.measurements ?? []).join(" + ");
    const counted = (count, noun) => (count ? `${count} ${noun}${count === 1 ? "" : "s"}` : "");
    const beacons = robots.filter((name) => Object.hasOwn(summary.configuration?.beacons ?? {}, name));
    const driven = summary.robots?.filter((name) => !this.tags.has(name)) ?? this.egos;
    const team = summary.robots?.length === 0 ? "tags among beacons"
      : [counted(driven.length, "robot"), counted(this.tags.size, "tag")].filter(Boolean).join(" and ");
    const startsInWorld = summary.initial === "unknown" && Object.keys(this.data.world_shares).length > 0;
    const start = startsInWorld ? "initial poses from fixes or ranges" : `${summary.initial} initial poses`;
    $("about").textContent = [team, driven.length ? counted(beacons.length, "beacon") : "", this.clock.dateAt(0), duration, `${summary.ticks} updates`, sensors, start].filter(Boolean).join(" · ");
    showFigures(summary, this.data.world_shares, this.data.is_world_first);
    showWarnings(this.data.warnings);
    $("world-section").hidden = !Object.keys(this.data.world_shares).length;
    $("verdicts-section").hidden = !Object.keys(this.data.verdicts.robots).length;
    showTrajectories(this.data.trajectories, this.data.colors);
    onThemeChange(() => showTrajectories(this.data.trajectories, this.data.colors));
    showFloor(this.data.floor);
    showClaims(summary.claims);
    showLosses(summary, losses, robots);
    const { configuration, versions } = summary;
    $("configuration").textContent = `# ${Object.entries(versions ?? {}).map((pair) => pair.join(" ")).join(", ")}\n# ${summary.log ?? ""}${yaml(configuration ?? {})}`;
    $("contacts-note").title = GRAPH_TERMS.rank;
    $("contacts-section").hidden = !checkpoints.length;
    $("events-section").hidden = !this.data.events.length;
    if (!this.data.innovations.length) $("innovations-section").remove();
    $("links-section").hidden = !this.linkStates.length;
    $("blocked-note").textContent = this.data.blocked_note;
    $("calibration-section").hidden = !this.parameters.length;
    $("obstacle-note").textContent = this.data.obstacle_note;
    $("obstacle-note").hidden = !this.data.obstacle_note;
    $("calibration-notes").textContent = this.data.calibration.notes.join(" ");
  }

  connectControls() {
    const slider = $("slider");
    slider.max = this.data.t.length - 1;
    slider.oninput = () => this.seek(Number(slider.value));
    $("play").onclick = () => (this.animation ? this.pause() : this.play());
    $("speed").onclick = () => {
      this.speed = (this.speed + 1) % PLAYBACK_SPEEDS.length;
      $("speed").textContent = `× ${PLAYBACK_SPEEDS[this.speed]}`;
    };
    $("speed").textContent = `× ${PLAYBACK_SPEEDS[this.speed]}`;
    addEventListener("keydown", (event) => {
      if (event.target !== document.body) return;
      if (event.key === " ") $("play").click();
      else if (event.key === "ArrowLeft" || event.key === "ArrowRight") this.seek(this.index + (event.key === "ArrowLeft" ? -1 : 1));
      else return;
      event.preventDefault();
    });
    addEventListener("hashchange", () => this.readUrl());
    onThemeChange(() => this.drawViewpoint());
    this.readUrl();
  }

  /** Show the pair and the time that the URL names, as in #ego=r1&peer=r2&t=81.5. With view=site, the map shows the site. */
  readUrl() {
    const query = new URLSearchParams(location.hash.slice(1));
    const [ego, peer, t] = ["ego", "peer", "t"].map((name) => query.get(name));
    if (this.egos.includes(ego)) this.ego = ego;
    this.showsSite = Boolean(this.site) && (query.get("view") === "site" || (ego === null && peer === null && this.hasRobotsOnSite));
    this.peer = this.validPeer(peer);
    if (t !== null && Number.isFinite(Number(t))) this.index = this.indexAt(Number(t));
    this.drawViewpoint();
  }

  /** Put the current pair and time in the URL, so that the view can be shared. */
  writeUrl() {
    const query = new URLSearchParams({ ego: this.ego, ...(this.peer ? { peer: this.peer } : {}), t: this.data.t[this.index] });
    if (this.showsSite) query.set("view", "site");
    history.replaceState(null, "", `#${query}`);
  }

  /** Return `name` if it is a peer of the ego, and otherwise the ego's first peer. */
  validPeer(name) {
    const peers = Object.keys(this.data.pairs[this.ego]);
    return peers.includes(name) ? name : peers[0] ?? null;
  }

  /** Return the index of the update that is nearest to a time. */
  indexAt(t) {
    const after = this.data.t.findIndex((time) => time >= t);
    if (after < 0) return this.data.t.length - 1;
    if (t < this.data.t[after] && this.data.reported[this.ego][after - 1] === "0") return after - 1; // The time lies in a gap.
    return after > 0 && t - this.data.t[after - 1] < this.data.t[after] - t ? after - 1 : after;
  }

  select(ego, peer, { showsSite = false } = {}) {
    this.showsSite = showsSite;
    this.ego = ego;
    this.peer = this.validPeer(peer);
    this.drawViewpoint();
    this.writeUrl();
  }

  seek(index, { updateUrl = true } = {}) {
    this.index = Math.min(Math.max(index, 0), this.data.t.length - 1);
    this.drawInstant();
    this.eventChart?.listUntil(this.data.t[this.index]);
    if (updateUrl) this.writeUrl();
  }

  play() {
    const times = this.data.t;
    if (this.index === times.length - 1) this.seek(0);
    $("play").textContent = "Pause";
    let [previousFrame, shown, t] = [performance.now(), this.index, times[this.index]];
    const step = (now) => {
      const speed = PLAYBACK_SPEEDS[this.speed];
      if (this.index !== shown) t = times[this.index]; // The user has moved the slider.
      t += (speed * Math.max(now - previousFrame, 0)) / 1000;
      previousFrame = now;
      if (times[this.index + 1] - t > 2 * speed) t = times[this.index + 1]; // Skip a long pause in the log.
      shown = this.indexAt(t);
      if (shown !== this.index) this.seek(shown, { updateUrl: false });
      if (this.index === times.length - 1) this.pause();
      else if (this.animation) this.animation = requestAnimationFrame(step);
    };
    this.animation = requestAnimationFrame(step);
  }

  pause() {
    cancelAnimationFrame(this.animation);
    this.animation = null;
    $("play").textContent = "Play";
    this.writeUrl();
  }

  /** Redraw everything that depends on the selected ego and peer. Charts that do not exist yet are skipped. */
  drawViewpoint() {
    const { data, ego, peer } = this;
    for (const span of document.querySelectorAll(".ego")) span.textContent = ego;
    for (const span of document.querySelectorAll(".selected-pair")) span.textContent = peer ? `${ego} → ${peer}` : ego;
    const onSite = this.site && (() => this.select(ego, peer, { showsSite: true }));
    showViewpoints(this.egos, this.showsSite ? null : ego, data.colors, (name) => this.select(name, peer), onSite);
    showPairs(data.summary, data.robots, [ego, peer], (a, b) => this.select(a, b));
    const isBodyFrame = !this.showsSite && data.views[ego].is_body_frame;
    const isWorldFrame = this.showsSite || data.views[ego].is_world_frame;
    const hasTruth = Object.keys(data.truth).length > 0 && !isBodyFrame;
    this.obstacles = isBodyFrame ? [] : data.summary.obstacles ?? [];
    const hasObstacles = this.obstacles.length > 0;
    // A robot has its beacons as peers, and the world has only tags.
    this.beacons = Object.fromEntries(Object.entries(this.showsSite || ego === "world" ? data.summary.configuration?.beacons ?? {} : {}).filter(([, position]) => position));
    const [hasTags, hasBeacons] = [Object.values(data.pairs[ego]).some(({ as_tag }) => as_tag.includes("1")), Object.keys(this.beacons).length > 0];
    const linkStates = [...this.linkStates, ...(data.losses.length ? LOSS_STATES : [])];
    const hasSearches = this.showsSite && this.hasSearches;
    this.map.describe($("map-legend"), { ego, isBodyFrame, isWorldFrame, hasTruth, hasObstacles, hasTags, hasBeacons, hasSearches, linkStates });
    this.showsCandidates = null; // The next instant zooms the map again.
    if (this.showsSite) this.site.fit();
    this.drawInstant();
    this.drawWorldPoses();
    this.drawVerdicts();
    this.drawStatuses();
    this.drawLinks();
    this.drawDecisions();
    this.drawErrors();
    this.drawTiming();
    this.drawGraphSize();
    this.drawCalibration();
  }

  /** Return the values of all updates, with null wherever the ego reported nothing. */
  withGaps(values) {
    return [...values].map((value, k) => (this.data.reported[this.ego][k] === "1" ? value : null));
  }

  /** Return one row of the status chart for each robot and kind of stall or fault. */
  incidentRows() {
    const rows = new Map();
    const color = cssColor("bad");
    for (const { robot, label: kind, left, right } of this.data.incidents) {
      const label = `${robot}: ${kind}`;
      if (!rows.has(label)) rows.set(label, { label, color, bars: [] });
      rows.get(label).bars.push({ left, right, color });
    }
    return [...rows.values()];
  }

  drawDecisions() {
    this.eventChart?.draw([this.ego, this.peer]);
    this.eventChart?.listUntil(this.data.t[this.index]);
    this.innovationChart?.draw([this.ego, this.peer]);
  }

  drawWorldPoses() {
    const { t, colors, views, world_shares } = this.data;
    this.worldChart?.draw(Object.entries(world_shares).map(([robot, share]) => {
      const color = themed(colors[robot]);
      const hasPose = (views[robot].world_pose?.[0] ?? []).map((x) => x != null);
      return { label: `${robot}: ${percent(share)}`, color, bars: runs(t, hasPose).filter(({ value }) => value).map((run) => ({ ...run, color })) };
    }));
  }

  drawVerdicts() {
    const { t, colors, verdicts: { robots, legend } } = this.data;
    this.verdictChart?.draw(Object.entries(robots).map(([robot, { statuses, usable }]) => ({
      label: `${robot}: ${percent(usable)} usable`, color: themed(colors[robot]),
      bars: runs(t, statuses).filter(({ value }) => value).map((run) => ({ ...run, color: legend[run.value].color })),
    })));
    showLegend($("verdicts-legend"), Object.entries(legend).map(([status, { color, meaning }]) => ({ symbol: "swatch", color, label: `${status}: ${meaning}` })));
  }

  drawStatuses() {
    const { t, colors, pairs, statuses } = this.data;
    this.statusChart?.draw(Object.entries(pairs[this.ego]).map(([label, { status }]) => ({
      label, color: themed(colors[label]),
      bars: runs(t, this.withGaps(status)).filter(({ value }) => value !== null).map((run) => ({ ...run, color: themed(this.statusColors[run.value]) })),
    })).concat(this.incidentRows()));
    showLegend($("status-legend"), Object.entries(statuses).map(([label, color]) => ({ symbol: "swatch", color: themed(color), label, title: STATUS_MEANINGS[label] })));
  }

  /** Return a map from each robot that `ego` has a link to, to the state of that link at every update. */
  linkHistory(ego) {
    const states = new Map();
    this.data.t.forEach((_, index) => {
      for (const { from, to, state } of this.robotLinks.at(index, ego)) {
        const peer = from === ego ? to : from;
        if (!states.has(peer)) states.set(peer, Array(this.data.t.length).fill(null));
        states.get(peer)[index] = state;
      }
    });
    return states;
  }

  /** Return a map from the label of each link between `ego` and a tag to its states. The world has those of all tags. */
  tagLinkHistory(ego) {
    const states = new Map();
    this.data.tag_links.forEach(({ links }, k, intervals) => {
      for (const [a, b, state] of links) {
        const label = `${a} – ${b}`;
        if (![a, b, "world"].includes(ego) || (!states.has(label) && states.size >= MAX_TAG_LINKS)) continue;
        if (!states.has(label)) states.set(label, Array(intervals.length).fill(null));
        states.get(label)[k] = state;
      }
    });
    return states;
  }

  drawLinks() {
    if (!this.linkChart) return;
    const { t, colors, robots, tag_links } = this.data;
    const bars = (history) => runs(t, this.withGaps(history)).filter(({ value }) => value).map((run) => ({ ...run, color: cssColor(LINK_STYLES[run.value].color) }));
    const states = this.linkHistory(this.ego);
    this.linkChart.draw([
      ...robots.filter((peer) => states.has(peer)).map((peer) => ({ label: `${this.ego} – ${peer}`, color: themed(colors[peer]), bars: bars(states.get(peer)) })),
      ...[...this.tagLinkHistory(this.ego)].map(([label, history]) => ({ label, color: cssColor("soft"), bars: bars(resample(tag_links, history, t)) })),
    ]);
    showLegend($("links-legend"), linkLegend(this.linkStates).map((entry) => ({ ...entry, symbol: "swatch" })));
  }

  drawErrors() {
    const { t, pairs } = this.data;
    const pair = pairs[this.ego][this.peer];
    if (!pair) return;
    $("heading-section").hidden = pair.is_tag;
    this.drawHeight(pair);
    this.positionChart?.draw(t, this.withGaps(pair.status), pair.position_error, pair.ellipse[0], this.statusColors);
    this.headingChart?.draw(t, this.withGaps(pair.status), pair.heading_error, pair.heading_bound, this.statusColors);
    const hasTruth = pair.position_error.some((value) => value != null);
    const entries = [{ color: cssColor("bound"), label: hasTruth ? "estimated 95 % bound" : "estimated 95 % bound (the true error needs ground truth)" }];
    if (hasTruth) entries.unshift({ color: cssColor("ink"), label: "true error" });
    if (hasTruth && pair.status.includes(AMBIGUOUS)) entries.push({ symbol: "dotted", color: themed(this.statusColors[AMBIGUOUS]), label: "error of the best candidate" });
    Object.entries(this.data.statuses).forEach(([status, color], k) => {
      if (String(k) !== TRACKED && pair.status.includes(k)) entries.push({ symbol: "swatch", color: `${themed(color)}50`, label: `status ${status}` });
    });
    for (const id of ["position-legend", "heading-legend"]) showLegend($(id), entries);
  }

  /** Draw a peer's height above the ego with its 95 % bounds, while it is located. */
  drawHeight(pair) {
    const { t, colors } = this.data;
    $("height-section").hidden = !pair.height;
    const [z, sigma] = pair.height ?? [[], []];
    const isShown = (k) => z[k] != null && [POSITION, TRACKED].includes(pair.status[k]);
    const shiftedBy = (sigmas) => z.map((value, k) => (isShown(k) ? value + sigmas * sigma[k] : null));
    const lines = [
      { label: "estimate", values: shiftedBy(0), color: themed(colors[this.peer]), width: 2 },
      { label: "95 % bounds", values: shiftedBy(1.96), color: cssColor("bound"), width: 1 },
      { values: shiftedBy(-1.96), color: cssColor("bound"), width: 1 },
    ];
    if (pair.true_height) lines.push({ label: "truth", values: pair.true_height, color: cssColor("ink"), width: 1 });
    if (pair.height) this.heightChart?.draw(lines.map((line) => ({ t, ...line })));
    showLegend($("height-legend"), lines.filter((line) => line.label));
  }

  drawTiming() {
    const { t, colors, summary, update_ms } = this.data;
    this.timingChart?.draw([{ t, values: update_ms[this.ego], color: themed(colors[this.ego]), width: 1 }]);
    showLegend($("timing-legend"), [{ color: themed(colors[this.ego]), label: `updates of ${this.ego}; the regular peaks are checkpoints` }]);
    const { median, p99 } = summary.egos[this.ego].tick_ms;
    $("timing-note").textContent = `Median ${fixed(median, 1)} ms, 99th percentile ${fixed(p99, 0)} ms.`;
  }

  drawGraphSize() {
    if (!this.graphChart) return;
    const { checkpoints } = this.data;
    const t = checkpoints.map((checkpoint) => checkpoint.t);
    const lines = [
      { t, values: checkpoints.map(({ links }) => links.length), color: cssColor("line"), width: 7, label: "pairs with measurements (RPMG)", title: GRAPH_TERMS.rpmg },
      { t, values: checkpoints.map(({ moving }) => moving), color: cssColor("accent"), width: 2, label: "pairs that also have motion (ERPMG)", title: GRAPH_TERMS.erpmg },
    ];
    this.graphChart.draw(lines);
    showLegend($("contacts-legend"), lines);
  }

  drawCalibration() {
    if (!this.calibrationChart) return;
    const { calibration, colors } = this.data;
    const { title, unit, nominal, series } = calibration.parameters[this.parameter];
    const byTitle = Object.fromEntries(this.parameters.map((name) => [calibration.parameters[name].title, name]));
    showChoices($("kinds"), Object.keys(byTitle), title, (selected) => {
      this.parameter = byTitle[selected];
      this.drawCalibration();
    });
    const [lines, bands, legend] = [[], [], []];
    const isLabeled = Object.keys(series).length <= MAX_LABELED_LINES;
    const { palette } = calibration;
    Object.entries(series).forEach(([label, [values, sigmas, isDetermined]], k) => {
      const color = themed(colors[label] ?? palette[k % palette.length]);
      const rows = values.map((_, row) => row).filter((row) => values[row] != null);
      const t = rows.map((row) => calibration.t[row]);
      lines.push({ t, values: rows.map((row) => values[row]), color, width: 1, alpha: 0.4 });
      lines.push({ t, values: rows.map((row) => (isDetermined[row] ? values[row] : null)), color, width: isLabeled ? 2 : 1 });
      if (!isLabeled) return;
      const edge = (sign) => rows.map((row) => values[row] + sign * sigmas[row]);
      bands.push({ xs: [...t, ...t.toReversed()], ys: [...edge(1), ...edge(-1).reverse()], color });
      legend.push({ color, label });
    });
    if (!isLabeled) legend.push({ color: cssColor("soft"), label: "one line for each robot or pair" });
    if (nominal !== null) {
      lines.push({ t: [0, this.end], values: [nominal, nominal], color: cssColor("faint"), dash: "dotted" });
      legend.push({ symbol: "dotted", color: cssColor("faint"), label: "configured value" });
    }
    this.calibrationChart.draw(lines, bands);
    this.calibrationChart.figure.yaxes[0].axis_label = unit;
    showLegend($("calibration-legend"), legend);
  }

  /** Zoom the map to the ground truth and to every located pose of the whole recording, and to its candidates while any are shown. */
  fitMap() {
    const { data, ego } = this;
    const view = data.views[ego];
    const truth = view.is_body_frame ? [] : Object.values(data.truth);
    const points = Object.values(this.beacons);
    const stride = Math.max(Math.floor(data.t.length / 400), 1);
    for (let k = 0; k < data.t.length; k += stride) {
      const egoPose = rowAt(view.pose, k);
      if (!hasPosition(egoPose)) continue;
      points.push(egoPose, ...truth.map((pose) => rowAt(pose, k)).filter(hasPosition));
      for (const { pose, status } of Object.values(data.pairs[ego])) {
        // Without ground truth, a peer that is never located would otherwise lie outside the map.
        const isShown = status[k] >= POSITION || (!truth.length && k >= data.t.length - stride);
        if (isShown && hasPosition(rowAt(pose, k))) points.push(compose(egoPose, rowAt(pose, k)));
      }
    }
    for (const { candidates } of this.showsCandidates ? Object.values(data.pairs[ego]) : []) {
      for (const [k, each] of Object.entries(candidates)) points.push(...each.map(({ pose }) => compose(this.egoPoseAt(Number(k)), pose)));
    }
    this.map.fit(points);
  }

  /** Return the ego's latest pose in the map frame up to an update, or the origin if it has had none. */
  egoPoseAt(index) {
    const { pose } = this.data.views[this.ego];
    let row = index;
    while (row >= 0 && pose[0][row] == null) row--;
    return row < 0 ? [0, 0, 0] : rowAt(pose, row);
  }

  /** Return a robot's estimates of its peers at the displayed time. */
  peersOf(ego) {
    const { data, index } = this;
    return Object.fromEntries(Object.entries(data.pairs[ego]).map(([name, pair]) => {
      const [reason, advice] = data.messages[pair.message_changes.findLast(([row]) => row <= index)[1]];
      return [name, {
        pose: rowAt(pair.pose, index), ellipse: rowAt(pair.ellipse, index), heading_bound: pair.heading_bound[index],
        has_heading: pair.has_heading[index] === "1", is_tag: pair.as_tag[index] === "1", candidates: pair.candidates[index] ?? [], reason, advice,
        status: Object.keys(data.statuses)[pair.status[index]], stalled: pair.stalled[index] === "1",
        height: pair.height && rowAt(pair.height, index),
      }];
    }));
  }

  /** Draw the site. `scene` holds the fields that every viewpoint has. */
  drawSite(scene) {
    const { data, index } = this;
    const first = this.indexAt(data.t[index] - TRAIL_SECONDS);
    const recent = (values) => values.slice(first, index + 1).map((value) => value ?? NaN);
    const trailsOf = (paths, isTruth) => paths.map(([name, [xs, ys]]) => ({ name, xs: recent(xs), ys: recent(ys), isTruth }));
    const trails = [...trailsOf(Object.entries(data.truth), true), ...trailsOf(this.worldPaths, false)];
    const withoutAnchors = (peers) => Object.fromEntries(Object.entries(peers).filter(([name]) => !Object.hasOwn(this.beacons, name)));
    const views = this.egos.map((ego) => [ego, {
      world_pose: rowAt(data.views[ego].world_pose ?? [], index), world_candidates: data.views[ego].world_candidates[index], peers: withoutAnchors(this.peersOf(ego)),
    }]);
    // A robot without a heading has no world pose, so the world sees it as it sees a tag.
    const positions = Object.entries(data.world_positions).map(([name, { pose, ellipse }]) =>
      [name, { pose: rowAt(pose, index), ellipse: rowAt(ellipse, index), status: "position", has_heading: false }]);
    const tags = this.egos.includes("world") ? this.peersOf("world") : {};
    views.push(["world", { peers: { ...tags, ...Object.fromEntries(positions.filter(([, { pose }]) => hasPosition(pose))) } }]);
    this.site.draw(Object.fromEntries(views), { ...scene, trails });
  }

  /** Draw the team as the ego estimates it. */
  drawTeam(scene) {
    const { data, ego, index } = this;
    const view = data.views[ego];
    const peers = this.peersOf(ego);
    const showsCandidates = Object.values(peers).some(({ candidates }) => candidates.length > 0);
    if (showsCandidates !== this.showsCandidates) { // Otherwise the user's own zoom stays.
      this.showsCandidates = showsCandidates;
      this.fitMap();
    }
    const hasPose = view.pose[0][index] != null;
    const truth = !view.is_body_frame && hasPose ? scene.truth : {};
    $("frame").textContent = hasPose ? view.note : `The pose of ${ego} in this frame is unknown at this time.`;
    this.map.draw({ ...scene, ego, pose: this.egoPoseAt(index), isWorldFrame: view.is_world_frame && hasPose, peers, truth, trails: this.trails() });
    this.list.draw(peers, this.peer);
  }

  /** Redraw everything that depends on the displayed time. */
  drawInstant() {
    const { data, index } = this;
    const t = data.t[index];
    const scene = {
      incidents: data.incidents.filter(({ left, right }) => left <= t && t <= right),
      truth: Object.fromEntries(Object.entries(data.truth).map(([name, columns]) => [name, rowAt(columns, index)])),
      links: [...this.linksAt(index), ...this.tagLinksAt(t)],
      beacons: this.beacons,
      obstacles: this.obstacles,
    };
    if (this.showsSite) this.drawSite(scene);
    else this.drawTeam(scene);
    this.charts?.movePlayhead(t);
    $("slider").value = index;
    $("now").textContent = this.clock.timeAt(t);
    $("clock").textContent = `at ${this.clock.dateAt(t) || this.clock.timeAt(t)}`;
  }

  trails() {
    const { data, ego, index } = this;
    const first = this.indexAt(data.t[index] - TRAIL_SECONDS);
    const view = data.views[ego];
    const rows = Array.from({ length: index - first + 1 }, (_, row) => first + row);
    const trail = (name, poseAt, isTruth = false) => {
      const poses = rows.map(poseAt);
      return { name, xs: poses.map((pose) => pose[0] ?? NaN), ys: poses.map((pose) => pose[1] ?? NaN), isTruth };
    };
    const truth = view.is_body_frame ? [] : Object.entries(data.truth).map(([name, pose]) => trail(name, (row) => rowAt(pose, row), true));
    const peers = Object.entries(data.pairs[ego]).map(([name, { pose, status }]) =>
      trail(name, (row) => (status[row] >= POSITION && view.pose[0][row] != null ? compose(rowAt(view.pose, row), rowAt(pose, row)) : [])));
    return [...truth, ...peers, trail(ego, (row) => rowAt(view.pose, row))];
  }

  tagLinksAt(t) {
    return (this.data.tag_links.findLast((each) => each.t <= t)?.links ?? []).map(([from, to, state]) => ({ from, to, state }));
  }

  /** Return the links between robots at an update. The report of a live team shows message loss instead. */
  linksAt(index) {
    const { checkpoints, losses } = this.data;
    const t = this.data.t[index];
    const checkpoint = this.robotLinks.checkpoints[index];
    $("contacts-note").textContent = checkpoint ? `Observability rank at ${this.clock.timeAt(t)}: ${checkpoint.rank.join(" of ")}.` : "";
    if (checkpoints.length) return this.robotLinks.at(index);
    const links = losses.findLast((each) => each.t <= t)?.links ?? [];
    return links.map(([from, to, fraction]) => ({ from, to, state: lossState(fraction) }));
  }
}

loadData().then((data) => (window.report = new Report(data)), (error) => {
  $("title").textContent = "This browser cannot open the report. Use a browser released in 2023 or later.";
  console.error(error);
});
