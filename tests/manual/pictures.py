"""Generates docs/scan.svg and docs/dashboard.png from real runs against the demo network. Needs Chromium."""

import argparse
import errno
import html
import os
import pty
import re
import subprocess
import sys
from pathlib import Path

from check_pages import ROOT, demo_network, private_copy

SCAN = "quorate scan --since main"
COLUMNS = 110
CELL_WIDTH = 8.4
LINE_HEIGHT = 20
MARGIN = 20
# The SVG attributes for each terminal style. A style that is missing here stops the script.
STYLES = {
    "1": {"font-weight": "bold"},
    "2": {"opacity": "0.7"},
    "31": {"fill": "#ff7b72"},
    "32": {"fill": "#56d364"},
    "33": {"fill": "#e3b341"},
}


def run_scan(directory: Path) -> str:
    """Scans the hijacked branch in a pseudo-terminal, so that the report has its colours. Progress on stderr is left out."""
    screen, terminal = pty.openpty()
    script = f"source ../env && git switch --quiet hijacked && {SCAN}"
    environment = os.environ | {"TERM": "xterm", "NO_COLOR": ""}
    scan = subprocess.Popen(["bash", "-c", script], cwd=directory / "shop", env=environment, stdout=terminal)
    os.close(terminal)
    printed = b""
    try:
        while chunk := os.read(screen, 4096):
            printed += chunk
    except OSError as error:
        # Linux reports the end of a terminal's output as this error.
        if error.errno != errno.EIO:
            raise
    if scan.wait() != 1 or b"FAIL" not in printed:
        sys.exit(f"the scan did not catch the hijacked release:\n{printed.decode()}")
    return printed.decode()


def wrap(line: str) -> list[str]:
    """Breaks a long line between words, and keeps its indentation."""
    indent = " " * (len(line) - len(line.lstrip(" ")))
    first, *words = line.removeprefix(indent).split(" ")
    rows = [indent + first]
    for word in words:
        if len(re.sub(r"\x1b\[[\d;]*m", "", f"{rows[-1]} {word}")) > COLUMNS:
            rows.append(indent + word)
        else:
            rows[-1] += f" {word}"
    return rows


def draw_terminal(output: str) -> str:
    rows = [row for line in output.splitlines() for row in wrap(line)]
    width = round(COLUMNS * CELL_WIDTH) + 2 * MARGIN
    height = len(rows) * LINE_HEIGHT + 2 * MARGIN
    svg = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" role="img"',
        ' font-family="Menlo, Consolas, DejaVu Sans Mono, monospace" font-size="14" fill="#e6edf3">',
        "<title>A scan that catches a hijacked release</title>",
        '<rect width="100%" height="100%" rx="8" fill="#0d1117"/>',
    ]
    style: dict[str, str] = {}
    for number, row in enumerate(rows):
        spans = ""
        for codes, text in re.findall(r"\x1b\[([\d;]+)m|([^\x1b]+)", row):
            for code in filter(None, codes.split(";")):
                style = {} if code == "0" else style | STYLES[code]
            if text:
                attributes = "".join(f' {name}="{value}"' for name, value in style.items())
                spans += f"<tspan{attributes}>{html.escape(text)}</tspan>"
        svg.append(f'<text x="{MARGIN}" y="{MARGIN + 14 + number * LINE_HEIGHT}" xml:space="preserve">{spans}</text>')
    return "\n".join([*svg, "</svg>\n"])


def photograph_dashboard(directory: Path, picture: Path) -> None:
    address = subprocess.check_output(["bash", "-c", 'source ./env && echo "$QUORATE_SERVER"'], cwd=directory, text=True).strip()
    options = ["--headless", "--hide-scrollbars", "--disable-background-networking", "--window-size=1200,1240"]
    # Chromium refuses to start its sandbox as root. It opens only the demo's own page.
    options += ["--no-sandbox"] if os.geteuid() == 0 else []
    profile = f"--user-data-dir={directory / 'chromium'}"
    subprocess.run(["chromium", *options, profile, f"--screenshot={picture}", address], check=True, timeout=120)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--demo", type=Path, help="the directory of a running demo (default: start one)")
    with demo_network(parser.parse_args().demo) as demo, private_copy(demo) as directory:
        (ROOT / "docs/scan.svg").write_text(draw_terminal(f"\x1b[1m$ {SCAN}\x1b[0m\n{run_scan(directory)}"))
        photograph_dashboard(directory, ROOT / "docs/dashboard.png")


if __name__ == "__main__":
    main()
