"""The video application, healthy: a user's complete workflow, and refused requests."""

from __future__ import annotations

import hashlib
import imaplib
import secrets
from collections.abc import Iterator

import httpx
import pytest

from blinkchamber.clients.film import FILM, box_with_id
from blinkchamber.clients.mail import mail_tls_context
from blinkchamber.components.mail import IMAP
from blinkchamber.components.videoapp import Videoapp
from blinkchamber.conformance.exposure import does_not_apply
from chaosblink.platforms import Target
from chaosblink.waiting import until
from suites.videoapp.person import Person

READY_S = 30.0
WIDTH = 28
"""Offset from the type `avc1` of a visual sample entry to its width (ISO/IEC 14496-12, 12.1.3.2)."""

pytestmark = pytest.mark.unaffected_by("redis", "sentinel")


@pytest.fixture
def videoapp(target: Target) -> Videoapp:
    """Return the tenant's application."""
    return Videoapp(target)


@pytest.fixture
def person(target: Target, videoapp: Videoapp) -> Iterator[Person]:
    """Yield a user who is logged in."""
    assert videoapp.instances()
    with Person(target) as somebody:
        answer = somebody.log_in("user-1@blinkchamber.test", target.secret("user-password"))
        assert answer.status_code == 200
        assert "<title>Films</title>" in answer.text
        yield somebody


@pytest.fixture
def name(person: Person) -> Iterator[str]:
    """Yield an id for a film, and remove the film afterwards."""
    drawn = f"conformance-{secrets.token_hex(8)}"
    yield drawn
    person.app.delete(f"/api/films/{drawn}")


def upload(person: Person, name: str, chunks: list[bytes], title: str = "a film") -> None:
    """Upload a film's chunks in order."""
    person.app.put(f"/api/films/{name}", json={"title": title, "chunks": len(chunks)}).raise_for_status()
    for number, chunk in enumerate(chunks):
        person.app.put(f"/api/films/{name}/chunks/{number}", content=chunk).raise_for_status()


def state(person: Person, name: str) -> str:
    """Return the state of a film."""
    return str(person.app.get(f"/api/films/{name}").raise_for_status().json()["state"])


def test_a_person_logs_in_uploads_a_film_and_plays_it(person: Person, name: str) -> None:
    """A user can log in, upload a video and play it."""
    source = FILM + box_with_id(name)
    title = "<b>Ärger & 'Spaß'</b>"
    upload(person, name, [source[:3000], source[3000:]], title)
    until(lambda: state(person, name) == "ready", READY_S, "the film is converted", every=0.3)
    record = person.app.get(f"/api/films/{name}").json()
    played = person.app.get(f"/api/films/{name}/video")
    assert (record["title"], record["finished"]) == (title, 1)
    assert hashlib.sha256(played.content).hexdigest() == record["sha256"]
    part = person.app.get(f"/api/films/{name}/video", headers={"Range": "bytes=100-199"})
    assert (part.status_code, part.content) == (206, played.content[100:200])
    described = played.content.rindex(b"avc1") + WIDTH
    assert int.from_bytes(played.content[described : described + 2]) == 160


def test_its_owner_is_told_by_one_mail_when_it_is_ready(target: Target, person: Person, name: str) -> None:
    """A user gets one mail when their video is ready."""
    if not (fronts := target.instances("mailfront")):
        does_not_apply("no mail is deployed")
    upload(person, name, [FILM + box_with_id(name)], "Grüße\r\nBcc: everybody@blinkchamber.test")
    with imaplib.IMAP4_SSL(fronts[0].address, IMAP, ssl_context=mail_tls_context(str(target.ca_file))) as mailbox:
        mailbox.login("user-1@blinkchamber.test", target.secret("user-password"))

        def arrived() -> list[bytes]:
            mailbox.select()
            return list(mailbox.search(None, "HEADER", "Message-ID", f'"{name}"')[1][0].split())

        (mail,) = until(arrived, READY_S, "its owner is told", every=0.5)
        assert mailbox.store(mail.decode(), "+FLAGS", "\\Deleted")[0] == "OK"


def test_an_upload_goes_on_where_it_stood_at_the_other_instance(person: Person, name: str, videoapp: Videoapp) -> None:
    """An upload can be continued on another server."""
    source = FILM + box_with_id(name)
    person.app.put(f"/api/films/{name}", json={"title": "two halves", "chunks": 2}).raise_for_status()
    cookie = {"Cookie": "; ".join(f"{key}={value}" for key, value in person.app.cookies.items())}
    assert len(videoapp.instances()) >= 2
    for number, instance in enumerate(videoapp.instances()[:2]):
        with videoapp.client(instance) as client:
            stored = client.get(f"/api/films/{name}", headers=cookie).raise_for_status().json()["stored"]
            assert list(stored) == [str(earlier) for earlier in range(number)]
            half = source[:2000] if number == 0 else source[2000:]
            client.put(f"/api/films/{name}/chunks/{number}", content=half, headers=cookie).raise_for_status()
    until(lambda: state(person, name) == "ready", READY_S, "the film is converted", every=0.3)


def test_what_is_sent_twice_is_there_once(person: Person, name: str) -> None:
    """A video that is uploaded twice is stored once."""
    chunks = [FILM, box_with_id(name)]
    for _ in range(2):
        upload(person, name, chunks)
    until(lambda: state(person, name) == "ready", READY_S, "the film is converted", every=0.3)
    upload(person, name, chunks)
    record = person.app.get(f"/api/films/{name}").json()
    assert (record["state"], record["finished"], len(record["stored"])) == ("ready", 1, 2)
    other = person.app.put(f"/api/films/{name}/chunks/1", content=b"something else")
    assert other.status_code == 409


def test_what_is_no_film_is_refused_and_holds_up_nobody(person: Person, name: str) -> None:
    """An upload that is not a video is rejected."""
    upload(person, name, [b"#EXTM3U\n#EXTINF:1,\nfile:///etc/passwd\n"])
    until(lambda: state(person, name) == "unusable", READY_S, "it is refused", every=0.3)
    assert person.app.get(f"/api/films/{name}/video").status_code == 404


def test_nobody_sees_another_persons_film(target: Target, person: Person, name: str) -> None:
    """A user cannot see another user's videos."""
    upload(person, name, [b"mine"])
    with Person(target) as other:
        other.log_in("user-2@blinkchamber.test", target.secret("user-password"))
        assert name not in other.app.get("/api/films").raise_for_status().text
        assert other.app.get(f"/api/films/{name}").status_code == 404
        assert other.app.put(f"/api/films/{name}", json={"title": "a film", "chunks": 1}).status_code == 409


def test_without_a_login_there_is_nothing(target: Target, videoapp: Videoapp) -> None:
    """The video application refuses requests without a valid login."""
    with videoapp.client() as client:
        assert client.get("/api/films").status_code == 401
        assert client.get("/api/films", headers={"Authorization": "Bearer nonsense"}).status_code == 401
        assert client.get("/api/films", headers={"Cookie": "__Host-session=nonsense"}).status_code == 401
    with Person(target) as somebody:
        answer = somebody.log_in("user-1@blinkchamber.test", "wrong")
        assert (answer.status_code, "wrong" in answer.text) == (httpx.codes.UNAUTHORIZED, True)
