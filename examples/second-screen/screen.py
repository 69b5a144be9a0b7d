"""The backend of a second screen: login, viewer tokens and suggestions. Votes go straight to the collectors."""

import base64
import hmac
import http.client
import json
import os
import secrets
import sqlite3
import time
import unicodedata
import urllib.request
from contextlib import closing
from pathlib import Path
from urllib.parse import quote, urlencode

import click
from flask import Flask, abort, redirect, render_template, request, session
from flask.typing import ResponseReturnValue
from primetime_client.token import viewer_token
from werkzeug import Response

SHOW, COLLECTOR, WAREHOUSE = os.environ["SHOW"], os.environ["COLLECTOR_URL"], os.environ["WAREHOUSE_URL"]
TOKEN_KEY, AUDIENCE_TOKEN, LOGIN_KEY = os.environ["TOKEN_KEY"], os.environ["AUDIENCE_TOKEN"], os.environ["LOGIN_KEY"]
QUIZ = {"poll": "final", "atMs": 20_000, "lastsMs": 90 * 60_000}
CLIPS = {"backstage": "Backstage with the teams", "bloopers": "Last week's bloopers", "song": "The title song, live"}
LOGIN_S = 12 * 3600
# A signed cookie stays valid after a logout, so the app records those. Several web hosts need one database for that.
LOGOUTS = Path.home() / "logouts.db"

app = Flask(__name__)
app.config.update(SECRET_KEY=os.environ["SESSION_KEY"], SESSION_COOKIE_SECURE=True, SESSION_COOKIE_SAMESITE="Lax")
app.config.update(PERMANENT_SESSION_LIFETIME=LOGIN_S)  # Flask refuses any older cookie


def viewer_name(typed: str) -> str:
    """One spelling for each viewer. Empty for a name that events cannot have, and for `*`, which may send for all."""
    name = unicodedata.normalize("NFC", typed.strip().lower())
    return name if name != "*" and name.isprintable() and len(name.encode()) <= 256 else ""


def login_code(viewer: str) -> str:
    """A password that is derived from the name, so that this example needs no table of viewers."""
    return base64.b32encode(hmac.digest(LOGIN_KEY.encode(), viewer.encode(), "sha256")).decode().lower()[:12]


def open_logouts() -> closing[sqlite3.Connection]:
    database = sqlite3.connect(LOGOUTS, isolation_level=None)
    database.execute("create table if not exists logouts (login primary key, at_s)")
    return closing(database)


def current_viewer() -> str:
    """Empty without a login."""
    if "login" not in session:
        return ""
    with open_logouts() as database:
        has_ended = database.execute("select 1 from logouts where login = ?", [session["login"]]).fetchone()
    return "" if has_ended else str(session["viewer"])


def viewer_of_page() -> str:
    """A page names its viewer, because another tab may have logged in another viewer."""
    viewer = current_viewer()
    if not viewer or request.args.get("viewer") != viewer:
        abort(401)
    return viewer


def change_viewer(viewer: str) -> Response:
    """End the present login, and begin one for `viewer` unless that is empty."""
    if "login" in session:
        with open_logouts() as database:
            database.execute("delete from logouts where at_s < ?", [time.time() - LOGIN_S])
            database.execute("insert or ignore into logouts values (?, ?)", [session["login"], time.time()])
    session.clear()
    if viewer:
        session.update(viewer=viewer, login=secrets.token_urlsafe())
    response = redirect("/", 303)
    response.set_cookie("viewer", quote(viewer), secure=True, samesite="Lax")  # for static/session.js
    return response


@app.cli.command()
@click.option("--url", help="the page's address, to print a link for each viewer too")
@click.argument("names", nargs=-1, required=True)
def invite(names: tuple[str, ...], url: str | None) -> None:
    """Print the login code of each viewer. A link has it after the #, which no server logs."""
    for name in names:
        if not (viewer := viewer_name(name)):
            raise click.BadParameter(f"a viewer cannot be called {name!r}")
        code = login_code(viewer)
        link = f" {url.rstrip('/')}/login#{urlencode({'name': viewer, 'code': code})}" if url else ""
        click.echo(f"{viewer}: {code}{link}")


@app.get("/")
def page() -> str:
    if not (viewer := current_viewer()):
        return render_template("login.html")
    settings = {"user": viewer, "show": SHOW, "collector": COLLECTOR, **QUIZ}
    return render_template("page.html", settings=settings, clips=CLIPS)


@app.get("/login")
def login_page() -> str:
    """Has the form even during a login, because an invitation may be for another viewer."""
    return render_template("login.html", viewer=current_viewer())


@app.post("/login")
def log_in() -> ResponseReturnValue:
    viewer, code = viewer_name(request.form["name"]), request.form["code"].strip().lower()
    if not (viewer and hmac.compare_digest(code.encode(), login_code(viewer).encode())):
        return render_template("login.html", viewer=current_viewer(), is_refused=True), 403
    return change_viewer(viewer)


@app.post("/logout")
def log_out() -> ResponseReturnValue:
    return change_viewer("")


@app.get("/token")
def token() -> ResponseReturnValue:
    return viewer_token(TOKEN_KEY, SHOW, viewer_of_page()), {"Content-Type": "text/plain"}


@app.get("/suggestions")
def suggestions() -> ResponseReturnValue:
    """Only known clips are passed on, because a friend's phone can name any item."""
    url = f"{WAREHOUSE}/viewers/{quote(viewer_of_page(), safe='')}"
    asked = urllib.request.Request(url, headers={"Authorization": f"Bearer {AUDIENCE_TOKEN}"})
    try:
        with urllib.request.urlopen(asked, timeout=2) as answer:
            found = json.load(answer)["suggestions"]
    except (OSError, http.client.HTTPException) as error:
        app.logger.warning("no suggestions from %s: %s", WAREHOUSE, error)
        abort(503)
    return [
        {"item": each["item"], "title": CLIPS[each["item"]], "friends": each.get("friends", 0)}
        for each in found
        if each["item"] in CLIPS
    ]


@app.get("/up")
def health() -> str:
    """Does not ask the warehouse, because viewers can vote without it."""
    return "up"


@app.after_request
def add_headers(response: Response) -> Response:
    response.headers.setdefault("Cache-Control", "no-store")
    response.headers["Content-Security-Policy"] = f"default-src 'self'; img-src data:; connect-src 'self' {COLLECTOR}"
    return response
