// The live page shows the latest snapshot from the server. It sends nothing back.

const TRAIL_POINTS = 150;
const SERVER_TIMEOUT_MS = 4000;

/** The recent positions of all robots, as one ego estimated them. */
class Trails {
  constructor(isBodyFrame) {
    this.isBodyFrame = isBodyFrame;
    this.points = new Map();
  }

  /** Append the current positions. A peer that is not located gets a gap, so that no line joins unrelated poses. */
  extend(ego, view) {
    if (!view.anchors) this.append(ego, view.pose);
    for (const [name, peer] of Object.entries(view.peers)) {
      this.append(name, isLocated(peer.status) && !peer.late ? compose(view.pose, peer.pose) : [NaN, NaN]);
    }
  }

  append(name, [x, y]) {
    const points = this.points.get(name) ?? [];
    if (!points.length || !Object.is(points.at(-1)[0], x) || !Object.is(points.at(-1)[1], y)) points.push([x, y]);
    this.points.set(name, points.slice(-TRAIL_POINTS));
  }

  lines() {
    return [...this.points].map(([name, points]) => ({ name, xs: points.map((p) => p[0]), ys: points.map((p) => p[1]) }));
  }
}

class LivePage {
  prefersSite = !new URLSearchParams(location.hash.slice(1)).has("ego"); // The site is shown as soon as it is known.
  trails = new Map(); // Trails are kept for every ego, so that they survive a change of viewpoint.

  receive(snapshot) {
    this.snapshot = snapshot;
    this.receivedAt = performance.now();
    if (!this.map) {
      this.map = new TeamMap($("map"), snapshot.colors, (name) => this.select(name), JSON.parse($("site-map").textContent));
      this.list = new PeerList($("peers"), snapshot.colors, snapshot.statuses, (name) => this.select(name));
      onThemeChange(() => this.draw());
    }
    for (const [ego, view] of Object.entries(snapshot.egos)) {
      if (this.trails.get(ego)?.isBodyFrame !== view.is_body_frame) this.trails.set(ego, new Trails(view.is_body_frame));
      this.trails.get(ego).extend(ego, view);
    }
    if (Object.values(snapshot.egos).some((each) => each.world_pose || each.anchors || each.world_candidates.length)) this.site ??= new SiteView(this.map);
    const egos = Object.keys(snapshot.egos);
    if (egos.includes(this.ego)) this.draw();
    else this.select(new URLSearchParams(location.hash.slice(1)).get("ego") ?? egos[0], false);
  }

  selectSite() {
    this.prefersSite = true;
    history.replaceState(null, "", `${location.pathname}${location.search}`);
    this.draw();
  }

  select(name, isChosen = true) {
    const egos = Object.keys(this.snapshot.egos);
    this.ego = egos.includes(name) ? name : this.ego ?? egos[0];
    this.bounds = null;
    if (isChosen) this.prefersSite = false;
    if (isChosen && this.ego) history.replaceState(null, "", `#ego=${encodeURIComponent(this.ego)}`);
    this.draw();
  }

  draw() {
    const { snapshot, ego } = this;
    const view = snapshot.egos[ego];
    $("title").textContent = snapshot.title;
    $("summary").textContent = snapshot.summary;
    for (const span of document.querySelectorAll(".ego")) span.textContent = ego ?? "…";
    showWarnings(snapshot.warnings);
    if (!view) return;
    const showsSite = this.prefersSite && Boolean(this.site);
    const links = showsSite ? [] : Object.entries(view.losses).map(([from, fraction]) => ({ from, to: ego, state: lossState(fraction) }));
    this.describe(view, showsSite, links.length > 0);
    $("map").classList.remove("late");
    $("site-section").classList.remove("late");
    if (showsSite) this.site.draw(snapshot.egos, { incidents: snapshot.incidents, beacons: view.anchors });
    else this.drawTeam(view, links);
    this.showDetails(snapshot.egos);
  }

