// The links between robots at each update. The map and the chart of links both read them here, so they agree.

const CHECKPOINT_LIFETIME_S = 10; // The links of a checkpoint are shown for at most this long.

const pairKey = (a, b) => JSON.stringify([a, b].sort());

class RobotLinks {
  /** contents.py and range_links.py describe the data. */
  constructor({ t, robots, checkpoints, range_links }) {
    const names = ([a, b]) => [robots[a], robots[b]];
    const decoded = checkpoints.map((each) => ({
      ...each,
      links: each.links.map((link) => ({ from: robots[link[0]], to: robots[link[1]], key: pairKey(...names(link)), state: link[2] })),
      mapped: new Set(each.mapped.map((pair) => pairKey(...names(pair)))),
    }));
    this.checkpoints = resample(checkpoints, decoded, t).map((each, k) => (each && each.t > t[k] - CHECKPOINT_LIFETIME_S ? each : null));
    this.rangeStates = range_links.states;
    this.ranges = range_links.links.map(([from, to, digits]) => ({ from, to, key: pairKey(from, to), digits }));
    this.all = [...decoded.flatMap(({ links }) => links), ...this.ranges];
    const ofRanges = this.rangeStates.filter((_, digit) => this.ranges.some(({ digits }) => digits.includes(digit)));
    const mapped = decoded.some((each) => each.mapped.size) ? ["mapped"] : [];
    this.states = [...new Set([...decoded.flatMap(({ links }) => links.map(({ state }) => state)), ...ofRanges, ...mapped])];
  }

  /** Return the number of robots that `robot` ever has a link to. */
  countPeers(robot) {
    return new Set(this.all.filter(({ from, to }) => from === robot || to === robot).map(({ key }) => key)).size;
  }

  /** Return the links {from, to, state} at an update, or only those of one `robot`. A link shows its newest range, if it has one. */
  at(index, robot = null) {
    const isWanted = ({ from, to }) => robot === null || from === robot || to === robot;
    const checkpoint = this.checkpoints[index];
    const links = new Map((checkpoint?.links ?? []).filter(isWanted).map((link) => [link.key, link]));
    for (const link of this.ranges.filter(isWanted)) {
      const state = this.rangeStates[link.digits[index]];
      if (state) links.set(link.key, { ...link, state });
    }
    const isMapped = (key, state) => state === "line_of_sight" && checkpoint?.mapped.has(key);
    return [...links.values()].map(({ from, to, key, state }) => ({ from, to, state: isMapped(key, state) ? "mapped" : state }));
  }
}
