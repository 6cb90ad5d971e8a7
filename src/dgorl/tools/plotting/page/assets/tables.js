// The report's headline figures and tables, built from the contents of summary.json.

const percent = (share) => (share == null ? "–" : `${(100 * share).toFixed(share > 0.995 && share < 1 ? 1 : 0)} %`);

/** Return the lowest and the highest of some shares, as in "33 to 100 %". */
function percentRange(shares) {
  if (!shares.length) return "–";
  const [lowest, highest] = [Math.min(...shares), Math.max(...shares)].map(percent);
  return lowest === highest ? lowest : `${lowest.replace(" %", "")} to ${highest}`;
}

/** Show the team's headline figures, except those that are unknown. `worldShares` has one for each robot. */
function showFigures(summary, worldShares, isWorldFirst) {
  const { team } = summary;
  const cpuTimes = Object.values(summary.egos).map((ego) => ego.tick_ms.median).filter((value) => value != null);
  const relative = summary.world ? "relative " : "";
  const ofWorld = [
    [fixed(summary.world?.position_rmse_m, 2, " m"), "world RMSE"],
    [percentRange(Object.values(worldShares)), "of the time with a world pose"],
  ];
  const ofPeers = [
    [fixed(team.position_rmse_m, 2, " m"), `${relative}position RMSE`],
    [fixed(team.heading_rmse_deg, 1, "°"), `${relative}heading RMSE`],
    [percent(team.tracked_fraction), "of peers located"],
    [percent(team.coverage_95), "in 95 % ellipse"],
    [fixed(team.spatial_rmse_m, 2, " m"), "spatial RMSE"],
  ];
  const drives = [summary.floor?.driving, summary.floor?.without_radios?.driving].filter(Boolean);
  const figures = drives.length ? drives.map((each) => [fixed(each.contacts_per_km, 1), `wall contacts per km with ${each.setup}`]).concat(ofWorld) : [
    ...(isWorldFirst ? [...ofWorld, ...ofPeers] : [...ofPeers, ...ofWorld]),
    [cpuTimes.length ? fixed(cpuTimes.reduce((a, b) => a + b) / cpuTimes.length, 1, " ms") : "–", "CPU per update"],
  ];
  $("figures").append(...figures.filter(([value]) => value !== "–").map(([value, label]) => element("div", {}, element("b", {}, value), element("span", { className: "note" }, label))));
}

/** Show a table with one row per ego and one column per peer. `onSelect` receives the ego and the peer of a clicked cell. */
function showPairs(summary, robots, selected, onSelect) {
  const hasTruth = summary.team.position_rmse_m != null;
  const headers = element("tr", {}, element("th", {}, "ego"), ...robots.map((name) => element("th", {}, name)));
  const rows = Object.entries(summary.egos).map(([ego, { peers }]) =>
    element("tr", {}, element("th", {}, ego), ...robots.map((peer) => {
      const figures = peers[peer];
      if (!figures) return element("td", { className: "soft" }, peer === ego ? "" : "–");
      const value = hasTruth ? fixed(figures.position_rmse_m, 2) : percent(figures.tracked_fraction);
      const pressed = selected[0] === ego && selected[1] === peer;
      return element("td", {}, element("button", { type: "button", "aria-pressed": pressed, title: `${ego} → ${peer}`, onclick: () => onSelect(ego, peer) }, value),
        hasTruth ? element("div", { className: "soft" }, percent(figures.tracked_fraction)) : null);
    })));
  $("pairs").replaceChildren(headers, ...rows);
  $("pairs-note").textContent = hasTruth ? "Position RMSE [m] of the located updates, and their percentage." : "Percentage of updates in which the peer is located. The log has no ground truth.";
}

/** Show a live team's traffic and message loss. `losses` is a list of {t, links: [[from, to, fraction lost]]}. */
function showLosses(summary, losses, robots) {
  if (!summary.traffic) return;
  $("network-section").hidden = false;
  const [sums, counts] = [{}, {}];
  for (const { links } of losses) {
    for (const [from, to, share] of links) {
      sums[`${from} ${to}`] = (sums[`${from} ${to}`] ?? 0) + share;
      counts[`${from} ${to}`] = (counts[`${from} ${to}`] ?? 0) + 1;
    }
  }
  const headers = element("tr", {}, element("th", {}, "from"), ...robots.map((name) => element("th", {}, `to ${name}`)), element("th", {}, "sent [B/s]"), element("th", {}, "on the wire [B/s]"), element("th", {}, "bundles"));
  const rows = Object.entries(summary.traffic).map(([from, traffic]) =>
    element("tr", {}, element("th", {}, from),
      ...robots.map((to) => {
        const share = sums[`${from} ${to}`] / counts[`${from} ${to}`];
        return element("td", { className: share > 0.5 ? "bad" : "" }, Number.isFinite(share) ? percent(share) : "");
      }),
      element("td", {}, fixed(traffic.payload_bytes_per_s, 0)), element("td", {}, fixed(traffic.wire_bytes_per_s, 0)), element("td", {}, String(traffic.bundles))));
  $("losses").append(headers, ...rows);
  const { checks } = summary;
  const equal = (value) => (value ? "identical" : "different");
  if (checks) $("checks").textContent = `At the end, the robots held ${equal(checks.equal_data)} measurements${checks.equal_estimates == null ? "" : ` and computed ${equal(checks.equal_estimates)} estimates`}.`;
}

/** Show the table of the paper's claims. The first row holds the column headers. */
function showClaims(claims) {
  if (!claims) return;
  $("claims-section").hidden = false;
  const [headers, ...rows] = claims.rows;
  $("setting").textContent = claims.setting;
  $("claims").append(element("tr", {}, ...headers.map((header) => element("th", {}, header))),
    ...rows.map((row) => element("tr", {}, ...row.map((cell) => element("td", {}, cell)))));
}

/** Format settings as YAML that `--config` accepts. */
function yaml(value, indent = "") {
  if (value === null || typeof value !== "object") return ` ${typeof value === "string" && !/^[\w./-]+$/.test(value) ? JSON.stringify(value) : value}`;
  if (Array.isArray(value)) return ` [${value.map((each) => yaml(each).trim()).join(", ")}]`;
  if (!Object.keys(value).length) return " {}";
  return Object.entries(value).map(([key, each]) => `\n${indent}${key}:${yaml(each, `${indent}  `)}`).join("");
}
