# `make docs` builds the site into out/site. It can be opened from disk, without a server or an internet connection.
site_name: DGORL
site_description: Relative localization of robot teams from odometry and radio ranges
docs_dir: docs
site_dir: out/site
use_directory_urls: false
strict: true
exclude_docs: tools/
hooks: [docs/tools/hooks.py]

theme:
  name: material
  font: false # Do not load fonts from the internet.
  icon: {logo: material/map-marker-distance}
  features: [navigation.sections, navigation.top, navigation.footer, toc.follow, content.code.copy, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/weather-sunny, name: Light}

extra_css: [images/site.css]

plugins:
  - search
  - offline
  - mkdocstrings:
      handlers:
        python:
          paths: [src]
          options:
            docstring_style: null # Docstrings are plain sentences.
            heading_level: 2
            members_order: source
            separate_signature: true
            show_root_heading: true
            show_root_full_path: false
            show_root_toc_entry: true
            show_signature_annotations: true
            show_source: false
            show_symbol_type_heading: true
            signature_crossrefs: true
            filters: ["!^_"]

markdown_extensions:
  - admonition
  - attr_list
  - tables
  - toc: {permalink: true}
  - pymdownx.arithmatex: {generic: true, inline_syntax: []}
  - pymdownx.highlight: {use_pygments: true}
  - pymdownx.superfences

validation:
  nav: {omitted_files: warn, not_found: warn, absolute_links: warn}
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}

nav:
  - Home: index.md
  - Guide:
      - guide/concepts.md
      - guide/first-log.md
      - guide/sensors.md
      - guide/your-building.md
      - guide/first-team.md
      - guide/ros2.md
      - guide/nav2.md
      - guide/trust.md
      - guide/recover.md
      - guide/troubleshooting.md
      - guide/steer.md
      - guide/jobs.md
  - Tasks:
      - how-to/install-python.md
      - how-to/python.md
      - how-to/follow-a-person.md
      - how-to/tags-among-anchors.md
      - how-to/drones.md
      - how-to/connect-radios.md
      - how-to/raspberry-pi.md
      - how-to/operate-a-fleet.md
      - how-to/site-map.md
      - how-to/own-bringup.md
      - how-to/notice-lifts.md
      - how-to/simulate-ros2.md
      - how-to/gazebo.md
      - how-to/calibrate.md
      - how-to/examine-an-incident.md
      - how-to/smooth.md
      - how-to/convert.md
  - Reference:
      - reference/commands.md
      - reference/configuration.md
      - reference/python-api.md
      - reference/log-formats.md
      - reference/ros-bags.md
      - reference/fixes.md
      - reference/site-map.md
      - reference/agent.md
      - reference/ros2.md
      - reference/nav2.md
      - reference/statuses.md
      - reference/world-verdict.md
      - reference/team-frame.md
      - reference/interruptions.md
      - reference/maneuvers.md
      - reference/guard.md
      - reference/groups.md
      - reference/outputs.md
      - reference/events.md
      - reference/doctor.md
      - reference/survey.md
      - reference/simulator.md
      - reference/limits.md
      - reference/compatibility.md
      - reference/glossary.md
      - project/CHANGELOG.md
  - Method:
      - method/index.md
      - method/sensors.md
      - method/store.md
      - method/formation.md
      - method/expansion.md
      - method/optimization.md
      - method/tracking.md
      - method/tracker.md
      - method/world.md
      - method/integrity.md
      - method/pipeline.md
      - method/output.md
      - method/maneuvers.md
      - method/live-protocol.md
      - method/constants.md
  - Results:
      - results.md
      - project/benchmarks/RESULTS.md
      - paper.md
  - Development:
      - project/ARCHITECTURE.md
      - project/CONTRIBUTING.md
      - project/benchmarks/README.md
