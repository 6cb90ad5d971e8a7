"""Web pages: the report of a run and the live view of a team.

``contents`` prepares the report's data, and ``html`` packs it into one file. ``snapshot`` prepares the live page's
data, and ``server`` serves it. The scripts in ``assets`` draw both pages in the browser.
"""
