"use strict";
// Helpers shared by the report and the live page: DOM elements, theme colors and planar geometry.

const PRINT_WIDTH_PX = 700;

const $ = (id) => document.getElementById(id);

/** Create an element. String children become text nodes and are never parsed as HTML. `tint` sets the CSS variable --tint. */
function element(tag, properties = {}, ...children) {
  const created = document.createElement(tag);
  for (const [name, value] of Object.entries(properties)) {
    if (name === "tint") created.style.setProperty("--tint", value);
    else if (name.startsWith("aria-")) created.setAttribute(name, value);
    else created[name] = value;
  }
  created.append(...children.filter((child) => child !== null));
  return created;
}

const darkMode = matchMedia("(prefers-color-scheme: dark)");
const touchScreen = matchMedia("(pointer: coarse)");
/** Return the value of a color variable from page.css. */
const cssColor = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
/** Pick the color for the current theme from a [light, dark] pair. */
const themed = (colors) => (colors ?? ["#6B6B6B", "#A5ADB5"])[darkMode.matches ? 1 : 0];

// Bokeh cannot redraw its canvases for printing, so the page keeps its screen layout and CSS inverts dark figures.
addEventListener("beforeprint", () => {
  document.documentElement.classList.toggle("dark", darkMode.matches);
  $("map").style.height = `${$("map").offsetHeight}px`;
  document.body.style.width = `${innerWidth}px`;
  document.body.style.zoom = Math.min(PRINT_WIDTH_PX / innerWidth, 1);
});
addEventListener("afterprint", () => {
  document.body.removeAttribute("style");
  $("map").removeAttribute("style");
});

const themedFigures = new Set();
/** Apply the page's colors to a Bokeh figure, and register it for theme changes. */
function applyTheme(figure) {
  themedFigures.add(figure);
  const [card, ink, grid] = [cssColor("card"), cssColor("soft"), cssColor("grid")];
  // With a transparent background, Bokeh would leave the previous axis labels on the canvas.
  figure.setv({ background_fill_color: card, border_fill_color: card, outline_line_color: null });
  for (const axis of figure.axes) {
    axis.setv({
      axis_line_color: null, major_tick_line_color: null, minor_tick_line_color: null,
      major_label_text_color: ink, major_label_text_font_size: "12px",
      axis_label_text_color: ink, axis_label_text_font_size: "12px", axis_label_text_font_style: "normal",
    });
  }
  for (const lines of figure.grids) lines.setv({ grid_line_color: grid });
}

/** Call `redraw` whenever the page switches between the light and the dark theme. */
function onThemeChange(redraw) {
  darkMode.addEventListener("change", () => {
    themedFigures.forEach(applyTheme);
    redraw();
  });
}

const field = (name) => ({ field: name });

/** A Bokeh data source with fixed column names, whose contents are replaced as a whole. */
class Table {
  constructor(...names) {
    this.names = names;
    this.source = new Bokeh.ColumnDataSource({ data: Object.fromEntries(names.map((name) => [name, []])) });
  }

  setColumns(...columns) {
    this.source.data = Object.fromEntries(this.names.map((name, k) => [name, columns[k]]));
  }

  /** Replace the contents with objects that have one property per column. */
  setRows(rows) {
    this.setColumns(...this.names.map((name) => rows.map((row) => row[name])));
  }
}

/** Compose two poses [x, y, heading]. */
const compose = (a, b) => {
  const [c, s] = [Math.cos(a[2]), Math.sin(a[2])];
  return [a[0] + c * b[0] - s * b[1], a[1] + s * b[0] + c * b[1], a[2] + b[2]];
};
const hasPosition = (pose) => pose != null && pose[0] != null && pose[1] != null;
const isLocated = (status) => status === "tracked" || status === "position";
const fixed = (value, digits, unit = "") => (value == null ? "–" : `${value.toFixed(digits)}${unit}`);

/** Return the outline of an ellipse around (x, y). `direction` is measured in a frame that is rotated by `rotation`. */
function ellipseOutline(x, y, rotation, [major, minor, direction]) {
  const [xs, ys] = [[], []];
  const [c, s] = [Math.cos(rotation + direction), Math.sin(rotation + direction)];
  for (let k = 0; k < 48; k++) {
    const [a, b] = [major * Math.cos((k * Math.PI) / 24), minor * Math.sin((k * Math.PI) / 24)];
    xs.push(x + c * a - s * b);
    ys.push(y + s * a + c * b);
  }
  return { xs, ys };
}

/** Fill `holder` with one button per name, of which `selected` is pressed. */
function showChoices(holder, names, selected, onSelect, colors = {}) {
  holder.replaceChildren(
    ...names.map((name) =>
      element(
        "button",
        { type: "button", "aria-pressed": name === selected, onclick: () => onSelect(name) },
        Object.hasOwn(colors, name) ? element("span", { className: "dot", tint: themed(colors[name]) }) : null,
        name,
      ),
    ),
  );
}

/** Fill `holder` with a legend. Each entry has a `label`, a `color` and a `symbol`, which is a CSS class. */
function showLegend(holder, entries) {
  holder.replaceChildren(
    ...entries.map(({ symbol = "solid", color, label, title = "" }) =>
      element("span", { title }, element("i", { className: symbol, tint: color }), label)),
  );
}

/** List warnings at the top of the page. */
function showWarnings(lines) {
  $("warnings-section").hidden = !lines.length;
  $("warnings").replaceChildren(...lines.map((line) => element("p", {}, line)));
}
