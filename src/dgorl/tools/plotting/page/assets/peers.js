// The list beside the map gives each peer's status, pose and uncertainty, and the reason if it is not located or has a caveat.

const STATUS_MEANINGS = {
  isolated: "No recent measurements connect this robot to the selected robot.",
  ambiguous: "The pose is not yet confirmed. Several candidate poses may fit the measurements.",
  unobservable: "The position is too uncertain to use.",
  position: "The position is accurate, but the heading is uncertain, or the peer has none.",
  tracked: "The position and the heading are accurate.",
};

class PeerList {
  /** `colors` and `statusColors` map robots and statuses to [light, dark]. `onSelect` receives the name of a clicked peer. */
  constructor(holder, colors, statusColors, onSelect) {
    Object.assign(this, { holder, colors, statusColors, onSelect });
    this.expanded = new Set();
  }

  draw(peers, selected) {
    this.redraw = () => this.draw(peers, selected);
    const rows = Object.entries(peers).map(([name, peer]) => this.row(name, peer, name === selected));
    this.holder.replaceChildren(...rows);
    if (!rows.length) this.holder.append(element("li", { className: "soft" }, "No measurements of other robots have arrived yet."));
  }

  row(name, peer, isSelected) {
    const tint = themed(this.statusColors[peer.status]);
    const isExpanded = this.expanded.has(name) || !isLocated(peer.status) || (peer.status === "tracked" && Boolean(peer.reason));
    const toggle = () => {
      if (!this.expanded.delete(name)) this.expanded.add(name);
      this.redraw();
    };
    const code = peer.reason_code ? ` (${peer.reason_code})` : "";
    const advice = peer.advice ? [element("br"), element("b", {}, "Suggestion: "), peer.advice] : [];
    return element(
      "li",
      { className: `${isSelected ? "selected" : ""} ${peer.late ? "late" : ""}`, tint: themed(this.colors[name]) },
      element("div", { className: "row" },
        element("button", { className: "name", type: "button", title: `Select ${name}`, onclick: () => this.onSelect(name) },
          element("span", { className: "dot" }), name),
        element("button", { className: "status", type: "button", title: "Explain this status", "aria-expanded": isExpanded, onclick: toggle },
          element("span", { className: "swatch", tint }), peer.late ? `${peer.status}, ${peer.late}` : peer.status)),
      ...describePose(peer).map((line) => element("p", { className: "pose" }, line)),
      isExpanded ? element("p", { className: "reason", tint }, peer.reason || STATUS_MEANINGS[peer.status], code, ...advice) : null,
    );
  }
}

/** Format an angle in radians as, for example, "41° left". */
function formatAngle(angle) {
  const degrees = Math.round((Math.atan2(Math.sin(angle), Math.cos(angle)) * 180) / Math.PI);
  return degrees % 180 === 0 ? `${Math.abs(degrees)}°` : `${Math.abs(degrees)}° ${degrees > 0 ? "left" : "right"}`;
}

/** Return lines of text that give a peer's pose and, separately, its uncertainty. */
function describePose({ pose, ellipse, candidates, has_heading, heading_bound, speed, is_tag, stalled, height }) {
  if (candidates.length > 1) return ["Several candidate poses"];
  if (!hasPosition(pose)) return ["No pose estimate"];
  const lines = [`Distance ${Math.hypot(pose[0], pose[1]).toFixed(1)} m, bearing ${formatAngle(Math.atan2(pose[1], pose[0]))}`];
  const radius = ellipse[0];
  if (radius != null) lines.push(`Position within ${radius.toFixed(radius < 1 ? 2 : radius < 10 ? 1 : 0)} m (95 %)`);
  if (height?.[0] != null) lines.push(`Height ${height[0].toFixed(2)} m, within ${(1.96 * height[1]).toFixed(2)} m (95 %)`);
  if (speed != null) lines.push(`Relative speed ${speed.toFixed(2)} m/s`);
  if (stalled) lines.push("Stalled: it stands while its wheels report motion");
  if (is_tag) return lines;
  const bound = heading_bound == null ? "" : `, within ${Math.ceil(heading_bound)}° (95 %)`;
  return [...lines, has_heading ? `Heading ${formatAngle(pose[2])}${bound}` : "Heading unknown"];
}
