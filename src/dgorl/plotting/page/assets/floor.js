// The floor shows where on the site map the world poses are good enough. floor.py describes the data.

function showFloor(floor) {
  if (!floor) return;
  $("floor-section").hidden = false;
  $("floor").prepend(element("img", { id: "floor-picture", src: floor.url, alt: "The site map, colored by the accuracy of the world poses" }));
  for (const name of ["verdict", "caveat", "caption"]) $(`floor-${name}`).textContent = floor[name];
  $("floor-caveat").hidden = !floor.caveat;
  if (!floor.passages.length) return;
  const row = (tag, texts) => element("tr", {}, ...texts.map((text) => element(tag, {}, text)));
  $("passages").append(
    row("th", ["passage", "x [m]", "y [m]", "gap [m]", `${floor.measure} [m]`]),
    ...floor.passages.map(({ x, y, gap_m, error_m }, k) => row("td", [String(k + 1), fixed(x, 1), fixed(y, 1), fixed(gap_m, 2), fixed(error_m, 2)])));
}
