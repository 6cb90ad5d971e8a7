// The whole trajectories of a smoothed log, beside those of the live estimate and of dead reckoning.

const METHOD_TITLES = { dead_reckoning: "Dead reckoning", live: "Live estimate", smoothed: "Smoothed" };

function svgElement(tag, attributes, ...children) {
  const created = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) created.setAttribute(name, value);
  created.append(...children);
  return created;
}

/** Return an SVG path through the columns [xs, ys], which is interrupted where they are null. */
const pathThrough = ([xs, ys]) => xs.map((x, k) => (x == null ? "" : `${xs[k - 1] == null ? "M" : "L"}${x} ${-ys[k]}`)).join("");

/** Draw one map per method, all at the same scale. `trajectories` holds columns [xs, ys] by method and robot. */
function showTrajectories(trajectories, colors) {
  const { smoothed = {}, truth = {} } = trajectories;
  if (!Object.keys(smoothed).length) return;
  $("trajectories-section").hidden = false;
  const [[left, right], [bottom, top]] = [0, 1].map((axis) =>
    Object.values(smoothed).flatMap((columns) => columns[axis]).filter((value) => value != null)
      .reduce(([low, high], value) => [Math.min(low, value), Math.max(high, value)], [Infinity, -Infinity]));
  const margin = 0.15 * Math.max(right - left, top - bottom, 1);
  const [width, height] = [right - left + 2 * margin, top - bottom + 2 * margin];
  const lines = (paths, style) => Object.entries(paths).map(([robot, columns]) =>
    svgElement("path", { d: pathThrough(columns), stroke: themed(colors[robot]), "vector-effect": "non-scaling-stroke", ...style }));
  $("trajectories").replaceChildren(...Object.entries(METHOD_TITLES).map(([method, title]) =>
    element("figure", {}, element("figcaption", {}, title),
      svgElement("svg", { viewBox: `${left - margin} ${-top - margin} ${width} ${height}`, fill: "none", "stroke-linejoin": "round", role: "img", "aria-label": title },
        ...lines(truth, { "stroke-width": 5, opacity: 0.2 }), ...lines(trajectories[method], { "stroke-width": 1.3 })))));
  $("trajectories-note").textContent = `The robots cover ${(right - left).toFixed(1)} m by ${(top - bottom).toFixed(1)} m. Dead reckoning starts at the smoothed poses.`;
  const legend = Object.keys(smoothed).map((robot) => ({ color: themed(colors[robot]), label: robot }));
  showLegend($("trajectories-legend"), [...legend, ...(Object.keys(truth).length ? [{ symbol: "wide", color: cssColor("line"), label: "ground truth" }] : [])]);
}
