"""The Python client's log and variable for stubs. stubs.mjs has what both clients share."""

import logging
import re
import time
from unittest.mock import Mock, patch

import httpx
import pytest
from kassa_client import Kassa, Unavailable

URL = "http://kassa.test"

pytestmark = pytest.mark.filterwarnings("error")


def stubbed(*bodies, **options):
    send = Mock(side_effect=[httpx.Response(200, json=it) for it in bodies])
    return Kassa(URL, http_client=httpx.Client(transport=httpx.MockTransport(send)), **options)


def test_a_foreign_answer_is_logged_once_before_the_call_goes_on(caplog, monkeypatch):
    counts = []
    monkeypatch.setattr(time, "sleep", lambda _: counts.append(len(caplog.messages)))
    foreign = {"a\n\x1b\u2028": 1}
    assert stubbed(foreign, foreign, {"available": 3}).get_item("mug").available == 3
    assert counts == [1, 1]
    [line] = caplog.messages
    assert line.isprintable()
    assert re.search('GET /v1/items/mug.*"sku" is missing.*trust_answers.*KASSA_TRUST_ANSWERS', line)


def test_a_handler_that_raises_does_not_end_the_call(monkeypatch):
    handler = Mock(level=0, handle=Mock(side_effect=AssertionError("no warning is allowed")))
    monkeypatch.setattr(logging.getLogger("kassa_client"), "handlers", [handler])
    assert stubbed({}, {"available": 3}).get_item("mug").available == 3
    handler.handle.assert_called_once()


@pytest.mark.parametrize(
    "value, option, is_trusting",
    [("1", None, True), ("true", None, True), ("0", None, False), ("1", False, False), ("", True, True)],
)
def test_the_variable_counts_for_a_client_that_exists_already(monkeypatch, value, option, is_trusting):
    kassa = stubbed({"sku": "saved"}, retry_seconds=0, trust_answers=option)
    monkeypatch.setenv("KASSA_TRUST_ANSWERS", value)
    if is_trusting:
        assert kassa.get_item("mug").sku == "saved"
    else:
        with pytest.raises(Unavailable, match='"sku" is not that of the request'):
            kassa.get_item("mug")


def test_a_stub_may_take_the_place_of_the_method_send_of_httpx():
    with patch("httpx.Client.send", return_value=httpx.Response(200, json={"available": 3})):
        assert Kassa(URL, retry_seconds=0).get_item("mug").available == 3