  /** Show the viewpoints and the legend. Rebuilding the buttons for every snapshot would swallow clicks. */
  describe(view, showsSite, hasLinks) {
    const { snapshot, ego } = this;
    const names = Object.keys(snapshot.egos);
    const hasTags = Object.values(view.peers).some((peer) => peer.is_tag);
    const isBodyFrame = !showsSite && view.is_body_frame;
    this.hasSearched ||= Object.keys(siteCandidates(snapshot.egos)).length > 0; // A legend that comes and goes would reset the zoom.
    const hasSearches = showsSite && this.hasSearched;
    const layout = JSON.stringify([names, ego, darkMode.matches, isBodyFrame, hasLinks, hasTags, hasSearches, showsSite, Boolean(this.site)]);
    if (this.layout === layout) return;
    this.layout = layout;
    showViewpoints(names, showsSite ? null : ego, snapshot.colors, (name) => this.select(name), this.site && (() => this.selectSite()));
    this.map.describe($("map-legend"), { ego, isBodyFrame, isWorldFrame: !isBodyFrame, hasTags, hasBeacons: Boolean(view.anchors), hasSearches, linkStates: hasLinks ? LOSS_STATES : [] });
    if (showsSite) this.site.fit();
  }

  drawTeam(view, links) {
    const { snapshot, ego } = this;
    $("frame").textContent = view.is_body_frame ? `body frame of ${ego}` : "world frame";
    $("clock").textContent = view.silence;
    // The agent of a tag reports in the world frame, where it is one of the peers.
    this.map.draw({
      ego: view.anchors ? "world" : ego, late: view.silence !== "", pose: view.pose, isWorldFrame: !view.is_body_frame,
      peers: view.peers, beacons: view.anchors, incidents: snapshot.incidents, links, trails: this.trails.get(ego).lines(),
    });
    this.list.draw(view.peers);
    this.fit(view);
  }

  /** Keep all robots in view. To avoid jitter, zoom only when a robot leaves the map or the team fills less than half of it. */
  fit(view) {
    const relative = Object.values(view.peers).flatMap((peer) => (peer.candidates.length ? peer.candidates.map(({ pose }) => pose) : [peer.pose]));
    const points = [...(view.anchors ? Object.values(view.anchors) : [view.pose]), ...relative.filter(hasPosition).map((pose) => compose(view.pose, pose))];
    const [xs, ys] = [points.map((p) => p[0]), points.map((p) => p[1])];
    const needed = [Math.min(...xs), Math.max(...xs), Math.min(...ys), Math.max(...ys)];
    const size = ([left, right, bottom, top]) => Math.max(right - left, top - bottom, 4);
    const shown = this.bounds;
    const isInside = shown && needed[0] >= shown[0] && needed[1] <= shown[1] && needed[2] >= shown[2] && needed[3] <= shown[3];
    if (isInside && size(needed) > 0.5 * size(shown)) return;
    const margin = 0.15 * size(needed);
    this.bounds = [needed[0] - margin, needed[1] + margin, needed[2] - margin, needed[3] + margin];
    this.map.fit([[this.bounds[0], this.bounds[2]], [this.bounds[1], this.bounds[3]]]);
  }

  showDetails(egos) {
    const headers = [...new Set(Object.values(egos).flatMap(({ details }) => Object.keys(details)))];
    $("details-section").hidden = !headers.length;
    $("details").replaceChildren(
      element("tr", {}, element("th", {}, "robot"), ...headers.map((header) => element("th", {}, header))),
      ...Object.entries(egos).map(([name, { details, silence }]) =>
        element("tr", { className: silence ? "late" : "" }, element("th", {}, name), ...headers.map((header) => element("td", {}, details[header] ?? "–")))));
  }

  /** Warn if the server has stopped sending snapshots. */
  checkConnection() {
    const elapsed = performance.now() - (this.receivedAt ?? 0);
    if (elapsed < SERVER_TIMEOUT_MS) return;
    $("summary").textContent = `No data for ${Math.round(elapsed / 1000)} s. Check that the dgorl command that serves this page is still running.`;
    $("map").classList.add("late");
    $("site-section").classList.add("late");
  }
}

window.live = new LivePage();
setInterval(() => live.checkConnection(), 1000);

const waitForFeed = setInterval(() => {
  const feed = Bokeh.documents[0]?.get_model_by_name("feed");
  if (!feed) return;
  clearInterval(waitForFeed);
  const receive = () => feed.data.snapshot[0] && live.receive(JSON.parse(feed.data.snapshot[0]));
  feed.properties.data.change.connect(receive);
  receive();
}, 50);
