// The floor shows where on the site map the world poses are good enough. floor.py describes the data.

function showFloor(floor) {
  if (!floor) return;
  const picture = element("img", { id: "floor-picture", src: floor.url, alt: "The site map, colored by the accuracy of the world poses" });
  const verdict = element("p", { id: "floor-verdict" }, floor.verdict);
  const caveat = element("p", { id: "floor-caveat", hidden: !floor.caveat }, floor.caveat);
  const caption = element("p", { className: "note" }, floor.caption);
  const tables = element("div", { id: "floor-tables" }, ...floor.tables.map(floorTable));
  const parts = floor.setups
    ? [element("div", { className: "lead" }, element("div", {}, verdict, caveat, caption), floorTable(floor.setups)), picture, tables]
    : [picture, element("div", {}, verdict, caveat, tables, caption)];
  $("floor-section").hidden = false;
  $("floor-section").append(
    element("div", { className: "head" }, element("h2", {}, floor.heading)),
    element("div", { className: floor.setups ? "floor compared" : "floor" }, ...parts));
}

function floorTable({ key, title, header, rows }) {
  const row = (tag, texts) => element("tr", {}, ...texts.map((text) => element(tag, {}, text)));
  const table = element("table", { id: key }, element("caption", {}, title), row("th", header), ...rows.map((texts) => row("td", texts)));
  return element("div", { className: "scroll" }, table);
}
