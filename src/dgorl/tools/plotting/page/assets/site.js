// The view of the site shows all robots and tags in the world frame, with their coordinates.

const SIGMAS_95 = 2.448; // The radius of a planar Gaussian's 95 % circle, in standard deviations.

/**
 * Return name -> member, given ego -> {world_pose, peers, silence}. A world pose is [x, y, heading, sigma].
 * A robot's own estimate comes first. Any other member is placed by the nearest robot that has located it.
 */
function siteMembers(views) {
  const members = new Map();
  const offer = (name, member) => {
    if (!members.has(name) || member.rank < members.get(name).rank) members.set(name, { candidates: [], ...member });
  };
  const unknown = { rank: Infinity, pose: null };
  for (const [ego, { world_pose, peers, silence, anchors }] of Object.entries(views)) {
    const isWorld = ego === "world" || Boolean(anchors); // Its peers are in the world frame already.
    const pose = silence ? null : isWorld ? [0, 0, 0] : world_pose;
    if (!isWorld && hasPosition(pose)) {
      const radius = SIGMAS_95 * pose[3];
      offer(ego, { rank: -1, pose, ellipse: [radius, radius, 0], status: "tracked", has_heading: true, source: ego });
    } else if (!isWorld) offer(ego, unknown);
    for (const [name, peer] of Object.entries(peers)) {
      if (!hasPosition(pose) || !isLocated(peer.status)) offer(name, unknown);
      else offer(name, { ...peer, rank: Math.hypot(peer.pose[0], peer.pose[1]), pose: compose(pose, peer.pose), ellipse: isWorld ? peer.ellipse : null, source: ego });
    }
  }
  return new Map([...members].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true })));
}

/** Return name -> the candidates of Monte Carlo localization, given ego -> {world_candidates, silence}. */
function siteCandidates(views) {
  const searched = Object.entries(views).filter(([, { world_candidates, silence }]) => world_candidates?.length && !silence);
  return Object.fromEntries(searched.map(([name, { world_candidates }]) => [name, world_candidates]));
}

/**
 * Offer the robots as viewpoints, and the site too if `onSite` is given. `ego` is null while the site is shown.
 * The list beside the map follows the choice.
 */
function showViewpoints(egos, ego, colors, onEgo, onSite) {
  const showsSite = ego === null;
  showChoices($("egos"), egos, ego, onEgo, colors);
  if (onSite) $("egos").prepend(element("button", { type: "button", id: "site-choice", "aria-pressed": showsSite, onclick: onSite }, "Site"));
  $("map-title").textContent = showsSite ? "Site" : `Team as estimated by ${ego}`;
  $("site-section").hidden = !showsSite;
  $("peers-section").hidden = showsSite;
}

/** Draws the site on the page's map. */
class SiteView {
  constructor(map) {
    this.map = map;
    this.bounds = [[Infinity, Infinity], [-Infinity, -Infinity]];
    this.include(map.siteCorners());
  }

  /** Zoom to the whole site. */
  fit() {
    if (Number.isFinite(this.bounds[0][0])) this.map.fit(this.bounds);
  }

  /** Extend the site to these positions, and return whether it has grown. */
  include(points) {
    const [low, high] = this.bounds;
    const outside = points.filter(hasPosition).filter(([x, y]) => x < low[0] || y < low[1] || x > high[0] || y > high[1]);
    for (const point of outside) {
      for (const axis of [0, 1]) {
        low[axis] = Math.min(low[axis], point[axis] - 1);
        high[axis] = Math.max(high[axis], point[axis] + 1);
      }
    }
    return outside.length > 0;
  }

  /** `scene` holds further fields of the map's scene, such as its incidents. */
  draw(views, scene) {
    const members = siteMembers(views);
    const searched = siteCandidates(views);
    if (this.include([...members.values(), ...Object.values(searched).flat()].map(({ pose }) => pose))) this.fit();
    $("frame").textContent = "world frame";
    this.map.draw({ ego: "world", isWorldFrame: true, pose: [0, 0, 0], peers: Object.fromEntries(members), searched, trails: [], links: [], ...scene });
    const cells = ({ pose, has_heading, ellipse, source }) => {
      const heading = has_heading ? (Math.atan2(Math.sin(pose[2]), Math.cos(pose[2])) * 180) / Math.PI : null;
      return [fixed(pose?.[0], 2), fixed(pose?.[1], 2), fixed(heading, 0, "°"), fixed(ellipse?.[0], 2), source ?? "–"];
    };
    $("site").replaceChildren(
      element("tr", {}, ...["", "x [m]", "y [m]", "heading", "95 % [m]", "estimated by"].map((text) => element("th", {}, text))),
      ...[...members].map(([name, member]) => element("tr", {}, element("th", {}, name), ...cells(member).map((text) => element("td", {}, text)))));
  }
}
